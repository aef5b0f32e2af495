package job

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/submitter/gridclient/download"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/storetest"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
)

// packs is a job whose units a test sets by hand. No peer is asked for a pack that it has not added.
type packs struct {
	*storetest.Client
	t     *testing.T
	job   records.Job
	units []ledger.Unit
}

func newPacks(t *testing.T) *packs {
	t.Helper()
	c := storetest.New(t)
	return &packs{Client: c, t: t, job: c.AddJob(c.NewManifest(100, 1))}
}

// add adds an accepted unit whose outcome is in a pack of these bytes.
func (p *packs) add(outcome jobs.Digest, pack []byte) {
	p.t.Helper()
	p.units = append(p.units, ledger.Unit{Status: ledger.Accepted, Outcome: outcome, From: ledger.ReportRef{Pack: p.AddPack(p.job, pack)}})
}

// addFiles adds a unit that left these files.
func (p *packs) addFiles(names ...string) {
	p.t.Helper()
	var o record.Outcome
	for _, name := range names {
		o.Files = append(o.Files, record.File{Path: name})
	}
	p.add(o.Digest(), packOf(o, uint64(len(p.units))))
}

func (p *packs) open(dir string) *results.Folder {
	p.t.Helper()
	folder, err := results.Open(dir, results.Job{ID: jobs.Digest(p.job.ID), Name: "tour", Units: uint64(len(p.units))})
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() {
		if err := folder.Close(); err != nil {
			p.t.Error(err)
		}
	})
	return folder
}

func (p *packs) fetchInto(folder *results.Folder) error {
	w := &Window{}
	for i, u := range p.units {
		w.Units = append(w.Units, Unit{Unit: u, Place: Place{&p.job, uint64(i)}})
	}
	rows, err := Of(p.Client.Client, p.job, Options{}).Fetch(p.t.Context(), w, Receiver{Put: folder.Put, Has: folder.Verified, WantsFailure: AllFailures})
	for i, row := range rows {
		p.units[i] = w.Units[i].Unit
		folder.Note(row)
	}
	return err
}

// A lost result that was recomputed is used even if it differs, unless the submitter has ruled for the lost one.
func TestRecomputedOutcomeReplacesALostOne(t *testing.T) {
	p := newPacks(t)
	p.report(p.Authority.Agent(), record.Outcome{Stdout: []byte("lost")}, []byte("gone"), 0)
	p.look(1)
	lost, again := p.units[0], record.Outcome{Stdout: []byte("again")}
	pack := packOf(again, 0)
	p.report(p.Authority.Agent(), again, pack, 0)
	p.add(again.Digest(), pack)
	for ruled, want := range map[bool]jobs.Digest{false: again.Digest(), true: {}} {
		lost.Ruled = ruled
		p.units = []ledger.Unit{lost}
		folder := p.open(t.TempDir())
		if err := p.fetchInto(folder); err != nil || folder.Rows().At(0).Digest != want {
			t.Errorf("ruled %t: %+v, %v", ruled, folder.Rows(), err)
		}
	}
}

// Whatever is wrong with some packs, everything in the others is written.
func TestBadPacksCostOnlyThemselves(t *testing.T) {
	p := newPacks(t)
	want := map[int]string{}
	bad := func(reason string) { want[len(p.units)-1] = reason }
	p.addFiles("good")
	p.add(jobs.Digest{1}, []byte("garbage"))
	bad("pack: index of")
	p.addFiles("a", "a/b")
	bad("another file or folder")
	p.addFiles(strings.Repeat("n", 1000))
	bad("name too long")
	p.add(jobs.Digest{1}, packOf(record.Outcome{}))
	bad("no outcome")
	p.units = append(p.units, ledger.Unit{From: ledger.ReportRef{Pack: jobs.Blob{Digest: jobs.Digest{2}, Size: 5}}})
	bad(download.ErrHoldersOff.Error())
	p.units = append(p.units, ledger.Unit{From: ledger.ReportRef{Pack: jobs.Blob{Digest: jobs.Digest{3}, Size: manifest.MaxFile + 1}}})
	bad("expected at most")
	p.addFiles("good", "too")
	folder := p.open(t.TempDir())
	if err := p.fetchInto(folder); err != nil {
		t.Fatal(err)
	}
	rows := folder.Rows()
	for i, row := range slices.Collect(rows.All()) {
		reason, isBad := want[i]
		if isBad != (row.Status == ledger.Open) || !strings.Contains(row.Reason, reason) || !isBad && row.Reason != "" {
			t.Errorf("unit %d: %s %q, expected %q", i, row.Status, row.Reason, reason)
		}
	}
}

