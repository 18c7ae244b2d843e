package emu

import (
	"os"
	"syscall"
	"testing"

	"github.com/rocemu/rocemu/coord/ledger"
	"github.com/rocemu/rocemu/topology"
)

func TestPreloadServesOnlyTheSameFabric(t *testing.T) {
	files := topology.LoadOptions{Files: []string{"../../examples/two-racks.yaml"}}
	for _, sets := range [][]string{nil, {"seed=99"}} {
		want, _, err := topology.Load(topology.LoadOptions{Files: files.Files, Sets: sets})
		if err != nil {
			t.Fatal(err)
		}
		var m Model
		m.Preload(files)
		preloaded := m.preloaded
		got, err := m.Plan(&ledger.RunSpec{Files: []ledger.File{{Name: "submitted", Text: string(want.Resolved())}}})
		if err != nil || got.Hash != want.Hash || (got == preloaded) != (sets == nil) {
			t.Errorf("submitted with %v: wrong plan; preloaded %t, error %v", sets, got == preloaded, err)
		}
	}
}

// Reading a pipe would block, or take its content from the client.
func TestPreloadLeavesPipesAlone(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := syscall.Mkfifo("pipe", 0o600); err != nil {
		t.Fatal(err)
	}
	text := "schema: 1\ntopology: {leaves: 1, servers: 2}\nworkload: [{name: a, file: pipe}]\n"
	if err := os.WriteFile("fabric.yaml", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"pipe", "fabric.yaml"} {
		var m Model
		if m.Preload(topology.LoadOptions{Files: []string{name}}); m.preloaded != nil {
			t.Errorf("%s was loaded", name)
		}
	}
}
