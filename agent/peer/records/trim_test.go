package records_test

import (
	"testing"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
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
