package sim

import (
	"github.com/rocemu/rocemu/nodes/fabric"
	"github.com/rocemu/rocemu/nodes/rnic"
	"github.com/rocemu/rocemu/topology"
	"github.com/rocemu/rocemu/topology/plan"
)

// A builder creates the actors of one plan. All RNICs share one index.
type builder struct {
	plan     *plan.Plan
	hosted   func(dev int32) bool // nil for all
	index    *rnic.Index
	timeline *topology.Timeline
}

func (b *builder) buildNode(dev int32) Node {
	if b.plan.Devices[dev].Kind == plan.RNIC {
		if b.index == nil {
			b.index = rnic.NewIndex(b.plan, b.hosted)
			b.index.Timeline = b.timeline
		}
		return rnic.New(b.plan, dev, b.index)
	}
	return &switchNode{Switch: fabric.New(b.plan, dev, b.timeline), plan: b.plan, dev: &b.plan.Devices[dev]}
}
