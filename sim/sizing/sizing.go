// Package sizing predicts the time and memory of a run and recommends how many
// workers and processes to use. It implements emuctl plan. Start at [Advise].
package sizing

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/rocemu/rocemu/clock"
	"github.com/rocemu/rocemu/report"
	"github.com/rocemu/rocemu/report/result"
	"github.com/rocemu/rocemu/sim"
	"github.com/rocemu/rocemu/topology/plan"
)

// exchangeSeconds is the wall time of one all-to-all exchange of empty batches over
// NATS, by number of processes, as measured on one machine.
var exchangeSeconds = map[int]float64{1: 0, 2: 1 / 12084.0, 3: 1 / 4169.0, 4: 1 / 3438.0, 8: 1 / 1785.0}

// Rules of thumb, in events per window.
const (
	breakEvenEvents = 250  // per process; with fewer, distribution is slower
	busyEvents      = 2000 // from here on, an exchange costs busyExchangeFactor times an empty one
	eventsPerWorker = 400  // needed to keep one worker thread busy
)

// The costs of distribution, from a profile of examples/pod-3072.yaml in two processes.
const (
	crossingSeconds    = 1e-7 // to encode, send and decode one frame between processes
	launchSeconds      = 0.3  // to start the processes and merge their results
	busyExchangeFactor = 4    // batches are large, and their receivers have gone to sleep
	imbalanceFactor    = 1.2  // the busiest share of a window, relative to the mean
)

// requiredGain is the predicted speed-up from which more processes are recommended.
// A smaller one is within the error of the prediction.
const requiredGain = 2

// Report is the prediction for one fabric.
type Report struct {
	Name        string    `json:"name"`
	Devices     int       `json:"devices"`
	RNICs       int       `json:"rnics"`
	QPs         int       `json:"qps"`
	Flows       int       `json:"flows"`
	MemoryBytes int64     `json:"memory_bytes"`
	BudgetBytes int64     `json:"budget_bytes"`
	Hops        float64   `json:"frame_hops"`
	Events      float64   `json:"events"`
	SpanNS      result.NS `json:"virtual_ns"` // lower bound on the time with traffic
	Truncated   bool      `json:"workload_outlasts_run"`
	Bottleneck  string    `json:"bottleneck,omitempty"`
	WindowNS    result.NS `json:"window_ns"`
	Windows     float64   `json:"windows"`
	PerWindow   float64   `json:"events_per_window"`
	Rate        float64   `json:"events_per_cpu_s"`
	SetupS      float64   `json:"setup_s"`  // to load and build the fabric, and to compute the result
	CPUS        float64   `json:"cpu_s"`    // of the whole command with one worker
	Measured    bool      `json:"measured"` // rate and events per window come from a probe
	Cores       int       `json:"cores"`
	Workers     int       `json:"workers"`
	Choices     []Choice  `json:"choices"`
	Processes   int       `json:"processes"`
	Advice      string    `json:"advice"`

	// FastForward is nil unless the file sets run.fast_forward.
	FastForward *FastForward `json:"fast_forward,omitempty"`

	// Jobs holds the forecast for each job on an otherwise idle fabric, by name.
	Jobs map[string]*result.Job `json:"jobs,omitempty"`
}

// Choice is the predicted cost on a given number of processes with one worker
// each.
type Choice struct {
	Processes  int     `json:"processes"`
	PerWindow  float64 `json:"events_per_window_and_process"`
	ComputeUS  float64 `json:"compute_us_per_window"`
	ExchangeUS float64 `json:"exchange_us_per_window"`
	WallS      float64 `json:"wall_s"`
}

// Advise estimates a run of p and fails if it needs more than budget bytes. If
// probe is positive, the fabric runs for that much CPU time, after a warm-up, to
// measure this machine. The CPU time of the process so far counts as loading p.
func Advise(ctx context.Context, p *plan.Plan, budget int64, probe time.Duration) (*Report, error) {
	loading, e := sim.CPUSeconds(), estimateRun(p)
	r := &Report{
		Name: p.Name, Devices: len(p.Devices), RNICs: len(p.RNICs), QPs: e.QPs, Flows: e.Flows, MemoryBytes: e.Memory, BudgetBytes: budget,
		Hops: e.Hops, Events: e.Events, SpanNS: result.NS(e.Span), Truncated: e.Truncated, WindowNS: result.NS(p.Window), Windows: e.Windows,
		PerWindow: e.Events / max(e.Windows, 1), Cores: sim.UsableCores(), Jobs: e.Jobs,
	}
	if e.BottleneckDev >= 0 {
		r.Bottleneck = p.PortName(e.BottleneckDev, e.BottleneckPort)
	}
	if e.Memory > budget {
		return nil, fmt.Errorf("%s needs about %s of memory (%d RNICs, %d QPs, %d flows), but the budget is %s; "+
			"spread it over the machines of a cluster, make it smaller, or raise --memory",
			p.Name, result.Bytes(e.Memory), r.RNICs, r.QPs, r.Flows, result.Bytes(budget))
	}
	if r.assumeCost(&e); probe > 0 {
		if err := r.measureCost(ctx, p, &e, probe); err != nil {
			return nil, err
		}
	}
	r.SetupS += loading
	r.CPUS = r.SetupS + r.Events/r.Rate
	r.chooseParallelism(p)
	r.forecastFastForward(p, &e)
	return r, nil
}

