package blobs

import (
	"context"
	"errors"
	"slices"
	"sync"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

// Parts is a checkpoint to be given to peers. All its blobs are in the local store, claimed as OwnCheckpoint says.
type Parts struct {
	Unit     jobs.UnitID
	Blobs    []jobs.Blob       // at least one
	Keep     []jobs.Digest     // of the unit's earlier checkpoints by this peer; others go, here and at the holders
	Receipts []record.Envelope // for earlier ones: what a holder has already it is not given again
}

// OwnCheckpoint is the claim of a part of a checkpoint by this peer, made here or fetched to go on from.
func (c *Client) OwnCheckpoint(u jobs.UnitID) Claim {
	return Claim{Job: u.Job, Kind: Checkpoint, Author: c.self, Unit: u.Unit}
}

// PlaceCheckpoint is Place for all parts of a checkpoint. This peer is a holder only if there is no other. One holder is enough, but
// substitutes are asked until there are two. It returns each complete holder's receipts, one for each part.
//
// No transfer continues after the call, because a late one would delete the holder's newer checkpoint, or undo a Release. Slow
// transfers are not hedged: the units of a PC save at the same time, and further copies would slow all of them.
func (c *Client) PlaceCheckpoint(ctx context.Context, p Parts, members []peer.Member) ([]record.Envelope, error) {
	others := slices.DeleteFunc(slices.Clone(members), func(m peer.Member) bool { return m.ID == c.self })
	ranked := peer.CheckpointHolders(p.Unit, others, 2*peer.CheckpointCopies)
	if len(ranked) == 0 {
		ranked = peer.CheckpointHolders(p.Unit, members, 1)
	}
	for _, b := range p.Blobs {
		p.Keep = append(slices.Clip(p.Keep), b.Digest)
	}
	data := payload{
		name: "the checkpoint of " + p.Unit.String(), busyTimeout: minGrace,
		give: func(ctx context.Context, m peer.Member) ([]record.Envelope, error) { return c.giveParts(ctx, p, m) },
	}
	g := goal{ranked: ranked, copies: peer.CheckpointCopies, need: 1, spare: peer.CheckpointCopies - 1, grace: usualGrace}
	receipts, err := c.place(ctx, g, data)
	return receipts, errors.Join(err, supersede(c.store, c.OwnCheckpoint(p.Unit), p.Keep))
}

// giveParts gives one member what it lacks of a checkpoint.
func (c *Client) giveParts(ctx context.Context, p Parts, to peer.Member) ([]record.Envelope, error) {
	receipts, err := c.earlier(ctx, p, to)
	if err != nil {
		return nil, err
	}
	for i, b := range p.Blobs {
		if len(receipts[i].Signatures) > 0 {
			continue
		}
		if receipts[i], err = c.giveTo(ctx, header{claim: c.OwnCheckpoint(p.Unit), blob: b, keep: p.Keep}, to); err != nil {
			return nil, err
		}
	}
	return receipts, nil
}

// earlier returns for each part the receipt that the member gave for it earlier, if it has it still.
func (c *Client) earlier(ctx context.Context, p Parts, to peer.Member) ([]record.Envelope, error) {
	out := make([]record.Envelope, len(p.Blobs))
	known := false
	for i, b := range p.Blobs {
		want := record.Receipt{Holder: to.ID, Blob: b, Job: p.Unit.Job}
		for _, e := range p.Receipts {
			if len(out[i].Signatures) == 0 && CheckReceipt(e, want) == nil {
				out[i], known = e, true
			}
		}
	}
	if !known || to.ID == c.self {
		return out, nil
	}
	have, err := c.Have(ctx, p.Unit.Job, p.Blobs, to)
	for i := range have {
		if !have[i] {
			out[i] = record.Envelope{}
		}
	}
	return out, err
}

// Have asks a member which of the blobs it keeps for the job.
func (c *Client) Have(ctx context.Context, job jobs.JobID, list []jobs.Blob, at peer.Member) ([]bool, error) {
	conn, err := c.dialer.Conn(at.Address, at.ID)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, maxStall)
	defer cancel()
	req := &gridv1.HaveRequest{Job: job[:]}
	for _, b := range list {
		req.Digests = append(req.Digests, b.Digest[:])
	}
	reply, err := gridv1.NewBlobsClient(conn).Have(ctx, req)
	if err != nil {
		return nil, err
	}
	if len(reply.GetHave()) != len(list) {
		return nil, jobs.Errorf(jobs.Invalid, "%s answered for %d blobs instead of %d", at.ID.Short(), len(reply.GetHave()), len(list))
	}
	return reply.GetHave(), nil
}

// Release drops this peer's checkpoints of units of one job, here and at the members, at most MaxRelease of them. Who
// does not hear of it drops them with the job, or when no newer one came for long. Here that is done at once: a unit may
// begin anew on this peer, and have others, while a member that sleeps is waited for.
func (c *Client) Release(ctx context.Context, job jobs.JobID, units []uint64, at []peer.Member) error {
	here := release(c.store, job, c.self, units)
	errs := make([]error, len(at))
	var work sync.WaitGroup
	for i, m := range at {
		if m.ID != c.self {
			work.Go(func() { errs[i] = c.releaseAt(ctx, &gridv1.ReleaseRequest{Job: job[:], Units: units}, m) })
		}
	}
	work.Wait()
	return errors.Join(append(errs, here)...)
}

func (c *Client) releaseAt(ctx context.Context, req *gridv1.ReleaseRequest, m peer.Member) error {
	ctx, cancel := context.WithTimeout(ctx, maxStall)
	defer cancel()
	conn, err := c.dialer.Conn(m.Address, m.ID)
	if err == nil {
		_, err = gridv1.NewBlobsClient(conn).Release(ctx, req)
	}
	return err
}
