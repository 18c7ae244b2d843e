package rnic

import (
	"github.com/rocemu/rocemu/nodes/rnic/cc"
	"github.com/rocemu/rocemu/nodes/rnic/qp"
	"github.com/rocemu/rocemu/nodes/rnic/tcp"
	"github.com/rocemu/rocemu/nodes/roce"
	"github.com/rocemu/rocemu/topology/plan"
)

// Index holds lookup tables that all RNICs of a plan use. It is read-only once the
// RNICs have been created.
type Index struct {
	// Timeline provides the settings at each point in time. It is nil if they
	// never change.
	Timeline plan.Timeline

	plan           *plan.Plan
	hasUDP         bool
	hasRates       bool // some flow has a rate limit
	hasSecondPorts bool // some RNIC has two fabric ports

	// IDs in the plan, indexed by RNIC number - 1. Flow IDs are sorted.
	qps                     [][]int32 // by QPN - firstQPN; -1 for unassigned numbers
	flowsFrom               [][]int32
	awaitedAt               [][]int32 // inbound flows whose arrivals are counted
	atomicsTo, tcpTo, udpTo [][]int32

	// Equal settings are stored once, which saves memory and cache misses.
	configs    map[configKey]*qp.Config
	tcpConfigs map[tcpKey]*tcp.Config
	dcqcn      map[*plan.NIC]*cc.Params
	swift      map[*plan.NIC]*cc.SwiftParams
}

// configKey holds the inputs of a qp.Config.
type configKey struct {
	nic    *plan.NIC
	params *roce.QPParams
	peer   *roce.QPParams // nil without the connection manager
	mtu    int
}

// tcpKey holds the inputs of a tcp.Config.
type tcpKey struct {
	params *plan.TCPParams
	mss    int
	dctcp  bool
}

// NewIndex builds the index of a plan.
func NewIndex(pl *plan.Plan) *Index {
	n := len(pl.RNICs)
	x := &Index{
		plan: pl, qps: make([][]int32, n), flowsFrom: make([][]int32, n), atomicsTo: make([][]int32, n),
		awaitedAt: make([][]int32, n), tcpTo: make([][]int32, n), tcpConfigs: map[tcpKey]*tcp.Config{}, configs: map[configKey]*qp.Config{},
		udpTo: make([][]int32, n), dcqcn: map[*plan.NIC]*cc.Params{}, swift: map[*plan.NIC]*cc.SwiftParams{},
	}
	for _, d := range pl.RNICs {
		nic := pl.Devices[d].NIC
		x.hasSecondPorts = x.hasSecondPorts || len(pl.Devices[d].FabricPorts()) > 1
		if x.dcqcn[nic] == nil {
			x.dcqcn[nic], x.swift[nic] = newDCQCNParams(nic), newSwiftParams(nic)
		}
	}
	for i := range pl.QPs {
		q := &pl.QPs[i]
		if q.Recorded {
			continue
		}
		x.addQP(q.A, q.AQPN, int32(i))
		x.addQP(q.B, q.BQPN, int32(i))
		x.configOf(q.A, q)
		x.configOf(q.B, q)
	}
	for i := range pl.Flows {
		f := &pl.Flows[i]
		x.hasRates = x.hasRates || f.Rate > 0
		if f.Recorded() != nil {
			continue
		}
		x.flowsFrom[f.From-1] = append(x.flowsFrom[f.From-1], int32(i))
		if f.Verb >= roce.CmpSwap && f.Transport == plan.RC {
			x.atomicsTo[f.To-1] = append(x.atomicsTo[f.To-1], int32(i))
		}
		if f.Transport == plan.TCP {
			x.tcpTo[f.To-1] = append(x.tcpTo[f.To-1], int32(i))
			x.addTCPConfig(pl, f)
		}
		if f.Transport == plan.UDP {
			x.udpTo[f.To-1], x.hasUDP = append(x.udpTo[f.To-1], int32(i)), true
		}
		if f.Arrived != 0 {
			x.awaitedAt[f.To-1] = append(x.awaitedAt[f.To-1], int32(i))
		}
	}
	return x
}

// addQP assigns number qpn on RNIC k to the QP with the given ID.
func (x *Index) addQP(k, qpn uint32, id int32) {
	l := &x.qps[k-1]
	for len(*l) <= int(qpn-firstQPN) {
		*l = append(*l, -1)
	}
	(*l)[qpn-firstQPN] = id
}

// configOf returns the settings of the end of q at RNIC k.
func (x *Index) configOf(k uint32, q *plan.QP) *qp.Config {
	if k == q.A {
		return x.internConfig(q.A, q.Params, q.BParams, q.MTU)
	}
	return x.internConfig(q.B, q.BParams, q.Params, q.MTU)
}

// internConfig returns the qp.Config for the given inputs, creating it on first
// use.
func (x *Index) internConfig(k uint32, local, peer *roce.QPParams, mtu int) *qp.Config {
	nic := x.plan.Devices[x.plan.RNICs[k-1]].NIC
	key := configKey{nic: nic, params: local, mtu: mtu}
	if local.ConnectCM {
		key.peer = peer
	}
	c := x.configs[key]
	if c == nil {
		c = newConfig(x.plan.Seed, nic, local, peer, mtu)
		adaptToScaleUp(c, x.plan.RNIC(k))
		x.configs[key] = c
	}
	return c
}

// addTCPConfig creates the settings for TCP flow f. Invalid ones were rejected
// when the plan was resolved.
func (x *Index) addTCPConfig(pl *plan.Plan, f *plan.Flow) {
	t, peer := &pl.RNIC(f.From).NIC.TCP, &pl.RNIC(f.To).NIC.TCP
	k := tcpKey{t, f.Packet, f.DCTCP}
	if x.tcpConfigs[k] != nil {
		return
	}
	c := &tcp.Config{
		MSS: int64(f.Packet), Initial: int64(t.InitialWindow) * int64(f.Packet), Window: peer.Window,
		RTOMin: t.RTOMin, RTOMax: t.RTOMax, Retries: t.Retries,
	}
	if f.DCTCP {
		c.Control = tcp.DCTCP
	}
	if err := c.Validate(); err != nil {
		panic("rnic: " + err.Error())
	}
	x.tcpConfigs[k] = c
}
