package rollout

import (
	"encoding/json"
	"fmt"
	"time"

	"idlegrid/agent/program"
	"idlegrid/agent/release"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// rollout is the distribution of one release. It does no I/O. The exported fields are stored as JSON; they hold no time at which a
// machine did anything.
type rollout struct {
	ID        uint64         `json:"id"`
	Signed    release.Signed `json:"release"`
	StartedBy string         `json:"started_by"`
	Started   time.Time      `json:"started"`
	// Confirmed is when an operator last started or resumed the rollout.
	Confirmed time.Time `json:"confirmed"`
	Paused    bool      `json:"paused,omitempty"`
	// Attempts are the installations that have begun, by the hex ID of the machine.
	Attempts map[string]attempt `json:"attempts"`

	release  release.Release
	machines map[jobs.AgentID]*machine // that have checked in since the rollout was started or loaded
	loaded   time.Time
	// obstacle is why the coordinator itself halts the rollout, or empty.
	obstacle string
}

// attempt is one machine's installation.
type attempt struct {
	Platform string              `json:"platform"`
	State    gridv1.UpgradeState `json:"state"` // installing, installed or failed
	// Rollout is the ID under which the machine reports the attempt. See inherit.
	Rollout uint64 `json:"rollout"`
	Message string `json:"message,omitempty"` // of a failure
	// Excused is set if an operator has resumed the rollout in spite of this attempt.
	Excused bool `json:"excused,omitempty"`

	began time.Time // zero: before the rollout was loaded
}

// machine is what the coordinator remembers of a machine's last check-in, and of the answer.
type machine struct {
	platform string
	waiting  bool // for a turn
	stored   []jobs.Digest
	download download

	preparing time.Time // since when it has the turn to prepare; zero: it has not
	open      bool
	turn      gridv1.UpgradeTurn
}

func newRollout(id uint64, signed release.Signed, operator string, now time.Time) (*rollout, error) {
	r := &rollout{ID: id, Signed: signed, StartedBy: operator, Started: now, Confirmed: now}
	return r, r.open(now)
}

func decodeRollout(data []byte, now time.Time) (*rollout, error) {
	r := &rollout{}
	if err := json.Unmarshal(data, r); err != nil {
		return nil, err
	}
	return r, r.open(now)
}

func (r *rollout) open(now time.Time) (err error) {
	if r.Attempts == nil {
		r.Attempts = map[string]attempt{}
	}
	r.machines, r.loaded = map[jobs.AgentID]*machine{}, now
	if _, err = r.Signed.Signers(); err == nil {
		r.release, err = release.Parse(r.Signed.List)
	}
	if err != nil {
		return jobs.Errorf(jobs.Invalid, "%w", err)
	}
	return nil
}

// inherit takes over an earlier rollout's running installations of the same packages. Otherwise starting again would add machines to
// the first stage, and forget those that then fail.
func (r *rollout) inherit(earlier *rollout) {
	if earlier == nil {
		return
	}
	for id, a := range earlier.Attempts {
		installing, _ := earlier.release.Find(a.Platform, earlier.release.Version)
		target, _ := r.release.Find(a.Platform, r.release.Version)
		if a.State == gridv1.UpgradeState_UPGRADE_STATE_INSTALLING && !a.Excused && installing.SHA256 == target.SHA256 {
			r.Attempts[id] = a
		}
	}
}

// packages returns the blobs of a release.
func packages(r release.Release) []jobs.Blob {
	list := make([]jobs.Blob, len(r.Packages))
	for i, p := range r.Packages {
		list[i] = jobs.Blob{Digest: p.Digest(), Size: p.Size}
	}
	return list
}

// checkIn records a machine's report and needs, and returns the answer.
func (r *rollout) checkIn(id jobs.AgentID, report *gridv1.UpgradeReport, needs *gridv1.UpgradeNeeds, p pool) *gridv1.UpgradeOffer {
	m := r.machines[id]
	if m == nil {
		m = &machine{}
		r.machines[id] = m
	}
	offer := &gridv1.UpgradeOffer{Rollout: r.ID, Release: &gridv1.SignedRelease{List: r.Signed.List, Signatures: r.Signed.Signatures}}
	if report.GetRollout() != r.ID {
		*m = machine{platform: report.GetPlatform()}
		if a, attempted := r.Attempts[id.String()]; attempted && a.Rollout == report.GetRollout() {
			r.recordInstallation(id, report, p.now)
		}
		return offer
	}
	m.platform, m.waiting = report.GetPlatform(), report.GetState() == gridv1.UpgradeState_UPGRADE_STATE_WAITING
	offer.Sources = r.updateDownload(id, needs, p)
	if r.recordInstallation(id, report, p.now) {
		m.endTurn()
	} else {
		r.updateTurn(id, needs.GetTurn(), p)
	}
	offer.Open, offer.Turn = m.open, m.turn
	return offer
}

// needsRefresh reports whether a machine would get a different answer if it checked in now.
func (r *rollout) needsRefresh(id jobs.AgentID, p pool) bool {
	m := r.machines[id]
	switch {
	case m == nil:
		return true
	case m.turn != gridv1.UpgradeTurn_UPGRADE_TURN_UNSPECIFIED:
		return !r.isRunning(p.now)
	case m.waiting:
		return !m.open && r.isOpen(id, p)
	}
	return !m.download.wanted.IsZero() && !m.download.isActive(p.now) && len(r.chooseSources(id, p)) > 0
}

func (r *rollout) isRunning(now time.Time) bool { return !r.Paused && r.haltReason(now) == "" }

// haltReason returns why no machine may begin an installation although the rollout is not paused, or "".
func (r *rollout) haltReason(now time.Time) string {
	failed, silent := 0, 0
	for _, a := range r.Attempts {
		switch {
		case a.Excused:
		case a.State == gridv1.UpgradeState_UPGRADE_STATE_FAILED:
			failed++
		case r.isOverdue(a, now):
			silent++
		}
	}
	switch {
	case r.obstacle != "":
		return r.obstacle
	case failed > 0:
		return fmt.Sprintf("the upgrade has failed on %s", program.Count(failed, "machine"))
	case silent > 0:
		return fmt.Sprintf("%s did not report within %d minutes after the installation began", program.Count(silent, "machine"), int(reportTimeout.Minutes()))
	}
	return ""
}

// resume ends a pause, and excuses the attempts that have halted the rollout.
func (r *rollout) resume(now time.Time) {
	r.Paused, r.Confirmed = false, now
	for id, a := range r.Attempts {
		if a.State == gridv1.UpgradeState_UPGRADE_STATE_FAILED || r.isOverdue(a, now) {
			a.Excused = true
			r.Attempts[id] = a
		}
	}
}
