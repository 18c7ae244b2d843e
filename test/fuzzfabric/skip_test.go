package fuzzfabric

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"testing"

	"github.com/rocemu/rocemu/actors/snap"
	"github.com/rocemu/rocemu/clock"
	"github.com/rocemu/rocemu/nodes/record"
	"github.com/rocemu/rocemu/report/counters"
	"github.com/rocemu/rocemu/report/result"
	"github.com/rocemu/rocemu/sim"
	"github.com/rocemu/rocemu/topology"
	"github.com/rocemu/rocemu/topology/plan"
)

// TestSkipping compares runs that skip periods with runs that simulate every frame.
// "make skipping" runs it with more seeds.
func TestSkipping(t *testing.T) {
	var ran, skipping, skips, hops, skippedHops uint64
	for seed := *first; seed < *first+*seeds; seed++ {
		text := periodicFabric(seed)
		pl, _, err := topology.ParseBytes("fabric.yaml", []byte(text))
		if err != nil {
			t.Logf("seed %d: %v", seed, err)
			continue
		}
		want, _ := observeRun(t, pl, seed, sim.Options{Workers: 1, Skipping: sim.SkipNever})
		options := sim.Options{Workers: 1 + int(seed%2), Skipping: sim.SkipEagerly}
		if seed%7 == 0 {
			options.Skipping = sim.SkipIfFaster
		}
		got, cost := observeRun(t, pl, seed, options)
		if d := differs(got, want); d != "" {
			t.Errorf("seed %d, %+v: %s\n%s", seed, cost.Skipped, d, text)
		}
		ran, skipping, skips = ran+1, skipping+min(cost.Skipped.Skips, 1), skips+cost.Skipped.Skips
		hops, skippedHops = hops+cost.FrameHops, skippedHops+cost.Skipped.FrameHops
	}
	t.Logf("%d of %d fabrics skipped; %d skips covered %d of %d hops", skipping, ran, skips, skippedHops, hops)
	if *seeds >= 100 && skipping < *seeds*2/5 {
		t.Errorf("only %d of %d seeds led to a skip, want at least 40%%", skipping, *seeds)
	}
}

// Requests beyond result.KeptSamples go into histograms, which depend on the warm-up.
func TestSkippingFoldedRequests(t *testing.T) {
	pl, _, err := topology.ParseBytes("fabric.yaml", []byte(`
schema: 1
run: {warmup: 120ms}
topology: {spines: 0, leaves: 1, servers: 2}
workload: [{name: w, from: rnic1, to: rnic2, verb: write, size: 100B, count: 300000, window: 64, interval: 500ns}]
`))
	if err != nil {
		t.Fatal(err)
	}
	want, _ := observeRun(t, pl, 1, sim.Options{Skipping: sim.SkipNever})
	got, cost := observeRun(t, pl, 1, sim.Options{})
	if d := differs(got, want); d != "" {
		t.Error(d)
	}
	if cost.Skipped.FrameHops < cost.FrameHops*8/10 {
		t.Errorf("skipped %d of %d hops, want 80%%", cost.Skipped.FrameHops, cost.FrameHops)
	}
}

// observeRun returns everything that a run lets a caller see: its result, its records and
// the final state of each device, which includes every request. Depending on the seed,
// it adds counter samples and the state at some time in between.
func observeRun(t *testing.T, pl *plan.Plan, seed uint64, o sim.Options) ([]byte, result.Engine) {
	var seen bytes.Buffer
	var fabric *sim.Fabric
	addStates := func(f *sim.Fabric) error {
		for _, d := range f.Engine.Local() {
			var w snap.Writer
			f.Engine.SnapshotDevice(d, &w)
			fmt.Fprintf(&seen, "state of %s: %x\n", pl.Devices[d].Name, crc32.ChecksumIEEE(w.B))
		}
		return nil
	}
	var records, samples []byte
	o.OnBuild = func(f *sim.Fabric) error { fabric = f; return nil }
	o.Records = func(batch []record.Record) { records = record.AppendBatch(records, batch) }
	if seed%3 == 0 {
		var s counters.Snapshot
		o.Sampler, o.Sample = sim.Every(170*clock.Microsecond), func(at clock.Time, f *sim.Fabric) {
			f.Snapshot(at, &s)
			var sum uint64
			for i, p := range s.Points {
				sum += clock.Mix(1, uint64(i), uint64(p.Value))
			}
			samples = fmt.Appendf(samples, "sample at %v: %x\n", at, sum)
		}
	}
	if seed%6 == 0 {
		o.Stops = []sim.Pause{{At: clock.Time(1 + clock.Mix(seed, 5, 6)%uint64(clock.Millisecond)), Do: addStates}}
	}
	text, res, err := runWith(pl, o)
	if err == nil {
		err = addStates(fabric)
	}
	if err != nil {
		t.Fatalf("seed %d: %v", seed, err)
	}
	return fmt.Appendf(text, "\n%srecords: %x\n%s", samples, crc32.ChecksumIEEE(records), &seen), res.Engine
}
