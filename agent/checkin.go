package agent

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"idlegrid/agent/internal/harvest/policy"
	"idlegrid/agent/internal/power"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/rpc"
	"idlegrid/agent/program"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/backoff"
	"idlegrid/jobs/tools"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// checkInRetry is the longest wait after a first failed check-in. It doubles with each further failure.
	checkInRetry = 10 * time.Second
	// checkInSpread, per member, spreads the check-ins that one event triggers on all agents.
	checkInSpread = 20 * time.Millisecond
	// policyPollEvery is how often a PC checks for a change of the policy keys that it reports.
	policyPollEvery = 5 * time.Second
	// checkOutTimeout leaves the coordinator time to notify the pool of the revocation.
	checkOutTimeout = 6 * time.Second
)

// Details describes this machine for the coordinator's inventory, without the state of its sandbox.
func Details() (*gridv1.MachineDetails, error) {
	host, err := os.Hostname()
	if err != nil {
		return nil, err
	}
	return &gridv1.MachineDetails{
		Host: strings.ToValidUTF8(host, "?"), Platform: runtime.GOOS + "/" + runtime.GOARCH,
		Version: program.VersionOf("gridagent").Version, Revision: peer.Revision,
	}, nil
}

func (a *Agent) version() string { return cmp.Or(a.o.Version, program.VersionOf("gridagent").Version) }

// sandboxState returns the state of the sandbox and, if it is ready, the platform of native jobs.
func (a *Agent) sandboxState() (state, platform string) {
	switch allowed, err := a.NativeState(); {
	case !allowed:
		return "off", ""
	case err != nil:
		return "unavailable", ""
	}
	return "ready", jobs.Platform()
}

// programs divides the table of common tools into the programs that units find and those that they do not. The coordinator needs
// both, because the table differs between releases.
func (a *Agent) programs() (found, missing []string) {
	if a.o.InstalledPrograms == nil {
		return nil, nil
	}
	found = a.o.InstalledPrograms()
	return found, slices.DeleteFunc(tools.Programs(), func(name string) bool { return slices.Contains(found, name) })
}

// allowsWake reports whether the policy key wake is on and has effect for a class. The store may be nil.
func allowsWake(class peer.Class, store *policy.Store) bool {
	if class != peer.Office || store == nil {
		return false
	}
	p, _ := store.Policy() // The last valid policy applies; status shows the error.
	return p != nil && p.Wake
}

// wakeChecker is an optional part of Power.
type wakeChecker interface {
	CheckWake(context.Context, netip.Addr) power.WakeChecks
}

var _ wakeChecker = power.System{}

// wakeLimits returns the known reasons why the PC with an address may not wake. See MachineDetails.wake_limits.
func wakeLimits(ctx context.Context, owner Owner, address string) ([]string, error) {
	checker, ok := owner.Power.(wakeChecker)
	if !ok || owner.Signals == nil {
		return nil, nil
	}
	now := time.Now()
	if supply := owner.Signals.Observe(now).Power; supply.Known(now) && !supply.None {
		return []string{"battery"}, nil
	}
	parsed, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	return checker.CheckWake(ctx, parsed.Addr()).Limits(), nil
}

// policySetting returns a key of the policy, or nothing if there is no policy.
func (a *Agent) policySetting(key string) (setting policy.Setting) {
	if a.o.Owner.Policy == nil {
		return setting
	}
	if p, _ := a.o.Owner.Policy.Policy(); p != nil { // The last valid policy applies; status shows the error.
		setting, _ = p.Setting(key)
	}
	return setting
}

// changedByAdministrator excludes the owner's changes, because a prompt check-in would reveal that the owner is present.
func changedByAdministrator(before, after policy.Setting) bool {
	return before.Value != after.Value && before.Layer != policy.Owner && after.Layer != policy.Owner
}

// managed lets the coordinator request a check-in.
type managed struct {
	gridv1.UnimplementedManagedServer
	agent *Agent
}

// Refresh checks in now.
func (s *managed) Refresh(ctx context.Context, _ *gridv1.RefreshRequest) (*gridv1.RefreshReply, error) {
	if _, err := rpc.Allow(ctx, gridv1.Managed_Refresh_FullMethodName); err != nil {
		return nil, err
	}
	return &gridv1.RefreshReply{}, s.agent.checkIn(ctx, false)
}

// Witness stores the coordinator's stamp.
func (s *managed) Witness(ctx context.Context, req *gridv1.WitnessRequest) (*gridv1.WitnessReply, error) {
	if _, err := rpc.Allow(ctx, gridv1.Managed_Witness_FullMethodName); err != nil {
		return nil, err
	}
	return s.agent.node.Witness(req), nil
}

