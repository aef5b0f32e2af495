package inventory

import (
	"context"

	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	gridv1 "idlegrid/proto/grid/v1"
)

// maxUnansweredWakes caps the count, so that a machine that never answers stops causing disk writes.
const maxUnansweredWakes = 100

// ReportWake records whether a machine woke after the calling agent had sent it Wake-on-LAN packets.
func (s *Service) ReportWake(ctx context.Context, req *gridv1.ReportWakeRequest) (*gridv1.ReportWakeReply, error) {
	who, err := rpc.Allow(ctx, gridv1.Inventory_ReportWake_FullMethodName)
	if err != nil {
		return nil, err
	}
	if !s.wakeLimit.allow(who.ID) {
		return nil, jobs.Errorf(jobs.Exhausted, "agent %s reports wakes too often; try again in a few seconds", who.ID.Short())
	}
	id, err := jobs.KeyIDFromBytes(req.GetAgent())
	if err != nil {
		return nil, err
	}
	if err := s.RecordWake(id, req.GetAnswered()); err != nil {
		return nil, err
	}
	return &gridv1.ReportWakeReply{}, nil
}

// RecordWake counts a failed attempt to wake a machine, or resets the count if the machine answered. It returns a NotFound error
// if the machine is not enrolled. Errors do not name the machine, because a log of them would show when it slept.
func (s *Service) RecordWake(id jobs.AgentID, answered bool) error {
	if entry := s.Entry(id); entry == nil || entry.GetLeft() || s.node.Revocations().Has(id) {
		return jobs.Errorf(jobs.NotFound, "cannot record the wake: the machine is not enrolled")
	}
	_, err := s.update(id, func(e *gridv1.MachineEntry) {
		if answered {
			e.UnansweredWakes = 0
		} else if e.GetUnansweredWakes() < maxUnansweredWakes {
			e.UnansweredWakes++
		}
	})
	return err
}

// sanitizeWakeLimits bounds an agent's list. It keeps unknown values, which a newer agent may send.
func sanitizeWakeLimits(limits []string) []string {
	const maxLimits = 8
	return lists.Map(limits[:min(len(limits), maxLimits)], printable)
}
