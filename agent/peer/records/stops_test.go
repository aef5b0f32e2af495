package records_test

import (
	"slices"
	"testing"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

func TestOnlyTheSubmitterAndOperatorsStopUnits(t *testing.T) {
	w := newWorld(t)
	j, options := w.job(), w.options()
	stop := func(by *identity.Identity, units ...uint64) records.WithChains {
		return j.signed(record.TypeStop, (&record.Stop{Job: j.id, Units: units}).Encode(), by)
	}
	s := w.open(options)
	w.add(s, j.offer, stop(w.submitter, 1, 3), stop(w.operator, 0, 3))
	bad := []records.WithChains{stop(w.agents[0], 2), stop(w.grid.Role(peer.Submitter, "colleague"), 2), stop(w.submitter, 2, 1<<40)}
	if _, refused, err := s.Add(t.Context(), bad, false); err != nil || len(refused) != len(bad) {
		t.Errorf("refused %v, error %v", refused, err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if job, err := w.open(options).Job(j.id); err != nil || !slices.Equal(job.StoppedUnits(), []uint64{0, 1, 3}) {
		t.Errorf("after a restart: %v, %v", job.StoppedUnits(), err)
	}
}

func TestStoppedUnitsDoNotHoldAJob(t *testing.T) {
	for _, limit := range []int64{1, manifest.HoldIfFirstFail} {
		job := records.Job{Manifest: &manifest.Manifest{MaxFailures: limit}}
		if job.HeldForFailures(ledger.Counts{Failed: 50, Stopped: 50}) || !job.HeldForFailures(ledger.Counts{Failed: 50, Stopped: 1}) {
			t.Errorf("max_failures %d counts the wrong units", limit)
		}
	}
}

func TestReportOfAStoppedUnitNeedsAStopRecord(t *testing.T) {
	w := newWorld(t)
	j, s := w.job(), w.store()
	stop := func(unit uint64) records.WithChains {
		return j.signed(record.TypeStop, (&record.Stop{Job: j.id, Units: []uint64{unit}}).Encode(), w.submitter)
	}
	report := j.report(func(r *record.Report) {
		r.Pack, r.Bundles = jobs.Blob{}, []record.BundleReport{ledger.StopWithoutRun(j.manifest, 3, 0)}
	})
	offer := j.signed(record.TypeReport, report.Encode(), w.agents[0])
	w.add(s, j.offer, stop(2))
	if kept, refused, err := s.Add(t.Context(), []records.WithChains{offer}, false); err != nil || len(kept) > 0 || len(refused) != 1 || refused[0].Final {
		t.Fatalf("kept %v, refused %v, error %v", kept, refused, err)
	}
	w.add(s, stop(3))
	w.add(s, offer)
}
