package sim

import (
	"github.com/rocemu/rocemu/report/result"
	"github.com/rocemu/rocemu/topology"
	"github.com/rocemu/rocemu/topology/plan"
)

// Annotate adds the resolved fabric file of p to r, and its lint warnings as findings.
func Annotate(r *result.Result, p *plan.Plan) { StartAnnotating(p)(r, p) }

// StartAnnotating lints p in the background, for example while a cluster runs it.
// The returned function completes [Annotate]. Its plan may have gained live faults
// and programs, which do not affect the lints.
func StartAnnotating(p *plan.Plan) func(r *result.Result, final *plan.Plan) {
	warnings := make(chan []topology.Warning, 1)
	go func() { warnings <- topology.Lint(p) }()
	return func(r *result.Result, final *plan.Plan) {
		r.Detail.Resolved = final.Resolved()
		AddWarnings(r, <-warnings)
	}
}

// AddWarnings adds warnings about the fabric file to the findings of r.
func AddWarnings(r *result.Result, warnings []topology.Warning) {
	for _, w := range warnings {
		r.Findings = append(r.Findings, result.Finding{Code: w.Code, Where: w.Where, Text: w.Text})
	}
	result.SortFindings(r.Findings)
}
