package archive

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer/records/internal/dbfile"
	"idlegrid/agent/peer/records/internal/stored"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

var (
	began      = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	ownKey     = ed25519.NewKeyFromSeed(bytes.Repeat([]byte{1}, ed25519.SeedSize))
	otherKey   = ed25519.NewKeyFromSeed(bytes.Repeat([]byte{2}, ed25519.SeedSize))
	self       = record.Sign("any", []byte{1}, ownKey).Signatures[0].Signer()
	submitters = []jobs.KeyID{{1}, {2}}
)

type fixture struct {
	*Archive
	t       *testing.T
	clock   time.Time
	counter uint64
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newFixture(t *testing.T) *fixture {
	db := must(dbfile.Open(dbfile.Options{Path: filepath.Join(t.TempDir(), "test.db"), Buckets: stored.Buckets, NoSync: true, Log: slog.Default()}))
	t.Cleanup(func() { db.Close() })
	f := &fixture{t: t, clock: began}
	f.Archive = must(Open(db, self, func() time.Time { return f.clock }))
	return f
}

func (f *fixture) expect(what string, got, want any) {
	f.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		f.t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func (f *fixture) update(change func(*stored.Tx) error) {
	f.t.Helper()
	if err := f.db.Update(func(tx *bbolt.Tx) error { return change(stored.NewTx(f.db, tx)) }); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) put(shard jobs.ShardID, kind stored.Kind, e record.Envelope) stored.Key {
	k := stored.KeyOf(shard.Job, kind, shard.Shard, e.ID())
	f.update(func(tx *stored.Tx) error {
		putErr := tx.Put(k, stored.Record{Envelope: e})
		_, err := f.RecordsChanged(tx, []stored.Key{k})
		return cmp.Or(putErr, err)
	})
	return k
}

// sealedJob stores a job of ten units that is newer than all earlier ones.
func (f *fixture) sealedJob(name string, submitter int, lifetime time.Duration) jobs.JobID {
	f.counter++
	m := &manifest.Manifest{
		Name: name, Submitter: submitters[submitter], Nonce: f.counter, Runtime: manifest.RuntimeWasm, Program: jobs.Blob{Digest: jobs.Digest{1}, Size: 1},
		Units: 10, Bundle: 1, Quorum: 1, Memory: 64 << 20, Timeout: time.Minute, SuccessCodes: []uint32{0},
		Created: began, Expires: began.Add(lifetime), MinVersion: 1,
	}
	signed := record.Sign(record.TypeManifest, must(m.Encode()), otherKey)
	job := jobs.JobID(signed.ID())
	f.put(jobs.ShardID{Job: job}, stored.KindManifest, signed)
	f.put(jobs.ShardID{Job: job}, stored.KindSeal, record.Sign(record.TypeSeal, job[:], otherKey))
	return job
}

func (f *fixture) cancel(job jobs.JobID) stored.Key {
	return f.put(jobs.ShardID{Job: job}, stored.KindCancel, record.Sign(record.TypeCancel, job[:], otherKey))
}

func (f *fixture) report(shard jobs.ShardID, author ed25519.PrivateKey) {
	f.counter++
	f.put(shard, stored.KindReport, record.Sign(record.TypeReport, fmt.Append(nil, f.counter), author))
}

func (f *fixture) putTally(job jobs.JobID, shards ...*gridv1.ShardTally) (kept bool) {
	signed := record.Sign("tally", must(proto.Marshal(&gridv1.Tally{Job: job[:], Shards: shards})), otherKey)
	f.update(func(tx *stored.Tx) (err error) {
		kept, err = f.PutTally(tx, signed)
		return err
	})
	return kept
}

func (f *fixture) archivedJob(name string, submitter int, lifetime time.Duration) jobs.JobID {
	job := f.sealedJob(name, submitter, lifetime)
	f.putTally(job)
	return job
}

func TestOnlyLiveJobsWithATallyAreFound(t *testing.T) {
	f := newFixture(t)
	job, unarchived := f.archivedJob("a", 0, time.Hour), f.sealedJob("b", 0, time.Hour)
	cancel, both := f.cancel(job), []jobs.JobID{job, unarchived}
	found := func() []any {
		return []any{
			len(must(f.Jobs(both))), len(must(f.KeysToSend(both))), len(must(f.NewestPlaces(Submitters{}, 9))),
			must(f.Locate([]jobs.Digest{cancel.ID(), jobs.Digest(unarchived)})), must(f.Has(cancel)), must(f.Contains(job)),
		}
	}
	f.clock = began.Add(time.Hour + ledger.Skew)
	f.expect("live", found(), []any{1, 4, 3, []Place{{cancel, submitters[0]}}, true, true})
	f.clock = f.clock.Add(time.Second)
	f.expect("past its time", found(), []any{0, 0, 0, []Place{}, false, true})
}

func TestSearches(t *testing.T) {
	f := newFixture(t)
	oldest, older := f.archivedJob("a", 0, time.Hour), f.archivedJob("a", 0, time.Hour)
	foreign, expiring := f.archivedJob("a", 1, time.Hour), f.archivedJob("a", 0, time.Minute)
	newest := f.archivedJob("b", 0, time.Hour)
	own, name := Submitters(submitters[0]), []uint32{NameChecksum("a")}
	f.expect("an own name", must(f.Candidates(Search{Of: own, Names: name})), []jobs.JobID{expiring, older})
	f.expect("any name", must(f.Candidates(Search{Names: name})), []jobs.JobID{expiring, older, foreign})
	f.expect("recent", must(f.Candidates(Search{Of: own, Recent: 3})), []jobs.JobID{newest, expiring, older})
	f.expect("a prefix", must(f.Candidates(Search{IDPrefixes: [][]byte{oldest[:3]}})), []jobs.JobID{oldest})
	f.expect("each submitter", must(f.NewestOfEach(1)), []jobs.JobID{newest, foreign})
	f.expect("expiring", must(f.ExpiringBetween(began, began.Add(time.Hour))), []jobs.JobID{expiring})
}

func TestTheBetterTallyWinsInAnyOrder(t *testing.T) {
	tallies := [][]*gridv1.ShardTally{{{Reports: 3}, {}}, {{Reports: 2}, {Reports: 2}}, {{Reports: 1}, {Reports: 3}}}
	var winner *gridv1.Tally
	for _, order := range [][]int{{0, 1, 2}, {2, 1, 0}, {1, 0, 2}} {
		f := newFixture(t)
		job := f.sealedJob("a", 0, time.Hour)
		for _, i := range order {
			f.putTally(job, tallies[i]...)
		}
		got := must(f.Tally(job))
		if winner = cmp.Or(winner, got); countedReports(got) != 4 || !proto.Equal(got, winner) || f.putTally(job, got.GetShards()...) {
			t.Errorf("order %v keeps %v", order, got)
		}
	}
}

func TestEachShardHasItsOwnMismatch(t *testing.T) {
	f := newFixture(t)
	job := f.sealedJob("a", 0, time.Hour)
	worked, kept, stewarded := jobs.ShardID{Job: job}, jobs.ShardID{Job: job, Shard: 1}, jobs.ShardID{Job: job, Shard: 2}
	count := func(shard jobs.ShardID) *gridv1.ShardTally {
		return must(f.CountReports(shard, func(jobs.Digest) bool { return true }))
	}
	expect := func(when string, settled []jobs.ShardID, want ...Mismatch) {
		t.Helper()
		found, gotSettled, err := f.Mismatches()
		f.expect(when, []any{found, gotSettled, err}, []any{want, settled, nil})
	}
	f.report(worked, ownKey)
	f.report(stewarded, otherKey)
	f.putTally(job, count(worked), &gridv1.ShardTally{Reports: 1, Keepers: [][]byte{self[:]}}, count(stewarded))
	expect("a keeper without its report", nil, Mismatch{kept, 0, 1, false})
	f.report(worked, ownKey)
	f.report(stewarded, otherKey)
	f.report(kept, otherKey)
	f.update(func(tx *stored.Tx) error { return f.Settle(tx, []jobs.ShardID{worked}) })
	expect("late reports", nil, Mismatch{worked, 2, 1, true}, Mismatch{kept, 1, 1, false}, Mismatch{stewarded, 2, 1, false})
	f.putTally(job, count(worked), count(kept), count(stewarded))
	expect("a recount", nil)
	f.counter--
	f.report(kept, otherKey)
	expect("the last report again", []jobs.ShardID{kept})
	f.update(func(tx *stored.Tx) error { return f.Settle(tx, []jobs.ShardID{kept}) })
	expect("settled", nil)
}

func TestCachedTotalsFollowChanges(t *testing.T) {
	f := newFixture(t)
	expect := func(when string, want ...any) {
		t.Helper()
		totals := must(f.TotalsSince(began))
		f.expect(when, []any{totals.Jobs, len(totals.ByShare), totals.SealedUnits, totals.CancelledUnits}, want)
	}
	short, long := f.archivedJob("a", 0, time.Hour), f.archivedJob("a", 0, 2*ShortKeep)
	expect("at first", 2, 2, 20, 0)
	outdated, version := f.hours.snapshot()
	f.cancel(short)
	f.hours.replace(outdated, version)
	expect("cancelled during a scan", 2, 2, 10, 10)
	f.update(func(tx *stored.Tx) error {
		return cmp.Or(stored.DeletePrefix(tx.Records, long[:]), f.DeleteJobs(tx, []jobs.JobID{short, long}))
	})
	expect("deleted", 0, 0, 0, 0)
	f.expect("rows", must(read(f.Archive, func(t *tx) int { return t.index.Stats().KeyN })), 0)
}

func TestComparisonListsOnlyHoursThatDiffer(t *testing.T) {
	ours, theirs := newFixture(t), newFixture(t)
	var changed jobs.JobID
	for _, f := range []*fixture{ours, theirs} {
		f.archivedJob("a", 0, time.Hour)
		f.archivedJob("b", 0, 2*time.Hour)
		changed = f.archivedJob("c", 0, 2*time.Hour)
	}
	theirs.cancel(changed)
	added := theirs.archivedJob("d", 0, 3*time.Hour)
	page := must(theirs.List(must(ours.ListRequest())))
	ours.expect("listed", len(page), 3)
	ours.expect("different", must(ours.Different(page)), []jobs.JobID{changed, added})
	ours.expect("different in an empty archive", len(must(newFixture(t).Different(page))), 3)
}

func TestAShortRowIsDamageAndGivesNoPartialResult(t *testing.T) {
	f := newFixture(t)
	f.archivedJob("a", 0, time.Hour)
	f.update(func(tx *stored.Tx) error { return tx.Bolt.Bucket(stored.BucketIndex).Put([]byte{byAge, 0}, []byte{1}) })
	if ids, err := f.NewestOfEach(9); ids != nil || !errors.Is(err, dbfile.ErrDamaged) {
		t.Errorf("%v, %v", ids, err)
	}
}

func TestAChangedExpiryIsDamage(t *testing.T) {
	f := newFixture(t)
	k := expiryKey(began.Add(5*time.Hour).Unix(), f.archivedJob("a", 0, 5*time.Hour))
	f.update(func(tx *stored.Tx) error {
		return tx.Bolt.Bucket(stored.BucketIndex).Put(k, indexEntry{expires: began.Unix()}.encode())
	})
	if ids, err := f.ExpiringBetween(began, began.Add(time.Hour)); !errors.Is(err, dbfile.ErrDamaged) {
		t.Errorf("%v, %v", ids, err)
	}
}
