package stored

import (
	"cmp"
	"crypto/ed25519"
	"errors"
	"log/slog"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"go.etcd.io/bbolt"

	"idlegrid/agent/peer/records/internal/dbfile"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

var sample = Record{Envelope: record.Sign(record.TypeSeal, []byte("payload"), ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))}

func sampleKey(job byte) Key { return KeyOf(jobs.JobID{job}, KindSeal, 0, sample.Envelope.ID()) }

func fileWith(t *testing.T, fill func(*Tx) error) *dbfile.DB {
	t.Helper()
	db, err := dbfile.Open(dbfile.Options{Path: filepath.Join(t.TempDir(), "test.db"), Buckets: Buckets, NoSync: true, Log: slog.Default()})
	if err == nil {
		t.Cleanup(func() { db.Close() })
		err = db.Update(func(tx *bbolt.Tx) error { return fill(NewTx(db, tx)) })
	}
	if err != nil {
		t.Fatal(err)
	}
	return db
}

func TestKeysKeepTheReleasedLayout(t *testing.T) {
	if got, want := ReportKey(jobs.ShardID{Job: jobs.JobID{7}, Shard: 258}, jobs.Digest{9}), (Key{0: 7, 32: 5, 35: 1, 36: 2, 37: 9}); got != want {
		t.Errorf("got %x, want %x", got, want)
	}
	for i, kind := range []Kind{KindManifest, KindRuling, KindCancel, KindSeal, KindReport, KindLater, KindFetched, KindControl, KindStop} {
		if int(kind) != i+1 {
			t.Errorf("kind %d has become %d", i+1, kind)
		}
	}
}

func TestReadTellsMissingFromDamaged(t *testing.T) {
	k, tally := sampleKey(1), TallyKey(jobs.JobID{1})
	changed, moved := sample, k
	changed.Envelope.Payload = []byte("changed")
	moved[len(k)-1]++
	for name, c := range map[string]struct {
		fill    func(*Tx) error
		key     Key
		want    *Record
		damaged bool
	}{
		"a record":         {func(tx *Tx) error { return tx.Put(k, sample) }, k, &sample, false},
		"a tally":          {func(tx *Tx) error { return tx.Put(tally, sample) }, tally, &sample, false},
		"no record":        {func(tx *Tx) error { return tx.Put(sampleKey(2), sample) }, k, nil, false},
		"no tally":         {func(tx *Tx) error { return tx.Put(k, sample) }, tally, nil, false},
		"a changed record": {func(tx *Tx) error { return tx.Put(k, changed) }, k, nil, true},
		"a changed key":    {func(tx *Tx) error { return tx.Put(moved, sample) }, k, nil, true},
		"a short key":      {func(tx *Tx) error { return tx.Records.Put(k[:5], k[:]) }, k, nil, true},
		"a short tally":    {func(tx *Tx) error { return tx.Tallies.Put(k[:32], k[:5]) }, tally, nil, true},
	} {
		got, err := Read(fileWith(t, c.fill), c.key)
		if !reflect.DeepEqual(got, c.want) || errors.Is(err, dbfile.ErrDamaged) != c.damaged || errors.Is(err, ErrRead) != c.damaged {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
}

func TestUnarchivedJobsAreThoseWithoutATally(t *testing.T) {
	db := fileWith(t, func(tx *Tx) (err error) {
		for _, k := range []Key{ManifestKey(jobs.JobID{1}), sampleKey(1), sampleKey(2), TallyKey(jobs.JobID{2}), sampleKey(3), TallyKey(jobs.JobID{4})} {
			err = cmp.Or(err, tx.Put(k, sample))
		}
		return err
	})
	if got, err := View(db, (*Tx).UnarchivedJobs); err != nil || !slices.Equal(got, []jobs.JobID{{1}, {3}}) {
		t.Errorf("%v, %v", got, err)
	}
}
