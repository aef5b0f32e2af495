package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/internal/replica"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// leaveCause names why an agent that leaves takes nothing more.
	leaveCause = "leave"
	// leaveLeast and leaveMost bound how long handing over may take.
	leaveLeast = time.Second
	leaveMost  = 24 * time.Hour
	// leaveEvery spaces attempts to hand over what could not be.
	leaveEvery = time.Second
	// leaveCall bounds one call to a steward.
	leaveCall = 30 * time.Second
)

// Leave hands over what others need of this agent and ends it. Where that cannot be done in time, or whoever asked
// goes away, the agent goes on as before.
func (c *control) Leave(req *gridv1.LeaveRequest, stream grpc.ServerStreamingServer[gridv1.LeaveProgress]) error {
	a := c.agent
	if err := a.node.AllowSelf(stream.Context(), gridv1.Control_Leave_FullMethodName); err != nil {
		return err
	}
	select {
	case a.leaving <- struct{}{}:
		defer func() { <-a.leaving }()
	default:
		return jobs.Errorf(jobs.Exists, "the agent is leaving already")
	}
	timeout := min(max(time.Duration(req.GetTimeoutMs())*time.Millisecond, leaveLeast), leaveMost)
	ctx, cancel := context.WithTimeout(stream.Context(), timeout)
	defer cancel()
	a.log.Info("leaving the grid", "timeout", timeout, "force", req.GetForce())
	err := a.handOver(ctx, stream.Send)
	if err != nil && (!req.GetForce() || stream.Context().Err() != nil) {
		a.log.Warn("cannot leave the grid; the agent keeps running", "err", err)
		return errors.Join(err, a.stay(context.WithoutCancel(ctx)))
	}
	if err != nil {
		a.log.Warn("leaving anyway", "err", err)
	}
	err = stream.Send(&gridv1.LeaveProgress{Done: true, KeyRevoked: a.checkOut(stream.Context())})
	a.depart.Do(func() { close(a.departed) })
	return err
}

// stay takes back that this agent leaves.
func (a *Agent) stay(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, workerTimeout)
	defer cancel()
	a.node.Drain(leaveCause, "")
	if a.worker == nil {
		return nil
	}
	return a.worker.SetLeaving(ctx, a.node.Grid().Drained)
}

// handOver gives units back, and reports and blobs to those who keep them when this agent is gone, until nothing
// is left. When ctx ends before, the error says what is left.
func (a *Agent) handOver(ctx context.Context, tell func(*gridv1.LeaveProgress) error) error {
	a.node.DrainPublicly(leaveCause, "leaving the grid")
	if a.worker != nil {
		if err := a.worker.SetLeaving(ctx, true); err != nil {
			return err
		}
	}
	h := &handover{agent: a, blobs: a.node.NewHandover(), offered: map[jobs.ShardID]jobs.Digest{}}
	timer := time.NewTimer(0)
	defer timer.Stop()
	left, err := &gridv1.LeaveProgress{}, error(nil)
	for {
		if !await.Next(ctx, timer.C) {
			return notHandedOver(left, err)
		}
		now, why := h.round(ctx)
		if ctx.Err() == nil || err == nil {
			left, err = now, why // what a round says that was cut short is not why
		}
		if err := tell(now); err != nil {
			return err
		}
		if now.GetBundles() == 0 && now.GetReports() == 0 && now.GetBlobs() == 0 {
			return nil
		}
		timer.Reset(leaveEvery)
	}
}

// notHandedOver says what is left, and why as far as the last attempt knows.
func notHandedOver(left *gridv1.LeaveProgress, why error) error {
	text := fmt.Sprintf("not handed over in time: %d bundles, %d reports, %d blobs", left.GetBundles(), left.GetReports(), left.GetBlobs())
	err := jobs.Errorf(jobs.Unavailable, "%s", text)
	if why != nil {
		err = jobs.Errorf(jobs.Unavailable, "%s: %w", text, why)
	}
	return jobs.WithHint(err, "the agent keeps running; try again with a longer --timeout, or when more agents are on; --force leaves without them")
}

// handover is the progress of an agent that is leaving.
type handover struct {
	agent   *Agent
	blobs   *replica.Handover
	offered map[jobs.ShardID]jobs.Digest // the digest of each shard's reports when enough stewards had them
	err     error                        // the last error of this round
}

// round hands over what can be now, and returns what is left and one reason why.
func (h *handover) round(ctx context.Context) (*gridv1.LeaveProgress, error) {
	left := &gridv1.LeaveProgress{}
	h.err = nil
	h.units(ctx, left)
	members := h.others()
	remaining, err := h.blobs.Round(ctx, members)
	if left.Blobs = uint32(remaining); err != nil {
		h.err = err
	}
	h.reports(ctx, members, left)
	return left, h.err
}

// others is the pool as it will be: this agent keeps nothing.
func (h *handover) others() []peer.Member {
	members := h.agent.node.Members()
	for i := range members {
		if members[i].ID == h.agent.node.ID() {
			members[i].Draining = true
		}
	}
	return members
}

