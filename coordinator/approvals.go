package coordinator

import (
	"fmt"
	"slices"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/admission"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// waitingMachines returns the agents that have asked for a new certificate, and need the operator's approval.
func (c *Coordinator) waitingMachines() ([]admission.WaitingKey, error) {
	waiting, err := c.admit.Waiting()
	return slices.DeleteFunc(waiting, func(k admission.WaitingKey) bool { return k.Role != peer.Agent }), err
}

// isWaiting reports whether a machine waits for approval. Such a machine is outside the pool, but it is not absent.
func isWaiting(m *gridv1.EnrolledMachine, waiting []admission.WaitingKey) bool {
	return slices.ContainsFunc(waiting, func(k admission.WaitingKey) bool { return k.ID == jobs.KeyID(m.GetId()) })
}

// approvalProblems names the machines that wait for approval, each with its command.
func approvalProblems(waiting []admission.WaitingKey, machines []*gridv1.EnrolledMachine) (out []string) {
	for _, k := range waiting[:min(len(waiting), maxMachinesListed)] {
		name := "agent " + k.ID.Short()
		for _, m := range machines {
			if host := m.GetEntry().GetDetails().GetHost(); host != "" && jobs.KeyID(m.GetId()) == k.ID {
				name = fmt.Sprintf("%s (%s)", host, k.ID.Short())
			}
		}
		out = append(out, fmt.Sprintf("%s waits for approval, because it %s; if you know this machine: gridcoordinator approve %s", name, k.Reason, k.ID.Short()))
	}
	if len(waiting) > maxMachinesListed {
		out = append(out, fmt.Sprintf("%d machines in all wait for approval: gridcoordinator keys lists them as lapsed or unregistered", len(waiting)))
	}
	return out
}
