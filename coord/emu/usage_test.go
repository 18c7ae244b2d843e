package emu

import (
	"testing"

	"github.com/rocemu/rocemu/coord/ledger"
)

func TestProcessCountsOnce(t *testing.T) {
	on := func(owner string, cpu, rss int64) ledger.Slot {
		return ledger.Slot{Owner: owner, Done: &ledger.Done{Cost: ledger.Cost{CPUNS: cpu, RSS: rss}}}
	}
	if cpu, rss := sumUsage([]ledger.Slot{on("a", 5e9, 100), on("b", 1e9, 30), on("a", 2e9, 101)}); cpu != 6 || rss != 131 {
		t.Errorf("%g s and %d bytes, want 6 and 131", cpu, rss)
	}
}
