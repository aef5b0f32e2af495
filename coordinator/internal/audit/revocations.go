package audit

import (
	"sync"

	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
)

// revocations is the Follower's state for the list of revoked keys.
type revocations struct {
	mu     sync.Mutex
	logged jobs.Digest          // of the list
	causes map[jobs.KeyID]Event // of the keys that are being revoked
}

// Revoking attributes the revocations in a list to the By and Address of cause. Call done after the attempt, even if that has
// failed: it logs those that have taken effect.
func (f *Follower) Revoking(cause Event, list []identity.Revocation) (done func()) {
	r := &f.revocations
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, revocation := range list {
		r.causes[revocation.Key] = cause
	}
	return func() {
		f.logRevocations()
		r.mu.Lock()
		defer r.mu.Unlock()
		for _, revocation := range list {
			delete(r.causes, revocation.Key)
		}
	}
}

// logRevocations logs the store's revocations that are not logged yet.
func (f *Follower) logRevocations() {
	r := &f.revocations
	r.mu.Lock()
	defer r.mu.Unlock()
	list := f.grid.Store.Revoked()
	if list.Digest() == r.logged {
		return
	}
	var events []Event
	for _, revocation := range list.All() {
		e := r.causes[revocation.Key]
		e.Kind, e.Target, e.Reason, e.Left = Revoke, Party{Key: revocation.Key.String()}, revocation.Reason, revocation.Left
		if !revocation.Filler && !f.audit.has(e) {
			e.Target = f.grid.Describe(revocation.Key)
			events = append(events, e)
		}
	}
	f.audit.Record(events...)
	r.logged = list.Digest()
}
