package coordinator

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/rpc"
	"idlegrid/coordinator/internal/audit"
	"idlegrid/coordinator/internal/groups"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	day = 24 * time.Hour
	// minAbsence is the shortest absence for which machines can be revoked in bulk. It outlasts most holidays.
	minAbsence = 30 * day
)

// lifecycle retires the machines that have disappeared without leaving the grid.
type lifecycle struct {
	gridv1.UnimplementedLifecycleServer
	coordinator *Coordinator
	groups      *groups.Service
}

// Replace moves a machine's groups to its successor, and then revokes its key. If the revocation fails, the call can be repeated.
func (s *lifecycle) Replace(ctx context.Context, req *gridv1.ReplaceRequest) (*gridv1.ReplaceReply, error) {
	c := s.coordinator
	who, err := rpc.Allow(ctx, gridv1.Lifecycle_Replace_FullMethodName)
	if err != nil {
		return nil, err
	}
	old, oldErr := jobs.KeyIDFromBytes(req.GetOld())
	successor, successorErr := jobs.KeyIDFromBytes(req.GetSuccessor())
	c.restores.Check(ctx, time.Now()) // The agents may know of a restore, and of a revocation that it lost.
	if err := cmp.Or(oldErr, successorErr, c.node.Revocations().Check(who.ID)); err != nil {
		return nil, err
	}
	if err := checkSuccession(c.inventory.Machines(), old, successor); err != nil {
		return nil, err
	}
	defer c.restores.Record(ctx)
	reply := &gridv1.ReplaceReply{}
	if reply.Groups, err = s.groups.Replace(old, successor); err != nil {
		return nil, err
	}
	for _, name := range reply.GetGroups() {
		added, removed := c.callEvent(ctx), c.callEvent(ctx)
		c.describeGroupChange(&added, audit.GroupAdd, &gridv1.GroupChange{Name: name, Machines: [][]byte{successor[:]}})
		c.describeGroupChange(&removed, audit.GroupRemove, &gridv1.GroupChange{Name: name, Machines: [][]byte{old[:]}})
		c.audit.Record(added, removed)
	}
	revocation := &gridv1.RevokeRequest{Reason: "replaced by " + successor.Short(), Left: true}
	if _, err := c.revokeKeys(ctx, []identity.Caller{{ID: old, Role: peer.Agent}}, revocation); err != nil {
		return nil, err
	}
	for _, job := range c.node.Store.RunnableJobs() {
		if m := job.Manifest; m.Group.Admits(old) && why.IsStranded(m, c.node.Revocations()) && !c.gather.Polled(job).Finished() {
			reply.StrandedJobs = append(reply.StrandedJobs, job.ID[:])
		}
	}
	return reply, nil
}

// checkSuccession returns why one machine may not replace another. Only a successor may, so an operator's login cannot revoke
// arbitrary machines.
func checkSuccession(machines []*gridv1.EnrolledMachine, old, successor jobs.AgentID) error {
	find := func(id jobs.AgentID) (*gridv1.EnrolledMachine, error) {
		i := slices.IndexFunc(machines, func(m *gridv1.EnrolledMachine) bool { return bytes.Equal(m.GetId(), id[:]) })
		if i < 0 {
			return nil, jobs.WithHint(jobs.Errorf(jobs.NotFound, "no enrolled machine has the ID %s", id.Short()), "gridctl nodes --all lists the machines")
		}
		return machines[i], nil
	}
	m, oldErr := find(old)
	_, successorErr := find(successor)
	switch {
	case oldErr != nil || successorErr != nil:
		return cmp.Or(oldErr, successorErr)
	case slices.ContainsFunc(m.GetSuccessors(), func(id []byte) bool { return bytes.Equal(id, successor[:]) }):
		return nil
	case m.GetOn():
		return jobs.WithHint(jobs.Errorf(jobs.Invalid, "machine %s is on, so it cannot be replaced", old.Short()),
			"name the old machine first, by its ID; one that has just been switched off counts as on for up to a minute")
	}
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "machine %s is not a successor of %s: a successor has joined with the same host name since the old "+
		"machine was last on, and a PC that waits to be woken has none", successor.Short(), old.Short()),
		"if %[1]s will not return, add %[2]s to its groups with gridctl group add, and run on the coordinator: gridcoordinator revoke --left %[1]s",
		old.Short(), successor.Short())
}

// RevokeAbsent revokes the machines that have certainly been off for a given time.
func (s *lifecycle) RevokeAbsent(ctx context.Context, req *gridv1.RevokeAbsentRequest) (*gridv1.RevokeAbsentReply, error) {
	c := s.coordinator
	if err := c.node.AllowSelf(ctx, gridv1.Lifecycle_RevokeAbsent_FullMethodName); err != nil {
		return nil, err
	}
	if req.GetSeconds() < int64(minAbsence/time.Second) {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "--absent: expected at least %dd, because a PC may sleep through its owner's holiday", minAbsence/day),
			"gridctl replace retires a reinstalled machine at once, and gridcoordinator revoke --left KEY any other")
	}
	if c.node.Status().GetClock().GetOff() {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Unavailable, "this machine's clock differs from the agents', so absences cannot be measured"), "correct the clock")
	}
	c.restores.Check(ctx, time.Now()) // After a restore, the register lacks recent renewals.
	groupsOf, err := s.groups.ByMachine()
	if err != nil {
		return nil, err
	}
	waiting, err := c.waitingMachines()
	if err != nil {
		return nil, err
	}
	reply := &gridv1.RevokeAbsentReply{}
	var keys []identity.Caller
	for _, m := range c.inventory.Machines() {
		if id := jobs.AgentID(m.GetId()); isAbsentFor(m, req.GetSeconds(), time.Now()) && !isWaiting(m, waiting) {
			keys = append(keys, identity.Caller{ID: id, Role: peer.Agent, Owner: m.GetOwner()})
			reply.Machines = append(reply.Machines, &gridv1.AbsentMachine{
				Id: id[:], Host: m.GetEntry().GetDetails().GetHost(), AbsentSince: m.GetAbsentSince(), Groups: groupsOf[id],
			})
		}
	}
	if req.GetDryRun() || len(keys) == 0 {
		return reply, nil
	}
	defer c.restores.Record(ctx)
	reply.Revocation, err = c.revokeKeys(ctx, keys, &gridv1.RevokeRequest{Reason: cmp.Or(req.GetReason(), "absent for too long"), Left: true})
	return reply, err
}

// isAbsentFor counts from the end of the last day on which a machine can have been on.
func isAbsentFor(m *gridv1.EnrolledMachine, seconds int64, now time.Time) bool {
	return m.GetAbsentSince() != 0 && now.Add(-day).Unix()-m.GetAbsentSince() >= seconds
}
