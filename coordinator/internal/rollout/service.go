// Package rollout distributes a signed release of the agent in stages.
//
// Everything travels in check-ins. A machine reports its state and its needs; the answer has the release, the peers from which to
// fetch a package, and whether it is the machine's turn. The coordinator asks a machine to check in when its answer has changed.
//
// The coordinator cannot verify a release, and machines do not trust it to. It only limits how many machines a faulty release
// reaches, and how often it sends each package itself.
//
// # Stages
//
// Each platform has its own stages, because a good deb proves nothing about the MSI. The first stage is 2 % of its machines, at least one
// and at most five (turnLimit, maxFirstStage). When all of those are healthy, each success allows two turns at a time. The limit is 10 % of
// the machines, so that most stewards and holders stay online.
//
// The rollout halts when a machine fails, or has not reported 30 minutes after its turn to install (reportTimeout).
package rollout

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"go.etcd.io/bbolt"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// Machines are asked to check in maxRefreshes at a time, with a pause after each batch.
	maxRefreshes = 8
	refreshPause = time.Second
	// refreshBackoff is how long a machine that did not answer is left to its periodic check-ins.
	refreshBackoff = 2 * time.Minute
	// recheckEvery notices the turns and downloads that have expired, or whose machines have gone.
	recheckEvery = time.Minute
)

var (
	bucketRollout = []byte("rollout")
	keyCurrent    = []byte("current") // → rollout as JSON
)

// Options are the dependencies of a Service.
type Options struct {
	Self      jobs.AgentID
	Store     Store
	Blobs     blobs.Store
	Members   func() []peer.Member
	Inventory Inventory
	Restores  Restores
	// CheckRevoked returns an error if a key is revoked.
	CheckRevoked func(jobs.KeyID) error
	// Version is that of the coordinator.
	Version string
	Log     *slog.Logger
}

// Store keeps the rollout. *records.Store implements it.
type Store interface {
	UpdateBucket(name []byte, change func(*bbolt.Bucket) error) error
}

// Inventory is the list of machines. *inventory.Service implements it.
type Inventory interface {
	Machines() []*gridv1.EnrolledMachine
	Entry(jobs.AgentID) *gridv1.MachineEntry
	Refresh(ctx context.Context, id jobs.AgentID, address string) bool
}

// Restores detects that the coordinator was restored from a snapshot. See restores.Detector.
type Restores interface {
	Check(ctx context.Context, since time.Time) bool
	Record(ctx context.Context)
	RestoredAt() time.Time
}

// Service answers Upgrades calls, and the part of check-ins that concerns upgrades.
type Service struct {
	gridv1.UnimplementedUpgradesServer
	o       Options
	changed chan struct{} // wakes Run

	mu      sync.Mutex // guards the fields below, and orders writes
	current *rollout   // nil: none
	// cancelled is the rollout that was cancelled last, for inherit. It is not stored.
	cancelled *rollout
	saveErr   error // of the last write
	// uploading are the packages of the release that an operator is starting.
	uploading []jobs.Blob
	// offered are the machines whose last answer had an offer.
	offered map[jobs.AgentID]bool
}

// New loads the rollout, if there is one.
func New(o Options) (*Service, error) {
	s := &Service{o: o, changed: make(chan struct{}, 1), offered: map[jobs.AgentID]bool{}}
	err := o.Store.UpdateBucket(bucketRollout, func(b *bbolt.Bucket) error {
		data := b.Get(keyCurrent)
		if data == nil {
			return nil
		}
		r, err := decodeRollout(data, time.Now())
		if err != nil {
			o.Log.Warn("ignoring a damaged upgrade; start it again with gridctl upgrade start", "err", err)
			return nil
		}
		s.current = r
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("load the upgrade: %w", err)
	}
	s.removeUnusedPackages()
	return s, nil
}

// save stores a rollout, or that there is none.
func (s *Service) save(r *rollout) error {
	s.saveErr = s.o.Store.UpdateBucket(bucketRollout, func(b *bbolt.Bucket) error {
		if r == nil {
			return b.Delete(keyCurrent)
		}
		data, err := json.Marshal(r)
		if err != nil {
			return err
		}
		return b.Put(keyCurrent, data)
	})
	return s.saveErr
}

// removeUnusedPackages only logs a failure, because the next call tries again. The caller holds mu.
func (s *Service) removeUnusedPackages() {
	needed := slices.Clone(s.uploading)
	if s.current != nil {
		needed = append(needed, packages(s.current.release)...)
	}
	job := peer.UpgradeJob()
	err := s.o.Blobs.Drop(func(d jobs.Digest, c blobs.Claim) bool {
		return c.Job == job && !slices.ContainsFunc(needed, func(b jobs.Blob) bool { return b.Digest == d })
	})
	if err != nil {
		s.o.Log.Warn("cannot delete the packages of an earlier upgrade", "err", err)
	}
}

// MayWrite allows an operator to upload a package of the release that is being started.
func (s *Service) MayWrite(caller identity.Caller, c blobs.Claim, b jobs.Blob) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if caller.Role != peer.Operator || c.Kind != blobs.Input {
		return jobs.Errorf(jobs.Denied, "only operators upload the packages of an upgrade")
	}
	if !slices.Contains(s.uploading, b) {
		return jobs.WithHint(jobs.Errorf(jobs.NotFound, "package %s is not in the release that is being started", b), "run gridctl upgrade start again")
	}
	return nil
}

