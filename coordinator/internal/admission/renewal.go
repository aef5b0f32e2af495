package admission

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// maxRefused bounds the refused keys that are remembered for the operator.
const maxRefused = 1000

const hasLeft = "has left the grid"

// refusedKeys are the keys whose last renewal since the start needed approval, so that the operator sees what to approve.
type refusedKeys struct {
	mu   sync.Mutex
	keys []identity.Caller // the oldest first
}

func (r *refusedKeys) add(who identity.Caller) {
	r.mu.Lock()
	defer r.mu.Unlock()
	// The first certificate counts, so that a key cannot change its role between being listed and being approved.
	if !slices.ContainsFunc(r.keys, func(o identity.Caller) bool { return o.ID == who.ID }) {
		r.keys = append(r.keys[max(0, len(r.keys)+1-maxRefused):], who)
	}
}

func (r *refusedKeys) remove(id jobs.KeyID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.keys = slices.DeleteFunc(r.keys, func(o identity.Caller) bool { return o.ID == id })
}

// Refused returns the keys whose last renewal since the start needed approval.
func (s *Service) Refused() []identity.Caller {
	s.refused.mu.Lock()
	defer s.refused.mu.Unlock()
	return slices.Clone(s.refused.keys)
}

// WaitingKey is a key that has asked for a renewal, and needs the operator's approval.
type WaitingKey struct {
	identity.Caller
	Reason string // continues a sentence that begins with the key
}

// Waiting returns those of the refused keys that still need approval. It omits keys that have left or were revoked.
func (s *Service) Waiting() (waiting []WaitingKey, _ error) {
	for _, who := range s.Refused() {
		entry, err := s.Entry(who.ID)
		if err != nil {
			return waiting, err
		}
		if reason := s.whyApproval(entry, who); reason != "" && !entry.GetLeft() && !s.o.Store.Revoked().Has(who.ID) {
			waiting = append(waiting, WaitingKey{who, reason})
		}
	}
	return waiting, nil
}

// errNeedsApproval has the advice in its message, because the renewing program replaces the hint.
func errNeedsApproval(id jobs.KeyID, why string) error {
	return jobs.Errorf(jobs.Denied, "the key %[1]s %[2]s; to readmit it, the operator runs `gridcoordinator approve %[1]s`", id.Short(), why)
}

// checkRenewal returns why a key may not renew its certificate.
func (s *Service) checkRenewal(who identity.Caller) error {
	entry, err := s.Entry(who.ID)
	if err != nil {
		return err
	}
	if !entry.GetLeft() && !grantMatches(entry, who) {
		return jobs.Errorf(jobs.Denied, "the key %s is registered with another role, class or owner than its certificate has", who.ID.Short())
	}
	if reason := s.whyApproval(entry, who); reason != "" {
		s.refused.add(who)
		return errNeedsApproval(who.ID, reason)
	}
	s.refused.remove(who.ID)
	return nil
}

// whyApproval returns why a key needs approval to renew its certificate, or "". entry is nil if the key is not in the register.
func (s *Service) whyApproval(entry *gridv1.KeyEntry, who identity.Caller) string {
	certified := who.NotAfter.Add(-identity.CertificateLife)
	renewed := certified
	if s.o.Authority.Now().Before(who.NotBefore) { // It was made under a wrong clock, so its date proves no recent renewal.
		renewed = time.Time{}
	}
	switch {
	case entry.GetLeft():
		return hasLeft
	case entry.GetRole() == gridv1.Role_ROLE_UNSPECIFIED && !s.trustsCertificate(who, entry != nil, certified):
		return "is not in the coordinator's register"
	case s.lapsed(entry, renewed):
		return fmt.Sprintf("has not renewed its certificate for more than %d days", s.o.Config.RenewWithin/day)
	}
	return ""
}

// trustsCertificate reports whether a certificate may stand in for a key's missing or incomplete entry. It may if the register
// cannot know the key: it was certified before the register began, or in a period that a restore has erased.
func (s *Service) trustsCertificate(who identity.Caller, hasEntry bool, certified time.Time) bool {
	if s.o.Authority.Now().After(who.IssuerEnds) {
		return false
	}
	return hasEntry || !certified.After(s.origin.Began) || !certified.After(s.o.Restores.RestoredAt())
}

// grantMatches compares a certificate with the parts of an entry that are known.
func grantMatches(e *gridv1.KeyEntry, who identity.Caller) bool {
	return (e.GetRole() == gridv1.Role_ROLE_UNSPECIFIED || e.GetRole() == gridv1.Role(who.Role)) &&
		(e.GetClass() == gridv1.Class_CLASS_UNSPECIFIED || e.GetClass() == gridv1.Class(who.Class)) &&
		(e.GetOwner() == "" || e.GetOwner() == who.Owner)
}

// Lapsed reports whether a key needs approval because it has not renewed in time, as far as the register knows.
func (s *Service) Lapsed(entry *gridv1.KeyEntry) bool { return s.lapsed(entry, time.Time{}) }

// lapsed is Lapsed for a key that shows a certificate, which proves a renewal that a full disk or a restore may have kept out
// of the register. Earlier releases did not record renewals, so an upgrade counts as one.
func (s *Service) lapsed(e *gridv1.KeyEntry, certified time.Time) bool {
	renewals := []time.Time{certified}
	if s.origin.Upgraded {
		renewals = append(renewals, s.origin.Began)
	}
	return s.o.Authority.Now().Sub(lastRenewal(e, renewals...)) > s.o.Config.RenewWithin
}
