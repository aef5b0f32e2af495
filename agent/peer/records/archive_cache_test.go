package records_test

import (
	"cmp"
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

// Each read of the archive waits here for a report and a lease of another job. A shared lock would be a deadlock.
func TestReadingTheArchiveHoldsUpNoOtherJob(t *testing.T) {
	w := newWorld(t)
	s, j := w.storeWithArchivedJob()
	running, reads := w.job(), 0
	w.add(s, running.offer)
	trimIdle(t, s)
	s.BeforeRead(func() error {
		reads++
		done := make(chan error, 1)
		go func() {
			err := errorOf(s.Add(t.Context(), []records.WithChains{running.offered(running.report())}, false))
			done <- cmp.Or(err, s.Runnable(running.id), s.WithLedger(running.shard(0), func(*ledger.Ledger) {}))
		}()
		select {
		case err := <-done:
			return err
		case <-time.After(time.Minute):
			return errors.New("the running job is blocked")
		}
	})
	q := s.Query()
	j.units(s, 0)
	w.must(cmp.Or(errorOf(s.Job(j.id)), errorOf(q.FamilyOf(j.id)), errorOf(q.NewestJobs(9)), errorOf(q.Digest(records.Scope{})), errorOf(q.Totals())))
	if added := len(testenv.Must(s.Query().IDs(running.reports(0)))); added != reads || reads < 10 {
		t.Errorf("%d reports were added during %d reads", added, reads)
	}
}

func TestRecordsThatATallyOvertakes(t *testing.T) {
	w := newWorld(t)
	s, j := w.store(), w.job()
	writeManifest := s.Begin(t, j.offer)
	w.add(s, j.offer)
	writeReport := s.Begin(t, j.offered(j.report()))
	w.add(s, j.archived()...)
	j.units(s, 0) // loads the job
	w.must(cmp.Or(writeManifest(), writeReport()))
	j.expectArchived(s)
	if used, _ := s.Used(j.shard(0), w.agents[0].ID()); used != 1 {
		t.Errorf("the report counts %d times", used)
	}
}

func TestAnArchivedJobOfSeveralShards(t *testing.T) {
	const perShard = manifest.ShardBundles
	w := newWorld(t)
	o, j := w.options(), w.job(func(m *manifest.Manifest) { m.Units, m.Bundle = 2*perShard+1, 1 })
	s, stop := w.open(o), record.Stop{Job: j.id, Units: []uint64{7}}
	report := func(unit uint64) records.WithChains { return j.offered(j.report(j.about(success(unit), 0))) }
	w.add(s, j.offer, report(0), report(1), report(2*perShard), w.signed(record.TypeStop, stop.Encode(), w.submitter), j.seal())
	var tallies []*gridv1.ShardTally
	var want [][]ledger.Unit
	for n := range j.manifest.Shards() {
		count, err := s.CountReports(j.shard(n), func(*ledger.Ledger) {})
		w.must(err)
		tallies, want = append(tallies, count), append(want, j.units(s, n))
	}
	w.add(s, j.tallyBy(w.coordinator, tallies...))
	w.must(s.Close())
	s = w.open(o)
	if err := s.WithUnarchivedLedger(j.shard(0), nil); jobs.KindOf(err) != jobs.NotFound {
		t.Errorf("WithUnarchivedLedger: %v", err)
	}
	if job, err := s.Job(j.id); err != nil || !job.IsStopped(7) || s.InMemory() > 0 {
		t.Errorf("the summary has the stopped units %v, %v", job.StoppedUnits(), err)
	}
	for n, reports := range map[uint32]int{0: 2, 1: 0, 2: 1} {
		if testenv.Must(s.Query().ShardTally(j.shard(n))).GetReports() != uint64(reports) ||
			len(testenv.Must(s.Query().IDs(j.reports(n)))) != reports || !reflect.DeepEqual(j.units(s, n), want[n]) {
			t.Errorf("shard %d has changed", n)
		}
	}
	w.add(s, report(perShard))
	if found, err := s.Mismatches(); err != nil || !slices.Equal(found, []records.Mismatch{{Shard: j.shard(1), Stored: 1}}) {
		t.Errorf("after a late report: %v, %v", found, err)
	}
}

func TestLoadedArchivedJobsAreBounded(t *testing.T) {
	w := newWorld(t)
	s, perJob := w.store(), 0
	for range records.MaxLoadedArchived + 3 {
		j := w.job()
		w.add(s, j.archived()...)
		j.units(s, 0)
		perJob = cmp.Or(perJob, s.InMemory())
	}
	if loaded := s.InMemory() / perJob; loaded != records.MaxLoadedArchived {
		t.Errorf("%d jobs are loaded", loaded)
	}
}

func TestAQuotaHoldsIfTheJobLeavesMemoryDuringAWrite(t *testing.T) {
	w := newWorld(t)
	s, j := w.store(), w.job(func(m *manifest.Manifest) { m.Units, m.Bundle, m.Retries = 1, 1, 0 })
	var flood []records.WithChains
	for range records.Spare + 3 {
		flood = append(flood, j.offered(j.report(j.about(failure(0), 0))))
	}
	slices.SortFunc(flood, func(a, b records.WithChains) int { return a.Envelope.ID().Compare(b.Envelope.ID()) })
	w.add(s, append(flood[1:], j.offer)...)
	writeLowest := s.Begin(t, flood[0])
	w.add(s, j.archived()...)
	w.must(writeLowest())
	j.units(s, 0)
	if kept := len(testenv.Must(s.Query().IDs(j.reports(0)))); kept != len(flood)-1 {
		t.Errorf("%d of %d reports are on disk", kept, len(flood))
	}
}