// lock takes mu, and returns the current rollout with an up-to-date obstacle, or nil.
func (s *Service) lock() *rollout {
	restoredAt := s.o.Restores.RestoredAt()
	s.mu.Lock()
	r := s.current
	switch {
	case r == nil:
	case len(s.missing(packages(r.release))) > 0:
		r.obstacle = "the coordinator has lost a package; run gridctl upgrade start again"
	case s.saveErr != nil:
		r.obstacle = "the coordinator cannot store the progress: " + s.saveErr.Error()
	case r.Confirmed.Before(restoredAt):
		r.obstacle = "the coordinator was restored from a backup or snapshot, and may have lost a pause or a cancellation"
	default:
		r.obstacle = ""
	}
	return r
}

func (s *Service) missing(list []jobs.Blob) (digests [][]byte) {
	job := peer.UpgradeJob()
	for _, b := range list {
		if !s.o.Blobs.Holds(job, b.Digest) {
			digests = append(digests, b.Digest[:])
		}
	}
	return digests
}

func (s *Service) poolOf(members []peer.Member) pool {
	p := pool{now: time.Now(), self: s.o.Self, online: map[jobs.AgentID]bool{}}
	for _, m := range members {
		p.online[m.ID] = m.Role == peer.Agent
	}
	return p
}

// CheckIn returns the answer to a machine's report and needs, or nil. The report must be sanitized.
func (s *Service) CheckIn(id jobs.AgentID, report *gridv1.UpgradeReport, needs *gridv1.UpgradeNeeds) *gridv1.UpgradeOffer {
	r := s.lock()
	defer s.mu.Unlock()
	if s.cancelled != nil && report.GetState() != gridv1.UpgradeState_UPGRADE_STATE_INSTALLING {
		delete(s.cancelled.Attempts, id.String())
	}
	if r == nil || !takesPart(report) {
		if delete(s.offered, id); r != nil {
			delete(r.machines, id)
		}
		return nil
	}
	defer s.wake()
	before := maps.Clone(r.Attempts)
	offer := r.checkIn(id, report, needs, s.poolOf(s.o.Members()))
	s.offered[id] = true
	if maps.Equal(before, r.Attempts) {
		return offer
	}
	if err := s.save(r); err != nil {
		s.o.Log.Warn("cannot store the progress of the upgrade", "err", err)
		if offer.GetTurn() == gridv1.UpgradeTurn_UPGRADE_TURN_INSTALL { // A restart would forget the turn, and grant too many.
			r.Attempts, offer.Turn = before, gridv1.UpgradeTurn_UPGRADE_TURN_UNSPECIFIED
		}
	}
	if a := r.Attempts[id.String()]; a.State == gridv1.UpgradeState_UPGRADE_STATE_FAILED {
		s.o.Log.Warn("an upgrade has failed, so the rollout halts", "version", r.release.Version, "agent", id, "reason", report.GetMessage())
	}
	return offer
}

// wake makes Run examine the machines. It does not block.
func (s *Service) wake() {
	await.Wake(s.changed)
}

// Run asks machines to check in when their answer has changed, until ctx ends.
func (s *Service) Run(ctx context.Context) {
	backoffUntil := map[jobs.AgentID]time.Time{}
	for {
		maps.DeleteFunc(backoffUntil, func(_ jobs.AgentID, until time.Time) bool { return time.Now().After(until) })
		outdated, active := s.outdated(backoffUntil)
		answered := make([]bool, len(outdated))
		var calls sync.WaitGroup
		for i, m := range outdated {
			calls.Go(func() { answered[i] = s.o.Inventory.Refresh(ctx, m.ID, m.Address) })
		}
		calls.Wait()
		for i, m := range outdated {
			if !answered[i] {
				backoffUntil[m.ID] = time.Now().Add(refreshBackoff)
			}
			s.wake()
		}
		var recheck <-chan time.Time
		if active {
			recheck = time.After(recheckEvery)
		}
		select {
		case <-ctx.Done():
			return
		case <-s.changed:
		case <-recheck:
		}
		if !await.Sleep(ctx, refreshPause) {
			return
		}
	}
}

// outdated returns some of the machines whose answer has changed, and whether there is a rollout.
func (s *Service) outdated(skip map[jobs.AgentID]time.Time) (outdated []peer.Member, active bool) {
	r := s.lock()
	defer s.mu.Unlock()
	if r == nil && len(s.offered) == 0 {
		return nil, false
	}
	members := slices.Clone(s.o.Members())
	rand.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	p := s.poolOf(members)
	for _, m := range members {
		if _, skipped := skip[m.ID]; skipped || !takesPart(s.o.Inventory.Entry(m.ID).GetDetails().GetUpgrade()) {
			continue
		}
		if r == nil && s.offered[m.ID] || r != nil && r.needsRefresh(m.ID, p) {
			if outdated = append(outdated, m); len(outdated) == maxRefreshes {
				break
			}
		}
	}
	return outdated, r != nil
}
