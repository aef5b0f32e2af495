package blobs_test

import (
	"bytes"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/blobs/blobstest"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// download is a peer that has received the beginning of a large blob.
type download struct {
	*node
	blob   jobs.Blob
	data   []byte
	source *io.PipeWriter
}

func startDownload(t *testing.T, n *network, kind blobs.Kind, received int) download {
	dir, err := blobs.OpenDir(t.TempDir(), 0)
	if err != nil {
		t.Fatal(err)
	}
	d := download{node: n.node("relay"), data: bytes.Repeat([]byte("relayed "), blobs.LargeBlob/8)}
	d.blob = blobstest.BlobOf(d.data)
	n.serve("relay", blobs.NewService(blobs.ServiceOptions{Store: dir, Policy: &d.rules, Key: d.key, Allow: d.rules.check}))
	r, w := io.Pipe()
	d.source = w
	done := make(chan error)
	go func() { done <- dir.Put(blobs.Claim{Job: job, Kind: kind}, d.blob, r) }()
	t.Cleanup(func() {
		w.Close()
		<-done
		dir.Close()
	})
	if _, err := w.Write(d.data[:received]); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return d
}

func TestRelay(t *testing.T) {
	const half = blobs.LargeBlob / 2
	for name, test := range map[string]struct {
		finish   func(download)
		complete bool
	}{
		"the download completes": {func(d download) { d.source.Write(d.data[half:]); d.source.Close() }, true},
		"its source fails":       {func(d download) { d.source.CloseWithError(errors.New("gone")) }, false},
		"its source is corrupt":  {func(d download) { d.source.Write(make([]byte, half)); synctest.Wait(); d.source.Close() }, false},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				d := startDownload(t, n, blobs.Cached, half)
				stream, err := n.raw(d.node).Get(t.Context(), &gridv1.GetRequest{Job: job[:], Digest: d.blob.Digest[:]})
				var got []byte
				var relayed atomic.Int64
				time.AfterFunc(time.Second, func() {
					if n := relayed.Load(); n < half-blobs.ChunkSize { // The last message waits until it is full.
						t.Errorf("only %d bytes were relayed during the download", n)
					}
					test.finish(d)
				})
				for err == nil {
					var reply *gridv1.GetReply
					reply, err = stream.Recv()
					got = append(got, reply.GetData()...)
					relayed.Store(int64(len(got)))
				}
				if test.complete && (!errors.Is(err, io.EOF) || !bytes.Equal(got, d.data)) {
					t.Errorf("got %d bytes and %v", len(got), err)
				}
				if !test.complete && (jobs.KindOf(err) != jobs.Unavailable || len(got) >= len(d.data)) {
					t.Errorf("got %d bytes and %v, expected a part of the blob and an error of kind Unavailable", len(got), err)
				}
			})
		})
	}
}

// Two downloads that resumed at each other would wait forever.
func TestRelayResumesOnlyReadersThatAreBehind(t *testing.T) {
	inBubble(t, func(t *testing.T, n *network) {
		const half = blobs.LargeBlob / 2
		d := startDownload(t, n, blobs.Input, half)
		resumeAt := func(offset int64) (*gridv1.GetReply, error) {
			stream, err := n.raw(d.node).Get(t.Context(), &gridv1.GetRequest{Job: job[:], Digest: d.blob.Digest[:], Resume: offset})
			if err != nil {
				return nil, err
			}
			return stream.Recv()
		}
		_, err := resumeAt(half)
		expectKind(t, err, jobs.NotFound)
		if reply, err := resumeAt(3); err != nil || !reply.GetResumed() || !bytes.HasPrefix(d.data[3:], reply.GetData()) {
			t.Errorf("a reader that is behind got other bytes: %v", err)
		}
	})
}

func TestWhatIsNotRelayed(t *testing.T) {
	for name, test := range map[string]struct {
		kind     blobs.Kind
		received int
		job      jobs.JobID
	}{
		"a pack":                {blobs.Pack, blobs.ChunkSize, job},
		"to another job":        {blobs.Cached, blobs.ChunkSize, otherJob},
		"before the first byte": {blobs.Cached, 0, job},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *network) {
				d := startDownload(t, n, test.kind, test.received)
				_, c := n.client(0)
				expectKind(t, c.Fetch(t.Context(), blobs.For(test.job), d.blob, members(d.node)), jobs.NotFound)
			})
		})
	}
}
