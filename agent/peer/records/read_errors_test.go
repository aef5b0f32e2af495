package records_test

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

var errInjected = errors.New("injected read error")

// failEachRead repeats an operation, and fails its first read, then its second, and so on. It calls check after each attempt.
func failEachRead(t *testing.T, name string, s *records.Store, operation func() error, check func()) {
	t.Helper()
	for failing := int64(1); ; failing++ {
		var reads atomic.Int64
		trimIdle(t, s)
		s.BeforeRead(func() error {
			if reads.Add(1) == failing {
				return errInjected
			}
			return nil
		})
		err := operation()
		s.BeforeRead(nil)
		check()
		if reads.Load() < failing {
			if err != nil || failing == 1 {
				t.Errorf("%s: %v after %d reads without a fault", name, err, failing-1)
			}
			return
		}
		if !strings.Contains(fmt.Sprint(err), errInjected.Error()) || jobs.KindOf(err) != jobs.Internal || s.Damage() != nil {
			t.Errorf("%s, read %d: %v", name, failing, err)
		}
	}
}

// errorOf returns the last result of a call.
func errorOf(results ...any) error {
	err, _ := results[len(results)-1].(error)
	return err
}

// storeWithArchivedJob returns a store whose only job is archived, and has a counted and a late report.
func (w *world) storeWithArchivedJob() (*records.Store, *theJob) {
	s, j := w.store(), w.job()
	w.add(s, j.offer, j.offered(j.report()), j.seal())
	w.add(s, j.counted(s), j.offered(j.report()))
	return s, j
}

func (j *theJob) expectArchived(s *records.Store) {
	j.t.Helper()
	if err := s.Runnable(j.id); jobs.KindOf(err) != jobs.Expired || len(s.UnarchivedJobs()) > 0 || j.units(s, 0)[0].From.Author != j.agents[0].ID() {
		j.t.Errorf("the job is no longer archived with its result: %v", err)
	}
}

func TestEveryQueryReturnsReadErrors(t *testing.T) {
	s, j := newWorld(t).storeWithArchivedJob()
	query := reflect.ValueOf(s.Query())
	arguments := map[reflect.Type]reflect.Value{}
	for _, a := range []any{
		j.id, j.shard(0), j.seal().Envelope.ID(), j.reports(0), j.id.String(), 5,
		[]jobs.JobID{j.id},
		time.Now(),
		j.manifest.RerunOf(manifest.CheckTarget(j.id), []uint64{1}),
	} {
		arguments[reflect.TypeOf(a)] = reflect.ValueOf(a)
	}
	for method, call := range query.Methods() {
		var in []reflect.Value
		for parameter := range call.Type().Ins() {
			in = append(in, arguments[parameter])
		}
		lookUp := func() error { return errorOf(call.Call(in)[call.Type().NumOut()-1].Interface()) }
		failEachRead(t, method.Name, s, lookUp, func() { j.expectArchived(s) })
	}
}

