package records_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

var unarchived = records.Scope{}

// tally returns the tally of a job with one shard.
func (j *theJob) tally(count *gridv1.ShardTally) records.WithChains {
	return j.tallyBy(j.coordinator, count)
}

func (j *theJob) tallyBy(signer *identity.Identity, shards ...*gridv1.ShardTally) records.WithChains {
	o, err := records.SignTally(&gridv1.Tally{Job: j.id[:], Archived: j.manifest.Created.Unix(), Shards: shards}, signer)
	j.must(err)
	return o
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// counted returns the tally of the reports in a store.
func (j *theJob) counted(s *records.Store) records.WithChains {
	count, err := s.CountReports(j.shard(0), func(*ledger.Ledger) {})
	j.must(err)
	return j.tally(count)
}

func (j *theJob) archived() []records.WithChains {
	return []records.WithChains{j.offer, j.seal(), j.tally(nil)}
}

func TestArchivedJobLeavesMemoryAndStaysReadable(t *testing.T) {
	w := newWorld(t)
	o, j := w.options(), w.job()
	s := w.open(o)
	fetched := record.Fetched{Job: j.id, Packs: []jobs.Digest{{1}}}
	w.add(s, j.offer, j.offered(j.report()), j.seal(), w.signed(record.TypeFetched, fetched.Encode(), w.submitter))
	view := func() []any {
		job, err := s.Job(j.id)
		q := s.Query()
		cancelled, sealed, overErr := q.Over(j.id)
		w.must(overErr)
		seal, sealErr := s.Get(j.seal().Envelope.ID())
		return []any{
			job, err, cancelled, sealed, seal, sealErr, liveJobs(s), jobs.KindOf(s.Runnable(j.id)), j.units(s, 0),
			testenv.Must(q.FamilyOf(j.id)), testenv.Must(q.WithIDPrefix(j.id.String()[:9])), testenv.Must(q.Fetched(j.id, fetched.Packs[0])),
			testenv.Must(q.Keeps(j.id)), testenv.Must(q.IsEmpty()), testenv.Must(q.Totals()).ByShare, testenv.Must(q.Digest(j.reports(0))),
		}
	}
	want := view()
	w.add(s, j.counted(s))
	for _, step := range []string{"archived", "reopened"} {
		if n := s.InMemory(); n > 0 {
			t.Errorf("%s: %d entries are in memory", step, n)
		}
		if got := view(); !reflect.DeepEqual(got, want) {
			t.Errorf("%s:\ngot  %v\nwant %v", step, got, want)
		}
		if n := len(s.OwnShards()) + len(testenv.Must(s.Query().IDs(unarchived))) + len(s.UnarchivedJobs()); n > 0 {
			t.Errorf("%s: a read has brought the job back into the syncs", step)
		}
		if _, err := s.Trim(); err != nil || s.InMemory() == 0 {
			t.Errorf("%s: a job in use was unloaded, %v", step, err)
		}
		if _, err := s.Trim(); err != nil || s.InMemory() > 0 {
			t.Errorf("%s: %d entries after Trim, %v", step, s.InMemory(), err)
		}
		w.must(s.Close())
		s = w.open(o)
	}
}

func TestInvalidTalliesAreRefused(t *testing.T) {
	w := newWorld(t)
	s, running, sealed := w.store(), w.job(), w.job()
	w.add(s, running.offer, sealed.offer, sealed.seal())
	for name, offers := range map[string][]records.WithChains{
		"a running job":   {running.tally(nil)},
		"a forged end":    {running.tally(nil), running.cancelBy(w.rival)},
		"an unknown job":  {w.job().tally(nil)},
		"an agent's":      {sealed.tallyBy(w.agents[0], nil)},
		"the submitter's": {sealed.tallyBy(w.submitter, nil)},
		"too many shards": {sealed.tallyBy(w.coordinator, nil, nil)},
		"malformed":       {w.signed(records.TypeTally, []byte{10, 1, 1}, w.coordinator)},
	} {
		if _, refused, err := s.Add(t.Context(), offers, false); err != nil || len(refused) != len(offers) || len(s.UnarchivedJobs()) != 2 {
			t.Errorf("%s: refused %v, %v", name, refused, err)
		}
	}
}

func TestLateReportsAreNoticedUntilTheyAreCounted(t *testing.T) {
	w := newWorld(t)
	keeper, worker, j := w.store(), w.store(), w.job()
	first, second, late := j.offered(j.report()), j.offered(j.report(by(w.agents[1]))), j.offered(j.report())
	w.add(keeper, j.offer, first, second, j.seal())
	w.add(worker, j.offer, first, j.seal())
	step := func(name string, mismatched int, o records.WithChains) {
		w.add(worker, o)
		if shards, err := worker.Mismatches(); err != nil || len(shards) != mismatched {
			t.Errorf("after %s: %v, %v", name, shards, err)
		}
	}
	old := j.counted(keeper)
	step("the tally", 0, old)
	step("a counted report", 0, second)
	step("a late report", 1, late)
	step("a recount", 0, j.counted(worker))
	step("the old tally", 0, old)
	step("a tally of other reports", 1, j.tally(&gridv1.ShardTally{Reports: 9}))
}

func TestArchivedJobsAreDeletedAfterExpiry(t *testing.T) {
	w := newWorld(t)
	o, now := w.options(), time.Now()
	o.Wall = func() time.Time { return now }
	s, j := w.open(o), w.job()
	retry := w.job(func(m *manifest.Manifest) { *m = *m.RerunOf(j.id, []uint64{1}) })
	w.add(s, slices.Concat(j.archived(), retry.archived(), []records.WithChains{j.offered(j.report())})...)
	if list := []jobs.JobID{j.id, {1}}; len(testenv.Must(s.Query().WithDeletableBlobs(list, now.Add(59*time.Minute)))) != 0 ||
		len(testenv.Must(s.Query().WithDeletableBlobs(list, now.Add(61*time.Minute)))) != 1 {
		t.Error("expected the blobs to stay for an hour")
	}
	sweep := func(passed time.Duration, live, deleted int) {
		t.Helper()
		now = now.Add(passed)
		if _, free, err := s.Sweep(now); err != nil || len(free) != deleted || len(liveJobs(s)) != live || testenv.Must(s.Query().Totals()).Jobs != live {
			t.Fatalf("%d jobs are live and %d deleted, %v", testenv.Must(s.Query().Totals()).Jobs, len(free), err)
		}
	}
	const year = 365 * 24 * time.Hour
	sweep(0, 2, 0)
	sweep(year, 0, 0) // a wrong clock
	sweep(-year, 2, 0)
	sweep(25*time.Hour, 0, 0)
	w.must(s.DeleteLikeOlderRelease(retry.id))
	s.Confirm(now)
	sweep(records.KeepEnded-2*time.Hour, 0, 0)
	sweep(2*time.Hour, 0, 2)
	if n, err := s.OnDisk(); err != nil || n > 0 || !testenv.Must(s.Query().IsEmpty()) {
		t.Errorf("%d entries are left, %v", n, err)
	}
}

// A store that archives jobs must answer every listing like one that does not.
func TestListingsDoNotDependOnTheArchive(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		random := rand.New(rand.NewPCG(7, 4))
		plain, archiving := &readable{network: n, s: n.store()}, &readable{network: n, s: n.store()}
		for i, r := range []*readable{plain, archiving} {
			r.to = n.serve(fmt.Sprint("10.0.0.", i+1), n.agents[3], records.NewService(r.s))
		}
		filters := []*gridv1.JobFilter{nil, {Recent: 1}, {Recent: 4}}
		var earlier []*theJob
		for i := range 40 {
			time.Sleep(time.Duration(random.IntN(2)) * time.Second)
			if random.IntN(4) == 0 {
				n.submitter, n.rival = n.rival, n.submitter
			}
			j := n.job(func(m *manifest.Manifest) {
				if i%5 == 4 {
					*m = *m.RerunOf(earlier[random.IntN(i)].id, []uint64{1})
				}
				m.Name, m.Nonce = fmt.Sprint("name-", random.IntN(6)), random.Uint64()
			})
			earlier = append(earlier, j)
			n.add(plain.s, j.offer, j.seal())
			n.add(archiving.s, j.archived()[:2+min(1, random.IntN(4))]...)
			if i%3 == 0 {
				filters = append(filters, records.NameFilter(j.manifest.Name), records.NameFilter(j.id.String()), &gridv1.JobFilter{Families: [][]byte{j.id[:]}})
			}
		}
		for _, who := range []*identity.Identity{n.submitter, n.operator} {
			for _, filter := range filters {
				list := func(r *readable) []jobs.Digest {
					ids, _, err := r.tryListing(who, nil, &gridv1.Listing{Jobs: filter})
					n.must(err)
					return slices.SortedFunc(slices.Values(ids), jobs.Digest.Compare)
				}
				if got, want := list(archiving), list(plain); !slices.Equal(got, want) {
					t.Errorf("%v: %d records, expected %d", filter, len(got), len(want))
				}
			}
			all := testenv.Must(plain.s.Query().IDs(records.Scope{}))
			if got, want := archiving.pulled(who, records.Scope{}, all...), plain.pulled(who, records.Scope{}); got != want {
				t.Errorf("pulled %d records, expected %d", got, want)
			}
		}
	})
}