// keepCheckingIn checks in when the coordinator appears, after a revocation, after an administrator changes the policy key
// native or wake, after an urgent change of its problems, and periodically. The owner's activity has no influence on
// these times.
func (a *Agent) keepCheckingIn(ctx context.Context) {
	if a.node.Grid().Drained {
		if err := a.applyDrain(ctx); err != nil && ctx.Err() == nil {
			a.log.Warn("cannot drain the worker", "err", err)
		}
	}
	var due <-chan time.Time // nil while the coordinator is absent
	retry, revoked := checkInRetry, 0
	var poll <-chan time.Time
	reported := map[string]policy.Setting{"native": a.policySetting("native"), "wake": a.policySetting("wake")}
	if a.owned && a.o.Owner.Policy != nil {
		poll = time.Tick(policyPollEvery)
	}
	for {
		_, present := a.node.Coordinator()
		if count := len(a.node.Revocations().All()); !present {
			due = nil
		} else if due == nil || count > revoked {
			due, revoked = time.After(rand.N(checkInSpread*time.Duration(1+len(a.node.Members())))), count
		}
		select {
		case <-ctx.Done():
			return
		case <-a.poolChanged:
		case <-a.problemsChanged:
			due = nil
		case <-poll:
			for key, before := range reported {
				if reported[key] = a.policySetting(key); changedByAdministrator(before, reported[key]) {
					due = nil
				}
			}
		case <-due:
			err := a.checkIn(ctx, false)
			if err != nil && ctx.Err() == nil {
				a.log.Info("check-in with the coordinator failed", "err", err)
			}
			wait := peer.CheckInEvery
			if err != nil || a.node.PacketKeyOutdated() {
				wait, retry = retry, backoff.Doubling{First: checkInRetry, Max: peer.CheckInEvery}.Next(retry)
			} else {
				retry = checkInRetry
			}
			due = time.After(wait - rand.N(wait/4))
		}
	}
}

func (a *Agent) checkIn(ctx context.Context, left bool) error {
	select {
	case a.checkingIn <- struct{}{}:
		defer func() { <-a.checkingIn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	details, err := Details()
	if err != nil {
		return err
	}
	details.Sandbox, details.NativePlatform = a.sandboxState()
	if strings.HasPrefix(details.NativePlatform, "linux-") {
		details.ProgramsFound, details.ProgramsMissing = a.programs()
	}
	details.Wake = allowsWake(a.Identity().Caller().Class, a.o.Owner.Policy)
	if details.Wake && !left {
		if details.WakeLimits, err = wakeLimits(ctx, a.o.Owner, a.Address()); err != nil {
			return err
		}
	}
	details.StoreOnly = a.StoreOnly()
	checks := a.SandboxChecks()
	details.PackagesTested = len(checks) > 0 && checks.PackagesError() == nil
	if problems := a.problems.Load(); problems != nil {
		details.Problems = *problems
	}
	report, needs, receiveOffer := a.upgradeReport()
	details.Version, details.Upgrade = a.version(), report
	drained := a.node.Grid().Drained
	reply, err := a.node.SendCheckIn(ctx, &gridv1.CheckInRequest{Details: details, Left: left, Upgrade: needs})
	if reply != nil {
		receiveOffer(reply.GetUpgrade())
	}
	if a.node.Grid().Drained != drained {
		a.drainPending = true
	}
	if !a.drainPending {
		return err
	}
	drainErr := a.applyDrain(ctx)
	a.drainPending = drainErr != nil
	return errors.Join(err, drainErr)
}

// disturbances returns the counts for a check-in, and a function that marks them as received.
func (a *Agent) disturbances() (counts []*gridv1.DisturbanceCount, acknowledge func()) {
	if a.harvest == nil {
		return nil, func() {}
	}
	report := a.harvest.DisturbanceReport(time.Now())
	for _, c := range report {
		counts = append(counts, &gridv1.DisturbanceCount{Kind: string(c.Kind), Total: c.Total, Acknowledged: c.Acknowledged})
	}
	return counts, func() { a.harvest.Acknowledge(report) }
}

// applyDrain makes the worker release its units and take no more while the agent is drained or leaving.
func (a *Agent) applyDrain(ctx context.Context) error {
	if a.worker == nil {
		return nil
	}
	return a.worker.SetLeaving(ctx, a.node.Grid().Drained || len(a.leaving) > 0)
}

// checkOut asks the coordinator to revoke this agent's key, and reports whether it did.
func (a *Agent) checkOut(ctx context.Context) (revoked bool) {
	ctx, cancel := context.WithTimeout(ctx, checkOutTimeout)
	defer cancel()
	err := a.checkIn(ctx, true)
	if err != nil {
		a.log.Warn("this machine is leaving, but its key may still be valid", "err", err)
	}
	return err == nil
}

func (a *Agent) onPoolChange() {
	await.Wake(a.poolChanged)
}
