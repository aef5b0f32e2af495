package job

import (
	"testing"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/storetest"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

func TestOnlyEvidenceOverrulesASavedResult(t *testing.T) {
	author, other := []jobs.KeyID{{1}}, []jobs.KeyID{{2}}
	for name, c := range map[string]struct {
		status               ledger.Status
		voided               []jobs.KeyID
		sealed, quorum, want bool
	}{
		"no report":                   {status: ledger.Open},
		"the retry is lost":           {status: ledger.Failed},
		"a vote is lost":              {status: ledger.Open, quorum: true},
		"another agent is revoked":    {status: ledger.Open, voided: other},
		"revoked after the seal":      {status: ledger.Open, voided: author, sealed: true, want: true},
		"revoked":                     {status: ledger.Open, voided: author, want: true},
		"revoked and cancelled":       {status: ledger.Dead, voided: author, want: true},
		"revoked, recomputed, sealed": {status: ledger.Accepted, voided: author, sealed: true, want: true},
		"a voter may be revoked":      {status: ledger.Open, voided: other, quorum: true, want: true},
		"a conflict":                  {status: ledger.Conflict, quorum: true, want: true},
	} {
		run := &records.Job{Manifest: &manifest.Manifest{Quorum: 1}}
		if c.quorum {
			run.Manifest.Quorum = 2
		}
		f, u := &fetcher{sealed: c.sealed, voided: c.voided}, &Unit{Unit: ledger.Unit{Status: c.status}, Place: Place{Run: run}}
		if got := f.isDistrusted(u, author[0]); got != c.want {
			t.Errorf("%s: distrusted is %t", name, got)
		}
	}
}

func TestARulingDecidesWithoutTheReports(t *testing.T) {
	c := storetest.New(t)
	j := Of(c.Client, c.AddJob(c.NewManifest(3, 1)), Options{})
	folder, err := results.Open(t.TempDir(), j.Label())
	must(t, err)
	defer folder.Close()
	saved := record.Outcome{Stdout: []byte("saved")}
	for unit := range j.Units() {
		must(t, folder.Put(unit, &results.Result{Status: ledger.Accepted, Outcome: saved}))
	}
	must(t, folder.Save())
	ruling := record.Ruling{Job: j.ID(), Sequence: 1, Units: []record.RuledUnit{{Unit: 0, Outcome: saved.Digest()}, {Unit: 1, Outcome: jobs.Digest{9}}}}
	c.AddRecord(record.TypeRuling, ruling.Encode(), c.Identity())

	w, err := j.Window(0, j.Units())
	must(t, err)
	rows, err := j.Fetch(t.Context(), w, Receiver{Put: folder.Put, Has: folder.Verified, Fallback: folder})
	must(t, err)
	for unit, want := range []ledger.Status{ledger.Accepted, ledger.Open, ledger.Accepted} {
		if rows[unit].Status != want {
			t.Errorf("got %+v, want %s", rows[unit], want)
		}
	}
}

func TestARulingOfARetryOverrulesItsOwnUnit(t *testing.T) {
	c := newChangedJob(t)
	retry := c.AddJob(c.original.Manifest.RerunOf(c.original.ID, []uint64{1, 2})) // units 3 and 4
	ruling := record.Ruling{Job: retry.ID, Sequence: 1, Units: []record.RuledUnit{{Unit: 0, Outcome: jobs.Digest{9}}}}
	c.AddRecord(record.TypeRuling, ruling.Encode(), c.Identity())
	j := Of(c.Client.Client, c.original, Options{})
	for unit := range j.Units() {
		if overruled, err := j.Rulings().Reject(unit, jobs.Digest{1}); err != nil || overruled != (unit == 3) {
			t.Errorf("unit %d: %t, %v", unit, overruled, err)
		}
	}
}
