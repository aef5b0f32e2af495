package coordinator

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"go.etcd.io/bbolt"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/peer/rpc"
	"idlegrid/coordinator/internal/backup"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

func snapshotAs(ctx context.Context, c *Coordinator, who identity.Caller) (string, error) {
	reply, err := (&backups{coordinator: c}).Snapshot(rpc.WithCaller(ctx, who), &gridv1.SnapshotRequest{})
	return reply.GetFolder(), err
}

func TestSnapshotIsForTheCoordinatorsOwnKey(t *testing.T) {
	c := open(t)
	for _, role := range []peer.Role{peer.Agent, peer.Submitter, peer.Operator, peer.Coordinator} {
		other := c.node.Identity().Caller()
		other.ID, other.Role = jobs.KeyID{1}, role
		if _, err := snapshotAs(t.Context(), c, other); jobs.KindOf(err) != jobs.Denied {
			t.Errorf("%s: got %v", role, err)
		}
	}
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := snapshotAs(cancelled, c, c.node.Identity().Caller()); !errors.Is(err, context.Canceled) {
		t.Errorf("a cancelled call gave %v", err)
	}
	if left, err := filepath.Glob(filepath.Join(c.o.State, ".backup-*")); err != nil || len(left) > 0 {
		t.Errorf("temporary folders: %v, %v", left, err)
	}
}

func TestBackupWhileTheRecordsGrow(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, bucket := open(t), []byte("test")
	var written atomic.Int64
	write := func() error {
		defer written.Add(1)
		return c.node.Store.UpdateBucket(bucket, func(b *bbolt.Bucket) error {
			return b.Put(strconv.AppendInt(nil, written.Load(), 10), make([]byte, 16<<10))
		})
	}
	must(write())
	var writer sync.WaitGroup
	writer.Go(func() {
		for range 200 {
			if err := write(); err != nil {
				t.Error(err)
			}
		}
	})
	var archive bytes.Buffer
	before := written.Load()
	_, err := backup.Source{Dir: c.dir, Snapshot: func(ctx context.Context) (string, error) {
		return snapshotAs(ctx, c, c.node.Identity().Caller())
	}}.Write(t.Context(), &archive)
	writer.Wait()
	must(err)

	dir, err := os.OpenRoot(t.TempDir())
	must(err)
	_, err = backup.Restore(t.Context(), dir, &archive)
	must(errors.Join(err, dir.Close()))
	network, err := node.Listen("127.0.0.1:0")
	must(err)
	restored, err := New(t.Context(), Options{State: dir.Name(), Network: network, Log: slog.New(slog.DiscardHandler)})
	must(err)
	var keys int64
	err = restored.node.Store.ViewBucket(bucket, func(b *bbolt.Bucket) error {
		keys = int64(b.Stats().KeyN)
		return nil
	})
	must(errors.Join(err, restored.Close()))
	if at := restored.restores.RestoredAt(); keys < before || at.IsZero() {
		t.Errorf("%d of %d earlier keys were restored, and the time of the restore is %s", keys, before, at)
	}
}
