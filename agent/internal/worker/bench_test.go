package worker

import (
	"fmt"
	"testing"
	"time"

	"idlegrid/agent/internal/workertest"
)

// BenchmarkDecision measures one decision of an agent that may ask very many jobs for work.
func BenchmarkDecision(b *testing.B) {
	for _, live := range []int{10, 1000, 10_000} {
		b.Run(fmt.Sprint("jobs=", live), func(b *testing.B) {
			a := workertest.New(b)
			w := New(Options{Slots: 2, Storage: Storage{Store: a.Store, Dir: a.Dir, Disk: a.Disk.Err}, Log: a.Log})
			job := a.Submit("alice", 1)
			for i := range live {
				job.ID[0], job.ID[1] = byte(i), byte(i>>8)
				w.openJob(job, time.Now())
			}
			for b.Loop() {
				w.decide(time.Now())
			}
		})
	}
}
