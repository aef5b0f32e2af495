package inventory

import (
	"errors"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/release"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// A drain survives a restore of the coordinator in two ways. An agent that has applied it reports it at each check-in. Until
// then, the stamps that other agents hold name the machine.

// maxNotedDrains bounds the machines that a stamp names. It is the size of the largest pool.
const maxNotedDrains = 1000

func setDrained(e *gridv1.MachineEntry, drained bool, when time.Time) {
	e.Drained, e.DrainChanged, e.DrainConfirmed = new(drained), when.UnixNano(), false
}

// decisionTime returns the time for an operator's decision, which counts as later than the last restore even if the clock is behind.
func (s *Service) decisionTime() time.Time {
	if restored := s.restores.RestoredAt(); restored.After(time.Now()) {
		return restored
	}
	return time.Now()
}

// isTooOld reports whether an agent is known to be older than peer.OldestRelease. Its version counts only if the coordinator's own is
// not old too: a copy of the source in a new repository numbers its builds from 0.0.1.
func isTooOld(d *gridv1.MachineDetails, ownVersion string) bool {
	return isOldVersion(d.GetVersion()) && !isOldVersion(ownVersion) || d != nil && d.GetRevision() < peer.OldestRevision
}

// isOldVersion is false for a build without a number, and for 0.0.0, which comes from a source archive or a shallow clone.
func isOldVersion(version string) bool {
	order, err := release.Compare(version, peer.OldestRelease)
	return err == nil && order < 0 && version != "0.0.0"
}

// reconcileDrain updates an entry with the setting that its agent reports. A drained agent stays so, unless an undrain from after
// the last restore has yet to reach it. An agent cannot undrain itself.
//
// While an agent may be drained because of its version, its setting shows nothing about the operator's, and is ignored. That ends
// with a restore, unless the agent is still too old: an operator may have drained it after an upgrade that is now forgotten.
func reconcileDrain(e *gridv1.MachineEntry, reported, tooOld bool, restoredAt time.Time) {
	forVersion := e.DrainedForVersion != nil && (tooOld || e.GetDrainedForVersion() == restoredAt.Unix())
	forgotten := e.GetDrainConfirmed() || time.Unix(0, e.GetDrainChanged()).Before(restoredAt)
	if !forVersion && (e.Drained == nil || reported && forgotten) {
		e.Drained = new(reported)
	}
	e.DrainedForVersion = nil
	if tooOld || forVersion && reported {
		e.DrainedForVersion = new(restoredAt.Unix())
	}
	e.DrainConfirmed = e.GetDrained() == reported && e.DrainedForVersion == nil
}

// unconfirmedDrains returns the IDs of the machines that are drained and have not reported so, one after the other.
func (s *Service) unconfirmedDrains() (note []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, e := range s.entries {
		if e.GetDrained() && !e.GetDrainConfirmed() && !e.GetLeft() && len(note) < maxNotedDrains*len(id) {
			note = append(note, id[:]...)
		}
	}
	return note
}

// recoverDrains drains the machines that a forgotten stamp names, unless an operator has changed their setting since.
func (s *Service) recoverDrains(note []byte, signed time.Time) error {
	var errs []error
	for key := range slices.Chunk(note, len(jobs.AgentID{})) {
		id, err := jobs.KeyIDFromBytes(key)
		if err == nil {
			_, err = s.update(id, func(e *gridv1.MachineEntry) {
				if e.GetDrainChanged() < signed.UnixNano() {
					setDrained(e, true, signed)
				}
			})
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