func TestReadErrorsReachTheCallerAndReviveNoJob(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		s, j := n.storeWithArchivedJob()
		served, other, ctx := &readable{network: n, s: s, to: n.serve("10.0.0.9", n.agents[3], records.NewService(s))}, n.pair(), t.Context()
		n.add(other.b, j.offer)
		conn := n.dial(n.agents[0], served.to)
		add := func(offers ...records.WithChains) error {
			_, refused, err := s.Add(ctx, offers, true)
			if len(refused) > 0 {
				t.Errorf("refused: %v", refused)
			}
			return err
		}
		list := func(scope *gridv1.Scope, filter *gridv1.JobFilter) error {
			return errorOf(served.tryListing(n.submitter, scope, &gridv1.Listing{Jobs: filter}))
		}
		for name, operation := range map[string]func() error{
			"Job":                 func() error { return errorOf(s.Job(j.id)) },
			"Get":                 func() error { return errorOf(s.Get(jobs.Digest(j.id))) },
			"WithLedger":          func() error { return s.WithLedger(j.shard(0), func(*ledger.Ledger) {}) },
			"CountReports":        func() error { return errorOf(s.CountReports(j.shard(0), func(*ledger.Ledger) {})) },
			"Mismatches":          func() error { return errorOf(s.Mismatches()) },
			"ArchivedIDs":         func() error { return errorOf(s.ArchivedIDs()) },
			"Sweep":               func() error { return errorOf(s.Sweep(time.Now())) },
			"the manifest again":  func() error { return add(j.offer) },
			"the tally again":     func() error { return add(j.archived()...) },
			"a new archived job":  func() error { return add(n.job().archived()...) },
			"a late ruling":       func() error { return add(j.ruling(n.counter.Add(1), record.RuledUnit{Unit: 5})) },
			"a late report":       func() error { return add(j.offered(j.report(func(r *record.Report) { r.Counter = 1000 }))) },
			"a sync":              func() error { return errorOf(s.Sync(ctx, other.conn, records.Scope{}, records.Both)) },
			"an offer of reports": func() error { return errorOf(s.Sync(ctx, other.conn, j.reports(0), records.Offering)) },
			"SyncArchive":         func() error { return s.SyncArchive(ctx, other.conn) },
			"a peer's sync":       func() error { return errorOf(n.store().Sync(ctx, conn, j.reports(0), records.Both)) },
			"a peer's pull":       func() error { return other.a.Pull(ctx, conn, j.reports(0)) },
			"a list of all jobs":  func() error { return list(nil, nil) },
			"a list by name":      func() error { return list(nil, records.NameFilter(j.manifest.Name)) },
			"a list of reports":   func() error { return list(records.ShardToProto(j.shard(0)), nil) },
		} {
			failEachRead(t, name, s, operation, func() { j.expectArchived(s) })
		}
	})
}

func TestALedgerNeverContinuesWithoutAReport(t *testing.T) {
	w := newWorld(t)
	s, j := w.store(), w.job(func(m *manifest.Manifest) { m.Units = 2 })
	lost := j.offered(j.report(j.about(success(1), 0)))
	w.add(s, j.offer, j.offered(j.report()), lost)
	s.SetUnavailable(j.shard(0), map[jobs.Digest]bool{lost.Envelope.ID(): true})
	want := j.units(s, 0)
	for range 10 {
		trimIdle(t, s)
	}
	s.BeforeRead(func() error { return errInjected })
	for _, step := range []string{"reload", "rebuild"} {
		if err := s.WithLedger(j.shard(0), func(l *ledger.Ledger) { l.Unit(0, time.Now()) }); !errors.Is(err, records.ErrRead) {
			t.Errorf("%s: %v", step, err)
		}
	}
	w.add(s, j.ruling(1, record.RuledUnit{Outcome: want[0].Outcome}))
	s.BeforeRead(nil)
	if got := j.units(s, 0); got[0].Status != ledger.Accepted || got[1].Status != ledger.Open || s.Damage() != nil {
		t.Errorf("got %+v, %v", got, s.Damage())
	}
}

func TestAReportThatHasDisappearedCanBeAddedAgain(t *testing.T) {
	w := newWorld(t)
	s, j := w.store(), w.job()
	report := j.offered(j.report())
	w.add(s, j.offer, report, j.seal())
	want, k := j.units(s, 0), stored.ReportKey(j.shard(0), report.Envelope.ID())
	trimIdle(t, s)
	w.must(s.UpdateBucket(stored.BucketRecords, func(b *bbolt.Bucket) error { return b.Delete(k[:]) }))
	if err := s.WithLedger(j.shard(0), func(*ledger.Ledger) {}); !errors.Is(err, records.ErrRead) || s.Damage() != nil || len(testenv.Must(s.Query().IDs(j.reports(0)))) > 0 {
		t.Errorf("%v, with the reports %v", err, testenv.Must(s.Query().IDs(j.reports(0))))
	}
	w.add(s, report)
	if used, _ := s.Used(j.shard(0), w.agents[0].ID()); used != 1 || !reflect.DeepEqual(j.units(s, 0), want) {
		t.Errorf("the job has changed, and the report counts %d times", used)
	}
}

