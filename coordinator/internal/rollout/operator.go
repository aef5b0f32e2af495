package rollout

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"time"

	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/rpc"
	"idlegrid/agent/release"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

var errNoRollout = jobs.WithHint(jobs.Errorf(jobs.NotFound, "no upgrade is in progress"), "start one with: gridctl upgrade start FOLDER")

// Start replaces the current rollout, or returns the packages that the operator must upload first.
func (s *Service) Start(ctx context.Context, req *gridv1.StartUpgradeRequest) (*gridv1.StartUpgradeReply, error) {
	who, err := s.allowDecision(ctx, gridv1.Upgrades_Start_FullMethodName)
	if err != nil {
		return nil, err
	}
	signed := release.Signed{List: req.GetRelease().GetList(), Signatures: req.GetRelease().GetSignatures()}
	next, err := newRollout(1+rand.Uint64N(math.MaxUint64), signed, who.Owner, s.decisionTime())
	if err != nil {
		return nil, err
	}
	missing, err := s.replaceWith(next)
	if err != nil || len(missing) > 0 {
		return &gridv1.StartUpgradeReply{Missing: missing}, err
	}
	s.decided(ctx, "started", who)
	return &gridv1.StartUpgradeReply{Status: s.Describe()}, nil
}

func (s *Service) replaceWith(next *rollout) (missing [][]byte, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.removeUnusedPackages()
	s.uploading = packages(next.release)
	if missing = s.missing(s.uploading); len(missing) > 0 {
		return missing, nil
	}
	next.inherit(cmp.Or(s.current, s.cancelled))
	if err := s.save(next); err != nil {
		return nil, fmt.Errorf("store the upgrade: %w", err)
	}
	s.current, s.cancelled, s.uploading = next, nil, nil
	return nil, nil
}

// Status returns the state of the rollout and of all machines.
func (s *Service) Status(ctx context.Context, _ *gridv1.UpgradeRequest) (*gridv1.UpgradeStatus, error) {
	if _, err := rpc.Allow(ctx, gridv1.Upgrades_Status_FullMethodName); err != nil {
		return nil, err
	}
	return s.Describe(), nil
}

// Describe is Status without a caller.
func (s *Service) Describe() *gridv1.UpgradeStatus {
	machines := s.o.Inventory.Machines()
	r := s.lock()
	defer s.mu.Unlock()
	status := describe(r, machines, time.Now())
	status.CoordinatorVersion = s.o.Version
	return status
}

// Pause lets no more machines begin an installation.
func (s *Service) Pause(ctx context.Context, _ *gridv1.UpgradeRequest) (*gridv1.UpgradeStatus, error) {
	return s.decide(ctx, gridv1.Upgrades_Pause_FullMethodName, "paused", func(r *rollout, _ time.Time) *rollout {
		r.Paused = true
		return r
	})
}

// Resume ends a pause and a halt.
func (s *Service) Resume(ctx context.Context, _ *gridv1.UpgradeRequest) (*gridv1.UpgradeStatus, error) {
	return s.decide(ctx, gridv1.Upgrades_Resume_FullMethodName, "resumed", func(r *rollout, now time.Time) *rollout {
		r.resume(now)
		return r
	})
}

// Cancel ends the rollout.
func (s *Service) Cancel(ctx context.Context, _ *gridv1.UpgradeRequest) (*gridv1.UpgradeStatus, error) {
	return s.decide(ctx, gridv1.Upgrades_Cancel_FullMethodName, Cancelled, func(*rollout, time.Time) *rollout { return nil })
}

// decide applies an operator's change to a copy of the rollout, which takes effect once it is stored. A nil result ends the rollout.
func (s *Service) decide(ctx context.Context, method, verb string, change func(*rollout, time.Time) *rollout) (*gridv1.UpgradeStatus, error) {
	who, err := s.allowDecision(ctx, method)
	if err != nil {
		return nil, err
	}
	now, before := s.decisionTime(), s.Describe()
	ended, err := s.apply(func(r *rollout) *rollout { return change(r, now) })
	if err != nil {
		return nil, err
	}
	s.decided(ctx, verb, who)
	if ended {
		before.State, before.Reason = Cancelled, ""
		return before, nil
	}
	return s.Describe(), nil
}

func (s *Service) apply(change func(*rollout) *rollout) (ended bool, err error) {
	r := s.lock()
	defer s.mu.Unlock()
	if r == nil {
		return false, errNoRollout
	}
	next := new(*r)
	next.Attempts = maps.Clone(r.Attempts)
	next = change(next)
	if err := s.save(next); err != nil {
		return false, fmt.Errorf("store the upgrade: %w", err)
	}
	if s.current = next; next == nil {
		s.cancelled = r
	}
	s.removeUnusedPackages()
	return next == nil, nil
}

func (s *Service) allowDecision(ctx context.Context, method string) (identity.Caller, error) {
	who, err := rpc.Allow(ctx, method)
	if err != nil {
		return who, err
	}
	s.o.Restores.Check(ctx, time.Now()) // The agents may know of a restore, and of a revocation that it lost.
	return who, s.o.CheckRevoked(who.ID)
}

// decisionTime is never before the last restore, even if the clock was wrong then.
func (s *Service) decisionTime() time.Time {
	if restoredAt := s.o.Restores.RestoredAt(); time.Now().Before(restoredAt) {
		return restoredAt
	}
	return time.Now()
}

func (s *Service) decided(ctx context.Context, verb string, who identity.Caller) {
	s.wake()
	s.o.Restores.Record(ctx)
	s.o.Log.Info("the upgrade was "+verb, "operator", who.Owner)
}
