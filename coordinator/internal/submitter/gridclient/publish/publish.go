// Package publish signs a submitter's or operator's statements about a job, such as a cancel, a seal or new settings, and sends them
// to the peers that need them.
package publish

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/gridclient/catalog"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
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

// Publisher sends signed records to peers.
type Publisher struct {
	conn *connection.Conn
	jobs *catalog.Catalog
}

// New returns a publisher for the jobs in a catalog.
func New(conn *connection.Conn, jobs *catalog.Catalog) *Publisher {
	return &Publisher{conn: conn, jobs: jobs}
}

// Delivery says which peers stored a published record.
type Delivery struct {
	agents      int
	coordinator bool
	refusal     error // of one that does not
}

// Publish gives a cancel or seal to the job's stewards, to more agents if those are few, and to the coordinator if
// it is there. It is an error if fewer agents keep it than make a fact durable, unless the coordinator does, which tells
// those who come.
func (p *Publisher) Publish(ctx context.Context, job records.Job, typ string, payload []byte) (Delivery, error) {
	ctx, cancel := context.WithTimeout(ctx, tellTimeout)
	defer cancel()
	env := record.Sign(typ, payload, p.conn.Identity().Key)
	offer := records.WithChains{Record: records.Record{Envelope: env}, Chains: [][][]byte{p.conn.Identity().Chain}}
	first, others := audience(job, p.conn.Members())
	t := p.push(ctx, first, offer)
	need := peer.Needed(p.conn.Members())
	if t.agents < need && ctx.Err() == nil {
		more := p.push(ctx, others, offer)
		t.agents += more.agents
		if more.refusal != nil {
			t.refusal = more.refusal
		}
	}
	switch {
	case t.agents >= need, t.coordinator:
		return t, nil
	case ctx.Err() != nil && !connection.IsBusy(t.refusal):
		return t, context.Cause(ctx)
	case t.refusal == nil:
		t.refusal = jobs.Errorf(jobs.Unavailable, "no agent is in the pool")
	}
	return t, fmt.Errorf("%d of %s keep it: %w", t.agents, program.Count(need, "agent"), t.refusal)
}

// push offers a record to peers.
func (p *Publisher) push(ctx context.Context, to []peer.Member, offer records.WithChains) (t Delivery) {
	errs := make([]error, len(to))
	await.Each(len(to), parallelTold, func(i int) { errs[i] = p.pushTo(ctx, to[i], offer) })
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

func (p *Publisher) pushTo(ctx context.Context, m peer.Member, offer records.WithChains) error {
	return p.conn.Call(ctx, m, func(ctx context.Context, conn grpc.ClientConnInterface) error {
		return firstRefusal(records.Push(ctx, conn, []records.WithChains{offer}, false))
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
func (p *Publisher) Seal(ctx context.Context, job records.Job) (Delivery, error) {
	return p.Publish(ctx, job, record.TypeSeal, (&record.Seal{Job: job.ID}).Encode())
}

// Cancel stops a manifest's units permanently.
func (p *Publisher) Cancel(ctx context.Context, job records.Job) (Delivery, error) {
	return p.Publish(ctx, job, record.TypeCancel, (&record.Cancel{Job: job.ID}).Encode())
}

// PushRuling signs a ruling and sends it to the first agents that accept it. They pass it on to the others.
func (p *Publisher) PushRuling(ctx context.Context, ruling record.Ruling) error {
	env := record.Sign(record.TypeRuling, ruling.Encode(), p.conn.Identity().Key)
	offer := records.WithChains{Record: records.Record{Envelope: env}, Chains: [][][]byte{p.conn.Identity().Chain}}
	agents := slices.DeleteFunc(slices.Clone(p.conn.Members()), func(m peer.Member) bool { return m.Role != peer.Agent })
	ask := func(ctx context.Context, i int) error { return p.pushTo(ctx, agents[i], offer) }
	answers, err := connection.AskPeers(ctx, len(agents), peer.Copies, ask)
	if answers == 0 && err == nil {
		err = jobs.Errorf(jobs.Unavailable, "no agent is in the pool")
	}
	return err
}

// PushReports gives a shard's stewards reports that the client has pulled earlier. It fails unless a steward accepts them all. A
// refusal is of kind jobs.Denied.
func (p *Publisher) PushReports(ctx context.Context, shard jobs.ShardID, ids []jobs.Digest) error {
	stewards := peer.Stewards(shard, p.conn.Members())
	push := func(ctx context.Context, i int) error {
		return p.conn.Call(ctx, stewards[i], func(ctx context.Context, conn grpc.ClientConnInterface) error {
			return firstRefusal(p.jobs.Store.PushReports(ctx, conn, shard, ids))
		})
	}
	_, err := connection.AskPeers(ctx, len(stewards), len(stewards), push)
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

// StopUnits publishes a Stop record for some units of one manifest, in ascending order. It returns whether the stop has to wait,
// because no agent that may report the units is online.
func (p *Publisher) StopUnits(ctx context.Context, job records.Job, units []uint64) (waits bool, err error) {
	_, err = p.Publish(ctx, job, record.TypeStop, (&record.Stop{Job: job.ID, Units: units}).Encode())
	return len(job.StopReporters(0, p.conn.Members())) == 0, err
}
