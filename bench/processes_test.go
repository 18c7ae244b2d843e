package bench

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// BenchmarkProcesses times the whole command with two processes, and in turn two
// independent runs of half the fabric side by side. The ratio of their medians is 1
// if distribution costs nothing.
func BenchmarkProcesses(b *testing.B) {
	emuctl := buildCommands(b)
	const pod = "../examples/pod-3072.yaml --set expect=[]" // the other files have no expectations either
	for _, w := range []struct{ name, whole, half string }{
		{"apart", "pods-apart.yaml", pod},
		{"joined", "pods-joined.yaml", pod},
		{"halved", pod, pod + " --set topology.leaves=32"},
		{"listed", "pods-apart.yaml" + listFlows(b, 2), pod + listFlows(b, 1)},
	} {
		for _, transport := range []string{"memory", "nats"} {
			b.Run(w.name+"/"+transport, func(b *testing.B) {
				_, want := timeRuns(b, emuctl, w.whole, 1)
				var singles, spread []float64
				for b.Loop() {
					alone, _ := timeRuns(b, emuctl, w.half+" --workers 1", 2)
					together, digest := timeRuns(b, emuctl, w.whole+" --processes 2 --transport "+transport, 1)
					if digest == "" || digest != want {
						b.Fatalf("two processes print %q, but one prints %q", digest, want)
					}
					singles, spread = append(singles, alone), append(spread, together)
				}
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(median(singles), "s-side-by-side")
				b.ReportMetric(median(spread), "s-two-processes")
				b.ReportMetric(median(singles)/median(spread), "ratio")
			})
		}
	}
}

// buildCommands builds emuctl and emud in one directory and returns the path of emuctl.
// If $EMUCTL is set, buildCommands returns that path and builds nothing.
func buildCommands(b *testing.B) string {
	if emuctl := os.Getenv("EMUCTL"); emuctl != "" {
		return emuctl
	}
	dir := b.TempDir()
	if out, err := exec.Command("go", "build", "-o", dir, "../cmd/...").CombinedOutput(); err != nil {
		b.Fatalf("%v: %s", err, out)
	}
	return filepath.Join(dir, "emuctl")
}

func findDigest(summary []byte) string {
	return string(regexp.MustCompile(`digest +\w+`).Find(summary))
}

// listFlows writes the flows of pods-apart.yaml for a number of PODs to a CSV file, and
// returns the arguments that make it the workload.
func listFlows(b *testing.B, pods int) string {
	const perPod, shift = 3072, 48
	rows := []byte("name,from,to,verb,size\n")
	for i := range pods * perPod {
		rows = fmt.Appendf(rows, "f%d,rnic%d,rnic%d,write,250KB\n", i, 1+i, 1+i-i%perPod+(i+shift)%perPod)
	}
	name := filepath.Join(b.TempDir(), "flows.csv")
	if err := os.WriteFile(name, rows, 0o600); err != nil {
		b.Fatal(err)
	}
	return fmt.Sprintf(` --set workload=[{"name":"all","file":%q}]`, name)
}

// timeRuns runs copies of `emuctl run` at once, and returns their wall time and digest.
func timeRuns(b *testing.B, emuctl, args string, copies int) (seconds float64, digest string) {
	start, outputs := time.Now(), make(chan []byte)
	for range copies {
		go func() {
			out, err := exec.Command(emuctl, strings.Fields("run "+args)...).CombinedOutput()
			if err != nil {
				b.Errorf("emuctl run %s: %v: %s", args, err, out)
			}
			outputs <- out
		}()
	}
	for range copies {
		digest = findDigest(<-outputs)
	}
	return time.Since(start).Seconds(), digest
}
