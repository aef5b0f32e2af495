package inventory

import (
	"slices"
	"time"

	"idlegrid/agent/peer/identity"
	"idlegrid/coordinator/internal/admission"
	"idlegrid/jobs"
	"idlegrid/jobs/when"
	gridv1 "idlegrid/proto/grid/v1"
)

// markGone sets the successors and absent_since of the machines that are off. It uses the register of keys, because the inventory
// stores no times of check-ins.
func (s *Service) markGone(machines []*gridv1.EnrolledMachine) {
	isOff := func(m *gridv1.EnrolledMachine) bool { return !m.GetOn() && !m.GetLeft() }
	if !slices.ContainsFunc(machines, isOff) {
		return
	}
	var ids []jobs.AgentID
	for _, m := range machines {
		if !m.GetLeft() {
			ids = append(ids, jobs.AgentID(m.GetId()))
		}
	}
	history, err := admission.ReadHistory(s.store, ids, s.log)
	if err != nil {
		s.log.Warn("cannot read the register of keys, so no machine counts as replaced or absent", "err", err)
		return
	}
	setSuccessors(machines, func(old, newcomer jobs.AgentID) bool {
		return !s.node.Notices.AnnouncedSleep(old) && !history.RenewedSinceJoin(old, newcomer)
	})
	now := time.Now()
	for _, m := range machines {
		id := jobs.AgentID(m.GetId())
		// A full disk or an older coordinator may have kept the renewal of a recent member out of the register.
		if renewed, known := history.LastRenewal(id); known && isOff(m) && !s.store.SeenLately(id, now) {
			m.AbsentSince = absentSince(renewed, s.restores.RestoredAt(), now)
		}
	}
}

// absentSince returns the value of EnrolledMachine.absent_since for a machine that is off. A machine that is on renews its
// certificate after half of its lifetime. A restored coordinator has forgotten the renewals before restoredAt.
func absentSince(renewed, restoredAt, now time.Time) int64 {
	renewed = when.Later(restoredAt, renewed)
	if now.Sub(renewed) <= identity.CertificateLife {
		return 0
	}
	return renewed.Add(identity.CertificateLife / 2).Truncate(24 * time.Hour).Unix()
}
