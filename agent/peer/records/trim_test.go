package records_test

import (
	"fmt"
	"reflect"
	"runtime"
	"testing"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
)

func TestFinishedUnitsDoNotStayInMemory(t *testing.T) {
	const bundle, units = 8192, records.MaxLoadedEntries * 3 / 2
	w := newWorld(t)
	o, j := w.options(), w.job(func(m *manifest.Manifest) { m.Units, m.Bundle = units, bundle })
	s := w.open(o)
	w.add(s, j.offer)
	for b := range uint64(units / bundle) {
		results := make([]record.UnitReport, bundle)
		for i := range results {
			results[i] = success(b*bundle + uint64(i))
		}
		w.add(s, j.offered(j.report(func(r *record.Report) { r.Bundles = []record.BundleReport{{Bundle: b, Units: results}} })))
	}
	check := func(when string) {
		for unit := uint64(0); unit < units; unit += bundle {
			err := s.WithLedger(jobs.ShardID{Job: j.id}, func(l *ledger.Ledger) {
				loaded, now := l.Loaded(), time.Now()
				if status := l.Unit(unit, now).Status; loaded > records.MaxLoadedEntries || status != ledger.Accepted || l.Counts(now).Accepted != units {
					t.Errorf("%s: %d entries in memory, unit %d is %s, %+v", when, loaded, unit, status, l.Counts(now))
				}
			})
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	check("at first")
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = w.open(o)
	check("after a restart")
}

// trimIdle trims often enough for every ledger to count as unused.
func trimIdle(t *testing.T, s *records.Store) {
	t.Helper()
	for range 3 {
		if _, err := s.Trim(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestLedgersOfEndedJobsAreDroppedAndRebuilt(t *testing.T) {
	for name, end := range map[string]func(*theJob) records.WithChains{"sealed": (*theJob).seal, "cancelled": (*theJob).cancel} {
		w := newWorld(t)
		j, trimmed, untouched := w.job(), w.store(), w.store()
		add := func(offers ...records.WithChains) {
			w.add(trimmed, offers...)
			w.add(untouched, offers...)
		}
		expectEqual := func(when string) {
			if got, want := j.units(trimmed, 0), j.units(untouched, 0); !reflect.DeepEqual(got, want) || trimmed.Runnable(j.id) == nil {
				t.Errorf("%s, %s: got %+v, want %+v and a job that has ended", name, when, got, want)
			}
		}
		add(j.offer, j.offered(j.report()), j.offered(j.report(j.about(failure(1), 0))))
		if trimIdle(t, trimmed); trimmed.Ledgers(j.id) != 1 {
			t.Errorf("%s: the ledger of a running job was dropped", name)
		}
		add(end(j))
		if trimIdle(t, trimmed); trimmed.Ledgers(j.id) != 0 {
			t.Errorf("%s: the ledger is still in memory", name)
		}
		expectEqual("rebuilt")
		trimIdle(t, trimmed)
		add(j.offered(j.report(j.about(success(2), 0))))
		expectEqual("after a late report")
	}
}

func TestEndedJobsTakeLittleMemory(t *testing.T) {
	const count, maxBytesPerJob = 400, 3600
	w := newWorld(t)
	var offers []records.WithChains
	for i := range count {
		j := w.job(func(m *manifest.Manifest) { m.Name, m.Units, m.Bundle = fmt.Sprint("job", i), 1, 1 })
		offers = append(offers, j.offer, j.offered(j.report()), j.seal())
	}
	s := w.store()
	before := testenv.LiveHeap()
	w.add(s, offers...)
	trimIdle(t, s)
	perJob := (testenv.LiveHeap() - before) / count
	runtime.KeepAlive(offers)
	if t.Logf("%d bytes for each job", perJob); perJob > maxBytesPerJob {
		t.Errorf("want at most %d", maxBytesPerJob)
	}
}