// chooseParallelism compares process counts and fills in the recommendation.
func (r *Report) chooseParallelism(pl *plan.Plan) {
	groups := 0 // racks and single switches, the units of placement
	for i := range pl.Devices {
		if pl.Devices[i].Kind != plan.RNIC {
			groups++
		}
	}
	for _, n := range slices.Sorted(maps.Keys(exchangeSeconds)) {
		if n <= max(groups, 1) {
			r.Choices = append(r.Choices, r.predictChoice(n))
		}
	}
	r.Workers = max(1, min(r.Cores, sim.Workers(pl, 0, r.Cores), int(r.PerWindow/eventsPerWorker)))
	r.recommendProcesses()
}

func (r *Report) predictChoice(processes int) Choice {
	n := float64(processes)
	c := Choice{Processes: processes, PerWindow: r.PerWindow / n, ComputeUS: 1e6 * r.PerWindow / n / r.Rate, WallS: r.SetupS}
	if processes > 1 {
		crossings := c.PerWindow * r.Hops / max(r.Events, 1) * (n - 1) / n
		slowdown := 1 + (busyExchangeFactor-1)*min(1, r.PerWindow/busyEvents)
		c.ExchangeUS = 1e6 * (exchangeSeconds[processes]*slowdown + crossingSeconds*crossings)
		c.ComputeUS *= imbalanceFactor
		c.WallS += launchSeconds + r.SetupS // the processes repeat the setup of the client
	}
	c.WallS += r.Windows * (c.ComputeUS + c.ExchangeUS) / 1e6
	return c
}

// recommendProcesses picks the fewest processes that clearly beat one process with
// all its workers.
func (r *Report) recommendProcesses() {
	local := r.SetupS + (r.Choices[0].WallS-r.SetupS)*min(1, imbalanceFactor/float64(r.Workers))
	i := slices.IndexFunc(r.Choices, func(c Choice) bool { return c.WallS*requiredGain < local })
	r.Processes = r.Choices[max(i, 0)].Processes
	switch {
	case r.Processes > 1:
		r.Advice = fmt.Sprintf("%d processes with a free core each may take %.1f s instead of %.1f s here, not counting network latency; "+
			"one machine with as many cores is faster", r.Processes, r.Choices[i].WallS, local)
	case r.PerWindow < 2*breakEvenEvents:
		r.Advice = fmt.Sprintf("one process: a window holds %.0f events, and splitting it pays only from %d per process", r.PerWindow, breakEvenEvents)
	default:
		r.Advice = "one process: more would not be clearly faster, even with a free core each"
	}
}

// Text formats the report for a terminal.
func (r *Report) Text() string {
	how := "estimated"
	if r.Measured {
		how = "measured here"
	}
	bottleneck := ""
	if r.Bottleneck != "" {
		bottleneck = ", busiest port " + r.Bottleneck
	}
	if r.Truncated {
		bottleneck += "; the workload continues, but the figures cover only this time"
	}
	t := report.NewTable("processes", "events/window each", "compute", "exchange", "wall time")
	for _, c := range r.Choices {
		t.AppendRow([]any{c.Processes, fmt.Sprintf("%.0f", c.PerWindow), fmt.Sprintf("%.1f us", c.ComputeUS), fmt.Sprintf("%.1f us", c.ExchangeUS), fmt.Sprintf("%.2f s", c.WallS)})
	}
	return fmt.Sprintf(`%s: %d devices, %d RNICs, %d QPs, %d flows
memory      up to about %s (budget %s)
time        about %.2f s on one core
hops        about %.3g, %.3g events
traffic     at least %v of virtual time%s
windows     about %.3g of %v, %.0f events each
rate        %.3g events per CPU second (%s)
%s
workers     %d of %d cores are useful in one process
processes   %s
`, r.Name, r.Devices, r.RNICs, r.QPs, r.Flows, result.Bytes(r.MemoryBytes), result.Bytes(r.BudgetBytes), r.CPUS, r.Hops, r.Events, r.SpanNS, bottleneck,
		r.Windows, r.WindowNS, r.PerWindow, r.Rate, how, t.Render(), r.Workers, r.Cores, r.Advice) + r.FastForward.formatText() + r.formatJobs()
}

func (r *Report) formatJobs() string {
	if len(r.Jobs) == 0 {
		return ""
	}
	return "\nforecast for each job alone, with its ECMP collisions but without loss or rate cuts:\n" + strings.TrimSuffix(report.FormatJobs(r.Jobs), "\n")
}

// DefaultBudget returns 80 % of the available memory, or 8 GiB if that is unknown.
func DefaultBudget() int64 { return cmp.Or(sim.UsableMemory(), 8<<30) }

// estimateRun estimates a run of p. An endless workload on a live fabric has no
// total, so its figures describe one virtual second, and its memory the long term.
func estimateRun(p *plan.Plan) sim.Estimate {
	whole := sim.Foresee(p)
	if !whole.Truncated || p.Run.Until != plan.UntilStopped {
		return whole
	}
	short := *p
	short.Run.Limit = min(p.Run.Limit, clock.Second)
	e := sim.Foresee(&short)
	e.Memory, e.Truncated = whole.Memory, true
	return e
}
