package gridclient

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/program"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

const (
	// tellTimeout bounds the telling of the agents about one job.
	tellTimeout = time.Minute
	// leastTold is how many agents are told of a cancel or seal at least; the others hear of it from them.
	leastTold = 3
	// parallelTold bounds the peers that are told at the same time.
	parallelTold = 16
	// mostOthers bounds the agents that are told because others did not listen.
	mostOthers = 32
)

// Delivery says which peers stored a published record.
type Delivery struct {
	agents      int
	coordinator bool
	refusal     error // of one that does not
}

// Publish gives a cancel or seal to the job's stewards, to more agents if those are few, and to the coordinator if
// it is there. It is an error if fewer agents keep it than make a fact durable, unless the coordinator does, which tells
// those who come.
func (g *Client) Publish(ctx context.Context, job records.Job, typ string, payload []byte) (Delivery, error) {
	ctx, cancel := context.WithTimeout(ctx, tellTimeout)
	defer cancel()
	env := record.Sign(typ, payload, g.Identity().Key)
	offer := records.Offer{Record: records.Record{Envelope: env}, Chains: [][][]byte{g.Identity().Chain}}
	first, others := audience(job, g.Members())
	t := g.push(ctx, first, offer)
	need := peer.Needed(g.Members())
	if t.agents < need && ctx.Err() == nil {
		more := g.push(ctx, others, offer)
		t.agents += more.agents
		if more.refusal != nil {
			t.refusal = more.refusal
		}
	}
	switch {
	case t.agents >= need, t.coordinator:
		return t, nil
	case ctx.Err() != nil && !isBusy(t.refusal):
		return t, context.Cause(ctx)
	case t.refusal == nil:
		t.refusal = jobs.Errorf(jobs.Unavailable, "no agent is in the pool")
	}
	return t, fmt.Errorf("%d of %s keep it: %w", t.agents, program.Count(need, "agent"), t.refusal)
}

func isAgent(m peer.Member) bool { return m.Role == peer.Agent }

// push offers a record to peers.
func (g *Client) push(ctx context.Context, to []peer.Member, offer records.Offer) (t Delivery) {
	errs := make([]error, len(to))
	var group errgroup.Group
	group.SetLimit(parallelTold)
	for i, m := range to {
		group.Go(func() error {
			errs[i] = g.pushTo(ctx, m, offer)
			return nil
		})
	}
	_ = group.Wait() // there is no error
	for i, m := range to {
		switch {
		case errs[i] != nil:
			t.refusal = errs[i]
		case m.Role == peer.Coordinator:
			t.coordinator = true
		default:
			t.agents++
		}
	}
	return t
}

func (g *Client) pushTo(ctx context.Context, m peer.Member, offer records.Offer) error {
	return g.Call(ctx, m, func(ctx context.Context, conn grpc.ClientConnInterface) error {
		return firstRefusal(records.Push(ctx, conn, []records.Offer{offer}, false))
	})
}

// firstRefusal turns the result of a push into one error.
func firstRefusal(refused []records.Refusal, err error) error {
	if err == nil && len(refused) > 0 {
		return jobs.Errorf(jobs.Denied, "%s", refused[0].Reason)
	}
	return err
}

// Seal allows the agents to delete a manifest's files and results.
func (g *Client) Seal(ctx context.Context, job records.Job) (Delivery, error) {
	return g.Publish(ctx, job, record.TypeSeal, (&record.Seal{Job: job.ID}).Encode())
}

// Cancel stops a manifest's units permanently.
func (g *Client) Cancel(ctx context.Context, job records.Job) (Delivery, error) {
	return g.Publish(ctx, job, record.TypeCancel, (&record.Cancel{Job: job.ID}).Encode())
}

// PushRuling signs a ruling and sends it to the first agents that accept it. They pass it on to the others.
func (g *Client) PushRuling(ctx context.Context, ruling record.Ruling) error {
	env := record.Sign(record.TypeRuling, ruling.Encode(), g.Identity().Key)
	offer := records.Offer{Record: records.Record{Envelope: env}, Chains: [][][]byte{g.Identity().Chain}}
	agents := slices.DeleteFunc(slices.Clone(g.Members()), func(m peer.Member) bool { return !isAgent(m) })
	ask := func(ctx context.Context, i int) error { return g.pushTo(ctx, agents[i], offer) }
	answers, err := question{enough: peer.Copies, hedge: hedgeAfter, ask: ask}.of(ctx, len(agents))
	if answers == 0 && err == nil {
		err = jobs.Errorf(jobs.Unavailable, "no agent is in the pool")
	}
	return err
}

// PushReports gives a shard's stewards reports that the client has pulled earlier. It fails unless a steward accepts them all. A
// refusal is of kind jobs.Denied.
func (g *Client) PushReports(ctx context.Context, shard jobs.ShardID, ids []jobs.Digest) error {
	stewards := peer.Stewards(shard, g.Members())
	push := func(ctx context.Context, i int) error {
		return g.Call(ctx, stewards[i], func(ctx context.Context, conn grpc.ClientConnInterface) error {
			return firstRefusal(g.Store.PushReports(ctx, conn, shard, ids))
		})
	}
	_, err := question{enough: len(stewards), hedge: hedgeAfter, ask: push}.of(ctx, len(stewards))
	return err
}

// String returns such as "3 agents and the coordinator know".
func (t Delivery) String() string {
	who, verb := []string{}, "know"
	if t.agents > 0 {
		who = append(who, program.Count(t.agents, "agent"))
	}
	if t.coordinator {
		who = append(who, "the coordinator")
	}
	if len(who) == 1 && t.agents < 2 {
		verb = "knows"
	}
	return strings.Join(who, " and ") + " " + verb
}

// audience returns whom to tell first, and whom if too few of those listen.
func audience(job records.Job, members []peer.Member) (first, others []peer.Member) {
	chosen := map[jobs.AgentID]bool{}
	for n := range job.Manifest.Shards() {
		for _, m := range peer.Stewards(jobs.ShardID{Job: job.ID, Shard: n}, members) {
			chosen[m.ID] = true
		}
	}
	agents := len(chosen)
	for _, m := range members {
		switch {
		case m.Role == peer.Coordinator, chosen[m.ID]:
			first = append(first, m)
		case m.Role != peer.Agent:
		case agents < leastTold:
			agents++
			first = append(first, m)
		case len(others) < mostOthers:
			others = append(others, m)
		}
	}
	return first, others
}
