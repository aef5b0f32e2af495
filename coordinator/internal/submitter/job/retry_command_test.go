package job

import (
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

func TestRaisedMemoryExceedsTheGrownLimit(t *testing.T) {
	last := &manifest.Manifest{Runtime: manifest.RuntimeNative, Memory: 1 << 30, MemoryCeiling: 10000 << 20}
	for had, want := range map[string]uint64{"1024": 2048, "3950": 7900, "7900": 10000, "10000": 0, "encrypted": 0} {
		failure := jobs.Failure{Kind: jobs.FailureMemory, Text: "used more than its " + had + " MiB of memory"}
		if got, ok := raisedMemory(last, []jobs.Failure{failure}); ok != (want > 0) || ok && got != want<<20 {
			t.Errorf("after %s MiB: got %d MiB, %v; expected %d", had, got>>20, ok, want)
		}
	}
}
