package records_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/bbolt"

	"idlegrid/agent/peer/records"
)

// timeToAdd adds a record, checks that it is in the file, and returns how long that took.
func (w *world) timeToAdd(s *records.Store, o records.WithChains) time.Duration {
	began := time.Now()
	w.add(s, o)
	if _, err := s.Get(o.Envelope.ID()); err != nil {
		w.t.Error(err)
	}
	return time.Since(began)
}

func TestReportsAreCommittedInGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const seconds, perSecond = 15, 40
		w := newWorld(t)
		o := w.options()
		o.GroupCommits = true
		s, short := w.open(o), w.job()
		j, reports, _ := w.jobWithReports(seconds * perSecond)
		w.add(s, j.offer)
		urgent := map[int]records.WithChains{100: short.offer, 101: short.offered(short.report()), 102: short.offered(short.report()), 103: short.cancel()}
		var workers sync.WaitGroup
		for i, r := range reports {
			workers.Go(func() {
				if took := w.timeToAdd(s, r); took > 170*time.Millisecond || i < 16 && took > time.Millisecond {
					t.Errorf("report %d took %s", i, took)
				}
			})
			if o, ok := urgent[i]; ok && w.timeToAdd(s, o) > time.Millisecond {
				t.Errorf("a short job's %s waited", o.Envelope.Type)
			}
			time.Sleep(time.Second / perSecond)
		}
		workers.Wait()
		commits := 0
		if err := s.DB().View(func(tx *bbolt.Tx) error { commits = tx.ID(); return nil }); err != nil || commits > 8*seconds {
			t.Errorf("%d commits in %d seconds: %v", commits, seconds, err)
		}
	})
}

func TestReaderNeverWaitsForAGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		o := w.options()
		o.Reader, o.GroupCommits = true, true
		s := w.open(o)
		j, reports, _ := w.jobWithReports(40)
		w.add(s, j.offer)
		for _, r := range reports {
			if took := w.timeToAdd(s, r); took > time.Millisecond {
				t.Errorf("a report took %s", took)
			}
		}
	})
}
