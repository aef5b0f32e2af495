package inventory

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"idlegrid/coordinator/internal/admission"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// A reinstalled PC joins with a new key under its old host name. Two PCs can also share a name, and any PC can claim any name.
// To tell these cases apart without storing when a PC was on, each check-in stores the machine's namesakes: the other enrolled
// machines with its host name. Machines that exist side by side come to list each other. If only one lists the other, the other
// has not checked in since the first appeared.

// maxNamesakes bounds the list. A name that more machines share, such as localhost, identifies none of them.
const maxNamesakes = 32

// namesakesOf returns the value of MachineEntry.namesakes for a machine with a host name.
func (s *Service) namesakesOf(id jobs.AgentID, host string) (namesakes [][]byte) {
	revoked, host := s.store.Revoked(), hostKey(host)
	s.mu.Lock()
	defer s.mu.Unlock()
	for other, entry := range s.entries {
		if other != id && host != "" && hostKey(entry.GetDetails().GetHost()) == host && !entry.GetLeft() && !revoked.Has(other) {
			namesakes = append(namesakes, other[:])
		}
	}
	if len(namesakes) > maxNamesakes {
		return nil
	}
	slices.SortFunc(namesakes, bytes.Compare)
	return namesakes
}

// hostKey is equal for host names that differ only in case.
func hostKey(host string) string { return strings.ToLower(host) }

// noteRename keeps a machine that has been enrolled for a while from succeeding others by taking their host name: they list it
// as if they had checked in. A new PC may still be renamed by its installation.
func (s *Service) noteRename(id jobs.AgentID, namesakes [][]byte) error {
	history, err := admission.ReadHistory(s.store, []jobs.KeyID{id}, s.log)
	if err == nil && history.JoinedRecently(id, time.Now()) {
		return nil
	}
	for _, namesake := range namesakes {
		_, updateErr := s.update(jobs.AgentID(namesake), func(e *gridv1.MachineEntry) {
			if i, listed := slices.BinarySearchFunc(e.GetNamesakes(), id[:], bytes.Compare); !listed {
				e.Namesakes = slices.Insert(e.GetNamesakes(), i, id[:])
			}
		})
		err = errors.Join(err, updateErr)
	}
	return err
}

// updateNamesakes returns the namesakes of a machine that reports a host name. It must run before the new host name is stored.
func (s *Service) updateNamesakes(id jobs.AgentID, host string) ([][]byte, error) {
	namesakes := s.namesakesOf(id, host)
	if entry := s.Entry(id); len(namesakes) == 0 || entry == nil || hostKey(entry.GetDetails().GetHost()) == hostKey(host) {
		return namesakes, nil
	}
	return namesakes, s.noteRename(id, namesakes)
}

// checkInNamesakes asks the agents in the pool that do not list a namesake yet to check in. Otherwise a PC that went to sleep
// before its next check-in would look replaced. Membership is not enough, because gossip lists a dead agent for a while.
func (s *Service) checkInNamesakes(ctx context.Context) {
	machines := s.Machines()
	newcomers := newcomersOf(machines)
	for _, m := range machines {
		if id := jobs.AgentID(m.GetId()); m.GetOn() && len(newcomers[id]) > 0 {
			s.Refresh(ctx, id, m.GetEntry().GetAddress())
		}
	}
}

// newcomersOf returns, for each enrolled machine, the others that have appeared with its host name since its last check-in.
func newcomersOf(machines []*gridv1.EnrolledMachine) map[jobs.AgentID][]jobs.AgentID {
	entries, sharing := map[string]*gridv1.MachineEntry{}, map[string]int{}
	for _, m := range machines {
		if !m.GetLeft() {
			entries[string(m.GetId())] = m.GetEntry()
			sharing[hostKey(m.GetEntry().GetDetails().GetHost())]++
		}
	}
	newcomers := map[jobs.AgentID][]jobs.AgentID{}
	for _, m := range machines {
		entry := entries[string(m.GetId())]
		host := hostKey(entry.GetDetails().GetHost())
		if host == "" || sharing[host]-1 > maxNamesakes {
			continue
		}
		for _, namesake := range entry.GetNamesakes() {
			other := entries[string(namesake)]
			_, listed := slices.BinarySearchFunc(other.GetNamesakes(), m.GetId(), bytes.Compare)
			if !listed && hostKey(other.GetDetails().GetHost()) == host {
				newcomers[jobs.AgentID(namesake)] = append(newcomers[jobs.AgentID(namesake)], jobs.AgentID(m.GetId()))
			}
		}
	}
	return newcomers
}

// setSuccessors sets the successors of the machines that are off: their newcomers, as far as plausible allows. If a PC was
// reinstalled several times, its last installation succeeds all earlier ones.
func setSuccessors(machines []*gridv1.EnrolledMachine, plausible func(old, newcomer jobs.AgentID) bool) {
	newcomers := newcomersOf(machines)
	for _, m := range machines {
		id := jobs.AgentID(m.GetId())
		newcomers[id] = slices.DeleteFunc(newcomers[id], func(newcomer jobs.AgentID) bool { return m.GetOn() || !plausible(id, newcomer) })
	}
	for _, m := range machines {
		for _, newcomer := range newcomers[jobs.AgentID(m.GetId())] {
			if len(newcomers[newcomer]) == 0 {
				m.Successors = append(m.Successors, newcomer[:])
			}
		}
	}
}
