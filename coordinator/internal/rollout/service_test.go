package rollout

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/blobs/blobstest"
	"idlegrid/agent/release/releasetest"
	gridv1 "idlegrid/proto/grid/v1"
)

// coordinator has no machines, and a disk that can be full.
type coordinator struct {
	Inventory
	db   *bbolt.DB
	full error
}

func (c *coordinator) UpdateBucket(name []byte, change func(*bbolt.Bucket) error) error {
	return c.db.Update(func(tx *bbolt.Tx) error {
		b, err := tx.CreateBucketIfNotExists(name)
		if err != nil {
			return err
		}
		return errors.Join(change(b), c.full)
	})
}

func (*coordinator) Machines() []*gridv1.EnrolledMachine   { return nil }
func (*coordinator) Check(context.Context, time.Time) bool { return true }
func (*coordinator) Record(context.Context)                {}
func (*coordinator) RestoredAt() time.Time                 { return time.Time{} }

func TestCoordinatorHaltsOnItsOwnFaults(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	db, err := bbolt.Open(filepath.Join(t.TempDir(), "db"), 0o600, nil)
	must(err)
	defer db.Close()
	c, store, r := &coordinator{db: db}, blobstest.NewStore(t, 0), releasetest.New(10, "1.0.1")
	s, err := New(Options{Store: c, Blobs: store, Members: func() []peer.Member { return nil }, Inventory: c, Restores: c, Log: slog.New(slog.DiscardHandler)})
	must(err)
	blob := packages(r.Release)[0]
	must(store.Put(blobs.For(peer.UpgradeJob()), blob, bytes.NewReader(r.Content[r.Packages[0]])))
	next, err := newRollout(7, r.Sign(t, releasetest.NewKey(t)), "it", time.Now())
	must(err)
	_, err = s.replaceWith(next)
	must(err)
	expect := func(turn gridv1.UpgradeTurn, reason string) {
		t.Helper()
		report := &gridv1.UpgradeReport{Platform: "deb", Keys: []string{"K"}, Rollout: 7, State: isWaiting}
		got, status := s.CheckIn(idOf(1), report, &gridv1.UpgradeNeeds{Turn: install}).GetTurn(), s.Describe()
		if got != turn || !strings.Contains(status.GetReason(), reason) || (status.GetState() == Halted) != (reason != "") {
			t.Fatalf("the turn is %s, and the status %v", got, status)
		}
	}

	c.full = errors.New("disk full")
	expect(noTurn, "cannot store the progress: disk full")
	c.full = nil
	_, err = s.apply(func(r *rollout) *rollout { return r })
	must(err)
	expect(install, "")
	must(store.Delete(blob.Digest))
	expect(noTurn, "has lost a package")
}
