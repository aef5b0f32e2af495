package host

import (
	"testing"

	"golang.org/x/sys/windows"
)

// The test supplies the peak and the message, so that it can check each without the other, and runs under wine.
func TestExceededMemory(t *testing.T) {
	const limit = 1 << 30
	j, err := NewJob(1)
	if err != nil {
		t.Fatal(err)
	}
	defer j.Close()
	if err := j.LimitMemory(limit); err != nil {
		t.Fatal(err)
	}
	if j.ExceededMemory(limit) {
		t.Error("a peak at the limit counts as an excess")
	}
	if peak := uint64(j.limits.JobMemoryLimit) - 100<<20; !j.ExceededMemory(peak) {
		t.Error("a refused allocation of 100 MiB is missed without the message")
	}
	if err := windows.PostQueuedCompletionStatus(j.events, messageMemoryLimit, 0, nil); err != nil {
		t.Fatal(err)
	}
	for check := range 2 {
		if !j.ExceededMemory(0) {
			t.Errorf("check %d ignores the message", check)
		}
	}
}