// units counts the bundles that are neither given back nor reported.
func (h *handover) units(ctx context.Context, left *gridv1.LeaveProgress) {
	if h.agent.worker == nil {
		return
	}
	s, err := h.agent.worker.Status(ctx)
	if err != nil {
		h.err = err
		left.Bundles = 1 // not known
		return
	}
	left.Bundles = uint32(s.Held)
	if s.Held == 0 && len(s.Running)+s.Unkept > 0 {
		left.Bundles = 1
	}
}

// reports offers all reports of live jobs to the stewards that will keep them. Those count that do not leave
// themselves when they have them: whoever begins to later hands them over in turn.
func (h *handover) reports(ctx context.Context, members []peer.Member, left *gridv1.LeaveProgress) {
	store, need := h.agent.node.Store, peer.Needed(members)
	digests, takers := map[jobs.ShardID]jobs.Digest{}, map[jobs.ShardID][]peer.Member{}
	told := map[jobs.AgentID]error{} // what stewards said to the manifests and all else that is no report
	for _, shard := range store.OwnShards() {
		scope := records.Scope{Shard: shard, Reports: true}
		digest, err := store.Query().Digest(scope) // It fails only for an archived job, which is not runnable.
		if err != nil || !store.IsRunnable(shard.Job) || h.offered[shard] == digest {
			continue
		}
		digests[shard] = digest
		for _, m := range peer.Stewards(shard, members) {
			if _, ok := told[m.ID]; !ok {
				told[m.ID] = h.offer(ctx, m, records.Scope{})
			}
			err := told[m.ID]
			if err == nil {
				err = h.offer(ctx, m, scope)
			}
			if err == nil {
				takers[shard] = append(takers[shard], m)
				continue
			}
			h.err = err
		}
	}
	stays := map[jobs.AgentID]bool{}
	for shard, digest := range digests {
		kept := 0
		for _, m := range takers[shard] {
			if _, asked := stays[m.ID]; !asked {
				stays[m.ID] = h.stays(ctx, m)
			}
			if stays[m.ID] {
				kept++
			}
		}
		if kept >= need {
			h.offered[shard] = digest
			continue
		}
		ids, err := store.Query().IDs(records.Scope{Shard: shard, Reports: true})
		if err != nil {
			h.err = err
		}
		left.Reports += uint32(len(ids))
	}
}

// stays asks a steward whether it takes things from others. Word of one that just stopped to may not be here yet.
func (h *handover) stays(ctx context.Context, m peer.Member) bool {
	ctx, cancel := context.WithTimeout(ctx, leaveCall)
	defer cancel()
	reply, err := h.agent.node.Ask(ctx, m, gridv1.NewMembersClient, gridv1.MembersClient.List, &gridv1.ListRequest{})
	if err != nil {
		h.err = err
		return false
	}
	ok := slices.ContainsFunc(reply.GetMembers(), func(self *gridv1.Member) bool {
		return bytes.Equal(self.GetId(), m.ID[:]) && !self.GetDraining()
	})
	if !ok {
		h.err = jobs.Errorf(jobs.Unavailable, "steward %s takes nothing any more", m.ID.Short())
	}
	return ok
}

// offer gives a steward the records of a scope that it lacks.
func (h *handover) offer(ctx context.Context, to peer.Member, scope records.Scope) error {
	conn, err := h.agent.node.Dialer.Conn(to.Address, to.ID)
	if err != nil {
		return err
	}
	refused, err := h.agent.node.Store.Sync(ctx, conn, scope, records.Offering)
	if err != nil {
		return fmt.Errorf("steward %s: %w", to.ID.Short(), err)
	}
	for _, r := range refused {
		if err := h.mend(ctx, conn, r); err != nil {
			return fmt.Errorf("steward %s refuses a report: %w", to.ID.Short(), err)
		}
	}
	return nil
}

// mend offers a report once more that a steward refused, with receipts of those who hold its pack now. What is
// refused for good, or has its pack elsewhere, is for its author to see to, who has it as well; this agent's own
// packs are all here.
func (h *handover) mend(ctx context.Context, conn grpc.ClientConnInterface, r records.Refusal) error {
	ctx, cancel := context.WithTimeout(ctx, leaveCall)
	defer cancel()
	o, err := h.agent.node.Store.Get(r.ID)
	if r.Final || jobs.KindOf(err) == jobs.NotFound {
		return nil
	}
	if err != nil || o.Envelope.Type != record.TypeReport {
		return err
	}
	report, err := record.DecodeReport(o.Envelope.Payload)
	if err != nil {
		return err
	}
	receipts, err := h.blobs.Receipts(ctx, report.Job, report.Pack, h.others())
	if err != nil {
		return err
	}
	if receipts == nil && report.Author != h.agent.node.ID() {
		return nil
	}
	o.Receipts = receipts
	refused, err := records.Push(ctx, conn, []records.WithChains{o}, false)
	if err == nil && len(refused) > 0 && !refused[0].Final {
		err = jobs.Errorf(jobs.Unavailable, "%s", refused[0].Reason)
	}
	return err
}
