package offer

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"idlegrid/coordinator/internal/benchsize"
)

func processCPU(b *testing.B) time.Duration {
	b.Helper()
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkFiguresSearch measures the CPU time of the search in a tree of a million files, which the job sends or does not send.
func BenchmarkFiguresSearch(b *testing.B) {
	files := benchsize.Scale(b, 1_000_000, benchsize.Room{Memory: 1.5, Files: 0.2})
	dir, names := b.TempDir(), make([]string, files)
	for i := range names {
		if names[i] = fmt.Sprintf("data/%03d/%d.csv", i/1000, i); i%1000 == 0 {
			put(b, dir, map[string]string{names[i]: ""})
		} else if err := os.Link(filepath.Join(dir, names[i/1000*1000]), filepath.Join(dir, names[i])); err != nil { // This saves inodes.
			b.Fatal(err)
		}
	}
	for name, sent := range map[string][]string{"unrelated": nil, "inputs": names} {
		b.Run(name, func(b *testing.B) {
			start := processCPU(b)
			for b.Loop() {
				if got, err := Choose(b.Context(), Job{Dir: dir, Sent: sent}, Options{}); err != nil || (len(got.Listed) > 0) != (sent != nil) {
					b.Fatalf("%v, or a wrong result", err)
				}
			}
			b.ReportMetric((processCPU(b)-start).Seconds()/float64(b.N), "CPU-s/op")
		})
	}
}
