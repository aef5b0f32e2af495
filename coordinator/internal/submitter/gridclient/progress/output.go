package progress

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// outputSearchWidth is how many agents are asked for a unit at once.
	outputSearchWidth = 32
	// outputSearchPause is the pause after a fruitless search, for each agent that was asked.
	outputSearchPause = 50 * time.Millisecond
)

// OutputReader reads the output of a running unit from the agent that runs it.
type OutputReader struct {
	tracker    *Tracker
	shard      jobs.ShardID
	group      *manifest.Group
	seen       *gridv1.OutputRequest
	agent      *peer.Member // that answered last
	nextSearch time.Time
}

// NewOutputReader returns a reader that starts at the oldest output that the agent has.
func (t *Tracker) NewOutputReader(job records.Job, unit uint64) *OutputReader {
	return &OutputReader{tracker: t, shard: ShardOf(job, unit), group: job.Manifest.Group, seen: &gridv1.OutputRequest{Job: job.ID[:], Unit: unit}}
}

// Next returns the output since the last call. It returns nil if no agent shows any: the unit is waiting or has ended, or
// its agent is unreachable.
func (r *OutputReader) Next(ctx context.Context) *gridv1.OutputReply {
	var agents []peer.Member
	switch {
	case r.agent != nil:
		agents = append(agents, *r.agent)
	case time.Now().Before(r.nextSearch):
		return nil
	default:
		agents = r.lessees(ctx)
		r.nextSearch = time.Now().Add(time.Duration(len(agents)) * outputSearchPause)
	}
	var reply *gridv1.OutputReply
	if r.agent, reply = r.ask(ctx, agents); reply != nil {
		end := func(p *gridv1.OutputPiece) uint64 { return p.GetOffset() + uint64(len(p.GetData())) }
		r.seen.Run, r.seen.StdoutOffset, r.seen.StderrOffset = reply.GetRun(), end(reply.GetStdout()), end(reply.GetStderr())
	}
	return reply
}

func (r *OutputReader) lessees(ctx context.Context) []peer.Member {
	ids := r.tracker.ShardSummary(ctx, r.shard).GetLessees()
	return slices.DeleteFunc(slices.Clone(r.tracker.conn.Members()), func(m peer.Member) bool {
		// A steward outside the job's group could name itself, and invent output.
		return !r.group.Admits(m.ID) || !slices.ContainsFunc(ids, func(id []byte) bool { return bytes.Equal(id, m.ID[:]) })
	})
}

// ask returns the first of the agents that has the unit, and its reply.
func (r *OutputReader) ask(ctx context.Context, agents []peer.Member) (agent *peer.Member, reply *gridv1.OutputReply) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var first sync.Once
	var calls errgroup.Group
	calls.SetLimit(outputSearchWidth)
	for _, m := range agents {
		if ctx.Err() != nil {
			break
		}
		calls.Go(func() error {
			return r.tracker.conn.Call(ctx, m, func(ctx context.Context, conn grpc.ClientConnInterface) error {
				got, err := gridv1.NewOutputClient(conn).Read(ctx, r.seen)
				if err == nil {
					first.Do(func() { agent, reply = &m, got })
					cancel()
				}
				return err
			})
		})
	}
	_ = calls.Wait() // all agents but one are expected to refuse
	return agent, reply
}

// UnitStatus asks the stewards for a unit's status. While none of them answers, the unit counts as open.
func (t *Tracker) UnitStatus(ctx context.Context, job records.Job, unit uint64) (status ledger.Status) {
	shard := ShardOf(job, unit)
	if t.PullShard(ctx, shard) != nil || t.jobs.Store.WithLedger(shard, func(l *ledger.Ledger) { status = l.Unit(unit, time.Now()).Status }) != nil {
		return ledger.Open
	}
	return status
}