// TestFailedUnitsAreNotMissing: a unit that failed has failed also where nobody has what it wrote, and one that is tried again
// is open: neither is something that could not be written here.
func TestFailedUnitsAreNotMissing(t *testing.T) {
	p := newPacks(t)
	p.addFiles("failed")
	p.addFiles("tried again")
	p.add(jobs.Digest{1}, []byte("garbage"))
	p.add(jobs.Digest{1}, []byte("more garbage"))
	for i, status := range []ledger.Status{ledger.Failed, ledger.Open, ledger.Failed, ledger.Open} {
		p.units[i].Status, p.units[i].Failure = status, jobs.Failure{Kind: jobs.FailureTrap, Text: "unreachable"}
	}
	folder := p.open(t.TempDir())
	if err := p.fetchInto(folder); err != nil {
		t.Fatal(err)
	}
	for row := range folder.Rows().All() {
		if row.Status != p.units[row.Unit].Status || row.Unavailable() {
			t.Errorf("%+v", row)
		}
	}
}

// What is wrong with this machine ends it.
func TestOwnFaultEndsFetching(t *testing.T) {
	p := newPacks(t)
	p.addFiles("good")
	folder := p.open(filepath.Join(t.TempDir(), "results"))
	_ = folder.Close() // as if the disk were gone
	err := p.fetchInto(folder)
	if err == nil || !connection.IsLocalError(err) {
		t.Errorf("got %v", err)
	}
}

// report adds an agent's report that these units gave an outcome, which stands in a pack of these bytes.
func (p *packs) report(author *identity.Identity, outcome record.Outcome, pack []byte, units ...uint64) {
	p.t.Helper()
	var reported []record.UnitReport
	for _, u := range units {
		reported = append(reported, record.UnitReport{Unit: u, Outcome: outcome.Digest()})
	}
	p.AddReport(p.job, author, storetest.BlobOf(pack), reported...)
}

// look reads the first n units from the ledger.
func (p *packs) look(n uint64) {
	p.t.Helper()
	err := p.Jobs.Store.WithLedger(jobs.ShardID{Job: p.job.ID}, func(l *ledger.Ledger) {
		p.units = nil
		for u := range n {
			p.units = append(p.units, l.Unit(u, time.Now()))
		}
	})
	if err != nil {
		p.t.Fatal(err)
	}
}

// TestPackThatGaveAnother: where a unit's pack is gone, the one that another unit was read from is tried.
func TestPackThatGaveAnother(t *testing.T) {
	p := newPacks(t)
	outcome := record.Outcome{Stdout: []byte("the same")}
	pack := packOf(outcome, 0, 1)
	p.report(p.Authority.Agent(), outcome, []byte("gone"), 0)
	p.look(1)
	gone := p.units[0].From
	p.report(p.Authority.Agent(), outcome, pack, 0, 1)
	for range 8 { // packs come in any order
		p.add(outcome.Digest(), pack)
		p.look(2)
		p.units[0].From = gone
		folder := p.open(t.TempDir())
		if err := p.fetchInto(folder); err != nil || folder.Rows().At(0).Status != ledger.Accepted {
			t.Fatalf("%+v, %v", folder.Rows(), err)
		}
	}
}