func TestAJobReturnsFromAWrongClockDespiteAReadError(t *testing.T) {
	w := newWorld(t)
	s, j := w.store(), w.job()
	w.add(s, j.offer, j.offered(j.report()), j.seal())
	want := j.shown(s)
	failEachRead(t, "Sweep", s, func() error {
		return cmp.Or(errorOf(s.Sweep(j.manifest.Expires.Add(time.Hour))), errorOf(s.Sweep(time.Now())))
	}, func() {
		if !testenv.Must(s.Query().Keeps(j.id)) || s.Runnable(j.id) == nil || errorOf(s.Sweep(time.Now())) != nil || !reflect.DeepEqual(j.shown(s), want) {
			t.Error("the job has changed")
		}
	})
}

func TestAManifestRevivesNoJobAfterAWrongClock(t *testing.T) {
	w := newWorld(t)
	s, j := w.store(), w.job()
	w.add(s, j.offer, j.cancel())
	failEachRead(t, "Add", s, func() error {
		return cmp.Or(errorOf(s.Sweep(j.manifest.Expires.Add(time.Hour))), errorOf(s.Add(t.Context(), []records.WithChains{j.offer}, false)))
	}, func() {
		if s.IsRunnable(j.id) {
			t.Error("the job is runnable")
		}
	})
}

func TestAnIntactRecordThatCannotBeDecodedIsNoDamage(t *testing.T) {
	w := newWorld(t)
	o, unknown := w.options(), w.signed(record.TypeManifest, []byte("another format"), w.submitter)
	s, k := w.open(o), stored.ManifestKey(jobs.JobID(unknown.Envelope.ID()))
	w.must(s.UpdateBucket(stored.BucketRecords, func(b *bbolt.Bucket) error { return b.Put(k[:], encoded(t, records.RecordToProto(unknown))) }))
	w.must(s.Close())
	if _, err := records.Open(o); errors.Is(err, records.ErrDamaged) || !strings.Contains(jobs.HintOf(err), "release") {
		t.Errorf("opened with %v", err)
	}
}

func TestAFailedBatchKeepsNoOtherJobsOutOfMemory(t *testing.T) {
	w := newWorld(t)
	s, last := w.store(), w.job()
	for range 2 * records.JobsPerTransaction {
		last = w.job()
		w.add(s, last.offer)
	}
	expiry := last.manifest.Expires.Add(time.Hour)
	w.must(errorOf(s.Sweep(expiry)))
	failEachRead(t, "Sweep", s, func() error { return errorOf(s.Sweep(time.Now())) }, func() {
		if n := len(s.RunnableJobs()); n < records.JobsPerTransaction {
			t.Errorf("only %d jobs are back", n)
		}
		w.must(errorOf(s.Sweep(expiry)))
	})
}

func TestAnUnreadableJobHasNoProvenSubmitter(t *testing.T) {
	var log strings.Builder
	w := newWorld(t)
	o, j := w.options(), w.job()
	o.Log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	s := w.open(o)
	if _, ok := s.ProvenSubmitter(j.id); ok || log.Len() > 0 {
		t.Errorf("a missing job: %t, %q", ok, log.String())
	}
	w.add(s, j.archived()...)
	if who, ok := s.ProvenSubmitter(j.id); !ok || who != w.submitter.ID() {
		t.Errorf("an archived job: %s, %t", who, ok)
	}
	s.BeforeRead(func() error { return errInjected })
	if _, ok := s.ProvenSubmitter(j.id); ok || !strings.Contains(log.String(), errInjected.Error()) {
		t.Errorf("after a read error: %t, %q", ok, log.String())
	}
}
