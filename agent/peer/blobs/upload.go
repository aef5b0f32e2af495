package blobs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// askEvery is how often the sender of a Put asks the receiver for its progress.
const askEvery = 2 * time.Second

// giveTo gives a blob to one member, which may be this peer itself, and returns its receipt.
func (c *Client) giveTo(ctx context.Context, h header, m peer.Member) (record.Envelope, error) {
	if m.ID == c.self {
		return makeReceipt(c.key, h.claim.Job, h.blob), c.store.Keep(h.claim, h.blob)
	}
	kind := puts
	if h.isForwarded() {
		kind = forwardedPuts
	}
	leave, err := c.enter(ctx, m, kind)
	if err != nil {
		return record.Envelope{}, err
	}
	defer leave()
	report(ctx, running)
	conn, err := c.dialer.Conn(m.Address, m.ID)
	if err != nil {
		return record.Envelope{}, err
	}
	receipt, err := c.upload(ctx, h, Peer{conn, m.ID})
	if jobs.KindOf(err) != jobs.NotFound || c.Introduce == nil || !c.store.Holds(h.claim.Job, h.blob.Digest) {
		return receipt, err
	}
	if introErr := c.Introduce(ctx, conn, h.claim.Job); introErr != nil {
		return receipt, errors.Join(err, introErr)
	}
	return c.upload(ctx, h, Peer{conn, m.ID})
}

// upload sends a blob from the local store, unless the peer has its bytes already.
func (c *Client) upload(ctx context.Context, h header, to Peer) (record.Envelope, error) {
	if h.isForwarded() {
		return c.send(ctx, to, h, nil)
	}
	if receipt, sendData, err := c.offer(ctx, to, h); !sendData {
		return receipt, err
	}
	r, _, err := c.store.Open(h.blob.Digest)
	if err != nil {
		return record.Envelope{}, err
	}
	receipt, err := c.send(ctx, to, h, r)
	if err = errors.Join(err, r.Close()); jobs.KindOf(err) == jobs.Corrupt {
		err = errors.Join(err, c.store.Verify(ctx, h.blob.Digest)) // It deletes a damaged copy, so that others are used.
	}
	return receipt, err
}

// Peer is a connection and the key of its other end.
type Peer struct {
	Conn grpc.ClientConnInterface
	ID   jobs.KeyID
}

// Send uploads a program or an input from r to one peer, and returns the peer's verified receipt. It does not use the local store,
// so a zero Client works.
func (c *Client) Send(ctx context.Context, to Peer, job jobs.JobID, b jobs.Blob, r io.Reader) (record.Envelope, error) {
	return c.send(ctx, to, header{claim: For(job), blob: b}, r)
}

func (c *Client) send(ctx context.Context, to Peer, h header, r io.Reader) (record.Envelope, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	reply, err := c.put(ctx, to, h, r)
	if err != nil {
		return record.Envelope{}, fmt.Errorf("send blob %s: %w", short(h.blob.Digest), err)
	}
	e, err := record.FromProto(reply.GetReceipt())
	if err != nil {
		return record.Envelope{}, fmt.Errorf("receipt for blob %s: %w", short(h.blob.Digest), err)
	}
	return e, CheckReceipt(e, record.Receipt{Holder: to.ID, Blob: h.blob, Job: h.claim.Job})
}

// put runs a Put; with a nil r it sends only the header. The stream ends with ctx.
func (c *Client) put(ctx context.Context, to Peer, h header, r io.Reader) (*gridv1.PutReply, error) {
	p := newCallerPace(ctx, c.Throttle)
	stream, err := awaitStep(p, func() (gridv1.Blobs_PutClient, error) { return gridv1.NewBlobsClient(to.Conn).Put(ctx) })
	if err != nil {
		return nil, err // it may wrap io.EOF, too
	}
	defer follow(p, to.Conn, h)()
	err = awaitSend(p, stream.Send, &gridv1.PutRequest{Header: h.toProto()})
	if err == nil && r != nil {
		err = sendChunks(p, r, h.blob.Size, c.links.to(to.ID).receiverOfPut(stream, h.blob.Size))
	}
	// gRPC's Send says io.EOF when the peer has answered already; the answer is what counts.
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return awaitStep(p, stream.CloseAndRecv)
}

// follow polls the receiver of a Put, and counts the bytes that it has received as progress, until stop is called. A receiver
// cannot claim more than it was sent, so it cannot keep a transfer open forever. A holder that fetches the blob may get some of its
// bytes twice.
func follow(p *pace, conn grpc.ClientConnInterface, h header) (stop func()) {
	ctx, cancel := context.WithCancel(p.ctx)
	ended := make(chan struct{})
	poll := func() {
		defer close(ended)
		for counted := int64(0); ctx.Err() == nil; {
			reply, err := gridv1.NewBlobsClient(conn).Progress(ctx, &gridv1.PutProgressRequest{Digest: h.blob.Digest[:]})
			if err == nil { // The stall rule handles a receiver that does not answer.
				most := p.moved.Load() + chunkSize // A message is on its way.
				if h.isForwarded() {
					most = 2 * h.blob.Size
				}
				received := min(max(reply.GetReceived(), counted), most)
				p.advance(received - counted)
				counted = received
			}
			await.Sleep(ctx, askEvery)
		}
	}
	first := time.AfterFunc(askEvery, poll)
	return func() {
		if cancel(); !first.Stop() {
			<-ended
		}
	}
}

// CheckReceipt returns nil if e is a receipt that says exactly what want says, signed by its holder.
func CheckReceipt(e record.Envelope, want record.Receipt) error {
	if e.Type != record.TypeReceipt {
		return jobs.Errorf(jobs.Invalid, "%q is not a receipt", e.Type)
	}
	got, err := record.DecodeReceipt(e.Payload)
	if err != nil {
		return err
	}
	if *got != want {
		return jobs.Errorf(jobs.Invalid, "receipt of %s for blob %s is about something else", want.Holder.Short(), short(want.Blob.Digest))
	}
	return e.Verify(want.Holder)
}