// TestWhatWasSeenStays: a unit whose result is here keeps it when an agent reports another late.
func TestWhatWasSeenStays(t *testing.T) {
	p := newPacks(t)
	late, first := p.Authority.Agent(), p.Authority.Agent()
	if late.ID().String() > first.ID().String() { // of two in one attempt the lower ID counts
		late, first = first, late
	}
	dir := t.TempDir()
	var seen jobs.Digest
	for _, by := range []*identity.Identity{first, late} {
		outcome := record.Outcome{Stdout: []byte(by.ID().String())}
		pack := packOf(outcome, 0)
		p.report(by, outcome, pack, 0)
		p.add(outcome.Digest(), pack)
		p.look(1)
		if p.units[0].Outcome != outcome.Digest() {
			t.Fatal("the ledger prefers the other one: this shows nothing")
		}
		folder := p.open(dir)
		if err := errors.Join(p.fetchInto(folder), folder.Close()); err != nil {
			t.Fatal(err)
		}
		if seen.IsZero() {
			seen = outcome.Digest()
		}
		if row := folder.Rows().At(0); row.Digest != seen || p.units[0].Outcome != seen {
			t.Errorf("%+v, ruled is %s, and the submitter saw %s", row, p.units[0].Outcome, seen)
		}
	}
}

// TestOtherPackWithTheSameOutcome: of a unit that two agents ran, and of which one agent's pack is gone, the other's is read.
func TestOtherPackWithTheSameOutcome(t *testing.T) {
	p := newPacks(t)
	outcome := record.Outcome{Stdout: []byte("the same")}
	pack := packOf(outcome, 0)
	p.report(p.Authority.Agent(), outcome, pack, 0)
	p.report(p.Authority.Agent(), outcome, []byte("gone"), 0, 1)
	p.report(p.Authority.Agent(), outcome, []byte("gone, too"), 0)
	for i := range 2 {
		p.add(outcome.Digest(), pack)
		p.look(2)
		if i == 1 {
			p.units[0].From = p.units[1].From // whichever the ledger names
		}
		folder := p.open(t.TempDir())
		if err := p.fetchInto(folder); err != nil {
			t.Fatal(err)
		}
		if rows := folder.Rows(); rows.At(0).Status != ledger.Accepted || rows.At(1).Status != ledger.Open || rows.At(1).Reason == "" {
			t.Errorf("%+v", rows)
		}
	}
}

func TestEvictedResultsPointToTheEarlierDownload(t *testing.T) {
	p := newPacks(t)
	p.addFiles("kept")
	evicted, lost := jobs.Blob{Digest: jobs.Digest{1}, Size: 9}, jobs.Blob{Digest: jobs.Digest{2}, Size: 9}
	for _, pack := range []jobs.Blob{evicted, lost} {
		p.units = append(p.units, ledger.Unit{Status: ledger.Accepted, Outcome: pack.Digest, From: ledger.ReportRef{Pack: pack}})
	}
	p.AddRecord(record.TypeFetched, (&record.Fetched{Job: p.job.ID, Packs: []jobs.Digest{evicted.Digest}}).Encode(), p.Identity())
	folder := p.open(t.TempDir())
	if err := p.fetchInto(folder); err != nil {
		t.Fatal(err)
	}
	if rows := folder.Rows(); rows.At(1).Absence != results.Evicted || rows.At(2).Absence != results.Offline {
		t.Errorf("%+v, %+v", rows.At(1), rows.At(2))
	}
}

// packOf returns a pack in which some units have the same outcome.
func packOf(o record.Outcome, units ...uint64) []byte {
	var list []record.UnitContent
	for _, unit := range units {
		list = append(list, record.UnitContent{Unit: unit, Digest: o.Digest(), Encoded: o.Stream().Encoded()})
	}
	return testenv.Must(record.StreamPack(list).Bytes())
}
