package blobs_test

import (
	"testing"

	"idlegrid/agent/peer/blobs/blobstest"
	"idlegrid/agent/peer/durable/durabletest"
)

// TestP12BlobIsSynced: a blob that was put is on disk, and so are its name and that of its claim.
func TestP12BlobIsSynced(t *testing.T) {
	durabletest.Synced(t, func(t *testing.T, dir string) {
		blobstest.Put(t, blobstest.OpenStore(t, dir, 0), blobstest.Job(1), []byte("content"))
	})
}
