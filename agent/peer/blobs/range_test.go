package blobs_test

import (
	"bytes"
	"io"
	"testing"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/blobs/blobstest"
	"idlegrid/jobs"
)

func TestCopyRange(t *testing.T) {
	pack := []byte("first,second,third")
	second := blobs.Range{Within: jobs.DigestOf(pack), Offset: 6, Content: blobstest.BlobOf([]byte("second"))}
	at := func(offset int64) blobs.Range { r := second; r.Offset = offset; return r }
	for name, c := range map[string]struct {
		r            blobs.Range
		localJob     jobs.JobID // for which the reader has the pack
		remote, fail bool
	}{
		"from a holder":             {r: second, remote: true},
		"from the local copy":       {r: second, localJob: job},
		"not from another job's":    {r: second, localJob: otherJob, remote: true},
		"bytes with another digest": {r: at(5), fail: true},
		"beyond the blob":           {r: at(13), fail: true},
		"before the blob":           {r: at(-1), fail: true},
	} {
		inBubble(t, func(t *testing.T, n *network) {
			holder := n.honest("holder")
			blobstest.Put(t, holder.store, job, pack)
			reader, client := n.client(0)
			if !c.localJob.IsZero() {
				blobstest.Put(t, reader.store, c.localJob, pack)
			}
			var got bytes.Buffer
			copyRange := func(r blobs.Range) (bool, error) {
				return client.CopyRange(t.Context(), job, r, func() []peer.Member { return members(holder) }, func() (io.Writer, error) {
					got.Reset()
					return &got, nil
				})
			}
			remote, err := copyRange(c.r)
			if (err != nil) != c.fail || err == nil && (remote != c.remote || got.String() != "second") {
				t.Errorf("%s: got %q, remote %t, %v", name, got.String(), remote, err)
			}
			if c.localJob.IsZero() && len(reader.store.List()) > 0 {
				t.Errorf("%s: the reader stored %v", name, reader.store.List())
			}
			for range 10 { // A wrong request is not the holder's fault.
				_, _ = copyRange(c.r)
			}
			if _, err := copyRange(second); err != nil {
				t.Errorf("%s: afterwards: %v", name, err)
			}
		})
	}
}