func TestCursorMissesNoArchivedRecord(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		r := n.readable()
		var cursor []byte
		step := func(name string, add []records.WithChains, want ...records.WithChains) {
			n.add(r.s, add...)
			cursor = r.expectListed(name, n.submitter, nil, &gridv1.Listing{Cursor: cursor}, want...)
		}
		step("at first", nil, r.j.offer)
		n.add(r.s, r.j.seal())
		step("sealed and archived", r.j.archived(), r.j.offer, r.j.seal())
		step("no news", nil)
		step("cancelled later", []records.WithChains{r.j.cancel()}, r.j.offer, r.j.cancel(), r.j.seal())
		if own, other := r.pulled(n.submitter, r.j.reports(0)), r.pulled(n.rival, r.j.reports(0)); own != 1 || other != 0 {
			t.Errorf("the submitter got %d reports, and a colleague %d", own, other)
		}
	})
}

func TestI10SyncEndsJobsThatEitherSideHasArchived(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		p, first, second := n.pair(), n.job(), n.job()
		n.add(p.a, append(first.archived(), second.offer)...)
		n.add(p.b, append(second.archived(), first.offer)...)
		p.sync(unarchived, records.Both)
		for _, s := range []*records.Store{p.a, p.b} {
			if len(s.RunnableJobs()) > 0 || len(s.UnarchivedJobs()) > 0 {
				t.Errorf("%d jobs are runnable, and %d not archived", len(s.RunnableJobs()), len(s.UnarchivedJobs()))
			}
		}
	})
}

