package inventory

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
)

const (
	// maxInstances bounds the instances that are remembered for one key.
	maxInstances = 32
	// forgetInstance is how long an instance is remembered after its last check-in.
	forgetInstance = 2 * peer.CheckInEvery
)

// instances detects cloned state folders. An instance is one run of an agent. If an instance checks in again after a newer one
// with the same key has, both were running at once. A machine that restarts, moves or is renamed never looks like that.
type instances struct {
	mu    sync.Mutex
	byKey map[jobs.AgentID][]instance // in the order of their first check-ins
}

type instance struct {
	number        uint64
	host, address string
	expires       time.Time
	cloned        bool
}

// checkIn records a check-in. For a new instance it returns the address of the previous one, if that may still be running.
func (s *instances) checkIn(id jobs.AgentID, number uint64, host, address string) (previous string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byKey == nil {
		s.byKey = map[jobs.AgentID][]instance{}
	}
	now := time.Now()
	for key, list := range s.byKey {
		s.byKey[key] = slices.DeleteFunc(list, func(o instance) bool {
			replaced := o.address == address && o.host == host && o.number != number
			return replaced || now.After(o.expires)
		})
	}
	list := s.byKey[id]
	if i := slices.IndexFunc(list, func(o instance) bool { return o.number == number }); i >= 0 {
		list[i].expires = now.Add(forgetInstance)
		for newer := i + 1; newer < len(list); newer++ {
			list[i].cloned, list[newer].cloned = true, true
		}
		return ""
	}
	if len(list) > 0 {
		previous = list[len(list)-1].address
	}
	list = append(list, instance{number: number, host: host, address: address, expires: now.Add(forgetInstance)})
	s.byKey[id] = list[max(0, len(list)-maxInstances):]
	return previous
}

// clones names the machines that run with a key, if there are several.
func (s *instances) clones(id jobs.AgentID) (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range s.byKey[id] {
		if o.cloned && time.Now().Before(o.expires) {
			names = append(names, fmt.Sprintf("%s (%s)", o.host, o.address))
		}
	}
	if len(names) < 2 {
		return nil
	}
	slices.Sort(names)
	return names
}
