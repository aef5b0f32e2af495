package job

import (
	"testing"

	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/storetest"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

func TestRevokingItsAuthorRejectsASavedResult(t *testing.T) {
	c := storetest.New(t)
	j := Of(c.Client, c.AddJob(c.NewManifest(1, 1)), Options{})
	w, err := j.Window(0, j.Units())
	must(t, err)
	author, other := jobs.KeyID{1}, jobs.KeyID{2}
	for name, test := range map[string]struct {
		voided []jobs.KeyID
		want   bool
	}{
		"no revocation":            {},
		"another agent is revoked": {voided: []jobs.KeyID{other}},
		"its author is revoked":    {voided: []jobs.KeyID{other, author}, want: true},
	} {
		f := &fetcher{Window: w, voided: test.voided, rulings: j.Rulings()}
		if got, err := f.isRejected(0, &results.Result{Agent: author}); err != nil || got != test.want {
			t.Errorf("%s: rejected is %t, error %v", name, got, err)
		}
	}
}

// savedFolder returns a complete results folder in which all units have the same outcome.
func savedFolder(t *testing.T, j *Job, outcome record.Outcome) *results.Folder {
	t.Helper()
	folder, err := results.Open(t.TempDir(), j.Label())
	must(t, err)
	t.Cleanup(func() { must(t, folder.Close()) })
	for unit := range j.Units() {
		must(t, folder.Put(unit, &results.Result{Status: ledger.Accepted, Outcome: outcome}))
	}
	must(t, folder.Save())
	return folder
}

func TestARulingDecidesWithoutTheReports(t *testing.T) {
	c := storetest.New(t)
	j := Of(c.Client, c.AddJob(c.NewManifest(3, 1)), Options{})
	saved := record.Outcome{Stdout: []byte("saved")}
	folder := savedFolder(t, j, saved)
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

func TestASavedResultGivesWayOnlyToAResultThatCanBeRead(t *testing.T) {
	saved, other := record.Outcome{Stdout: []byte("saved")}, record.Outcome{Stdout: []byte("other")}
	sound := packOf(other, 0)
	for name, test := range map[string]struct {
		pack            []byte
		refuses, defers bool
		want            jobs.Digest
	}{
		"a sound pack":            {pack: sound, want: other.Digest()},
		"the receiver refuses it": {pack: sound, refuses: true},
		"a malformed pack":        {pack: []byte("garbage"), want: saved.Digest()},
		"the receiver waits":      {pack: []byte("garbage"), defers: true},
	} {
		t.Run(name, func(t *testing.T) {
			c := storetest.New(t)
			run := c.AddJob(c.NewManifest(1, 1))
			c.AddReport(run, c.Authority.Agent(), c.AddPack(run, test.pack), record.UnitReport{Unit: 0, Outcome: other.Digest()})
			j := Of(c.Client, run, Options{})
			folder := savedFolder(t, j, saved)
			to := Receiver{Put: folder.Put, Has: folder.Verified, Fallback: folder, DefersUnconfirmed: test.defers}
			if test.refuses {
				to.Put = func(uint64, *results.Result) error { return jobs.Errorf(jobs.Invalid, "a bad file name") }
			}
			w, err := j.Window(0, 1)
			must(t, err)
			rows, err := j.Fetch(t.Context(), w, to)
			must(t, err)
			if rows[0].Digest != test.want || (rows[0].Status == ledger.Open) != test.want.IsZero() {
				t.Errorf("got %+v, want the digest %s", rows[0], test.want)
			}
		})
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