func TestSyncArchiveFetchesOnlyWhatDiffers(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network) {
		p, o, changes := n.pair(), n.options(), 0
		o.OnChange = func(records.Change) {
			if changes++; len(p.a.RunnableJobs()) > 0 {
				t.Error("a job is runnable")
			}
		}
		p.a = n.open(o)
		var offers []records.WithChains
		var last *theJob
		for i := range records.ArchivePage + 50 {
			last = n.job(func(m *manifest.Manifest) { m.Expires = m.Expires.Add(time.Duration(i/100) * 25 * time.Minute) })
			offers = append(offers, last.archived()...)
		}
		step := func(want int, offers ...records.WithChains) {
			t.Helper()
			n.add(p.b, offers...)
			changes = 0
			n.must(p.a.SyncArchive(t.Context(), p.conn))
			if changes != want || !reflect.DeepEqual(testenv.Must(p.a.Query().Totals()), testenv.Must(p.b.Query().Totals())) {
				t.Errorf("%d changes, expected %d; the totals are %v and %v", changes, want, testenv.Must(p.a.Query().Totals()), testenv.Must(p.b.Query().Totals()))
			}
		}
		step(records.ArchivePage+50, offers...)
		step(0)
		step(1, last.tally(&gridv1.ShardTally{Reports: 1}))
		step(1, last.cancel())
	})
}
