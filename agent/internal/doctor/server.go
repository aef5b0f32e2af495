package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/harvest"
	"idlegrid/agent/internal/harvest/policy"
	"idlegrid/agent/internal/harvest/signals"
	"idlegrid/agent/internal/local"
	"idlegrid/agent/internal/power"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/program"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// Power is the system's power management. See power.System.
type Power interface {
	Inhibit(context.Context) (release func() error, err error)
	SleepTimeout(context.Context) (time.Duration, error)
	CheckWake(context.Context, netip.Addr) power.WakeChecks
}

// Server runs checks inside the agent.
type Server struct {
	gridv1.UnimplementedDoctorServer
	Node    *node.Node
	State   string
	Root    string // see signals.Options
	Harvest *harvest.Harvest
	Signals harvest.Signals // nil without an owner
	Power   Power
	Native  func() (allowed bool, selfTest error)
	History func(limit, skip int) (*gridv1.HistoryReply, error)

	SandboxChecks func() executor.SandboxChecks

	StoreOnly bool // the agent runs no units; only Node and Power are used
}

// Diagnose implements gridv1.DoctorServer.
func (s *Server) Diagnose(ctx context.Context, _ *gridv1.DiagnoseRequest) (*gridv1.DiagnoseReply, error) {
	if c, ok := local.CallerFrom(ctx); !ok || !local.Interactive(c) {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Denied, "only logged-in users can run checks"), "run this as an administrator")
	}
	findings := []*Finding{
		service.ok("version %s is running", program.VersionOf("gridagent").Version),
		checkReach(port, "TCP", s.Node.Address(), s.Node.ProbeTCP(ctx)),
		checkReach(udp, "UDP", s.Node.Address(), s.Node.ProbeUDP()),
	}
	findings = append(findings, s.checkWork()...)
	offset := s.Node.ProbeClock(ctx)
	reply := &gridv1.DiagnoseReply{
		Findings: append(findings, s.checkOwnerSide(ctx)...),
		Clock:    clockStatus(offset),
	}
	if err := s.Node.Disk(); err != nil {
		reply.DiskError = err.Error()
	}
	return reply, nil
}

func clockStatus(c node.Clock) *gridv1.ClockStatus {
	return &gridv1.ClockStatus{AheadMs: c.Ahead.Milliseconds(), Compared: uint32(c.Compared)}
}

func (s *Server) checkWork() []*Finding {
	if s.StoreOnly {
		const why = "a store-only agent runs no units"
		return []*Finding{sandbox.skipped(why), recentJobs.skipped(why)}
	}
	findings := append([]*Finding{Sandbox(s.Native())}, sandboxFindings(s.SandboxChecks(), NoexecMount(s.State))...)
	return append(findings, checkRecentJobs(s.History, time.Now()))
}

func (s *Server) checkOwnerSide(ctx context.Context) []*Finding {
	if s.Signals == nil {
		const why = "an always-on agent has no owner"
		return []*Finding{policyFiles.skipped(why), processes.skipped(why), idle.skipped(why), checkPower(ctx, s.Power, nil)}
	}
	status, values, now := s.Harvest.Status(), policy.Defaults(), time.Now()
	if status.Policy != nil {
		values = status.Policy.Values
	}
	valid := checkPolicy(status.Wrong, s.Harvest.IneffectiveKeys())
	findings := []*Finding{valid, checkProcesses(s.Root, &values), checkIdle(status.Decision.Rules, s.Signals.Observe(now).Sessions.Value, now)}
	address, err := netip.ParseAddrPort(s.Node.Address())
	if err != nil {
		return append(findings, checkPower(ctx, s.Power, &values), wake.failed(err, "check the agent's flags listen and advertise"))
	}
	this := pc{system: runtime.GOOS, class: s.Node.Identity().Caller().Class, address: address.Addr(), wake: values.Wake}
	this.battery = !s.Signals.Observe(now).Power.None
	if this.class != peer.Office || this.battery {
		values = *withoutWaking(values)
	}
	return slices.Concat(findings, []*Finding{checkPower(ctx, s.Power, &values)}, checkWake(ctx, s.Power, this))
}

// checkPolicy reports the policy's errors, or else the keys without effect, which map to their reasons.
func checkPolicy(wrong error, ineffective map[string]string) *Finding {
	if wrong != nil {
		kind := gridv1.ProblemKind_PROBLEM_KIND_POLICY_INVALID
		if errors.Is(wrong, fs.ErrPermission) {
			kind = gridv1.ProblemKind_PROBLEM_KIND_POLICY_UNREADABLE
		}
		return reported(policyFiles.failed(wrong, "correct these values"), kind, "")
	}
	var keys []string
	for _, key := range slices.Sorted(maps.Keys(ineffective)) {
		keys = append(keys, fmt.Sprintf("%s (%s)", key, ineffective[key]))
	}
	if len(keys) == 0 {
		return policyFiles.ok("valid")
	}
	return policyFiles.ok("valid; no effect on this PC: %s", strings.Join(keys, ", "))
}

var errUnreachable = errors.New("peers cannot connect to this machine")

func checkReach(c check, protocol, address string, err error) *Finding {
	switch {
	case errors.Is(err, node.ErrNoPeers):
		return c.failed(err, "wait a minute if the agent has just started; otherwise read its log, and check that it was not revoked")
	case err != nil:
		kind := gridv1.ProblemKind_PROBLEM_KIND_TCP_BLOCKED
		if c == udp {
			kind = gridv1.ProblemKind_PROBLEM_KIND_UDP_BLOCKED
		}
		remedy := fmt.Sprintf("allow %s between %s and the other machines, in both directions and in every firewall", protocol, address)
		return reported(c.failed(err, remedy), kind, "")
	}
	return c.ok("a peer reached %s over %s", address, protocol)
}

func checkIdle(rules []harvest.Rule, sessions []signals.Session, now time.Time) *Finding {
	for _, r := range rules {
		if r.Name == harvest.RuleSeen && !r.Holds {
			return idle.finding(Fault, r.Text, "wait a minute if the agent has just started; otherwise the check processes or its log names the cause")
		}
	}
	desktops := 0
	for _, s := range sessions {
		visible := !s.Input.IsZero() && now.Sub(s.Reported) <= signals.Stale
		switch {
		case !visible && !s.Locked:
			return idle.finding(Fault, fmt.Sprintf("cannot see input in %s session %s, so nothing runs", s.Kind, s.ID),
				"log out of that session and in again, or start gridagent session-helper in it")
		case visible && s.Kind == signals.Graphical:
			desktops++
		}
	}
	if desktops == 0 {
		return idle.finding(Warning, "no desktop session to test", "log in at this PC's desktop and run the check again")
	}
	return idle.ok("input is visible in %s", program.Count(desktops, "desktop session"))
}

// withoutWaking returns the values as they apply to a laptop, which the key wake only keeps awake.
func withoutWaking(values policy.Values) *policy.Values {
	values.KeepAwake, values.Wake = values.StaysAwake(), false
	return &values
}

// checkPower checks the system's sleep settings against the policy, which is nil on an always-on agent.
func checkPower(ctx context.Context, system Power, p *policy.Values) *Finding {
	if p != nil && p.StaysAwake() {
		if failure := checkKeepAwake(ctx, system); failure != nil {
			return failure
		}
	}
	return checkSleepTimeout(ctx, system, p)
}

// checkKeepAwake returns nil if the agent can take a sleep lock. Without a system-wide sleep timeout a failure is only a warning,
// because the PC then sleeps only by a user's own settings.
func checkKeepAwake(ctx context.Context, system Power) *Finding {
	release, err := system.Inhibit(ctx)
	if err == nil {
		err = release()
	}
	if err == nil {
		return nil
	}
	f := powerPlan.failed(fmt.Errorf("keep_awake does not work: %w", err), "turn off sleep on mains power instead")
	if timeout, err := system.SleepTimeout(ctx); err == nil && timeout == 0 {
		f.Result = Warning
	}
	return reported(f, gridv1.ProblemKind_PROBLEM_KIND_KEEP_AWAKE, "")
}

func checkSleepTimeout(ctx context.Context, system Power, p *policy.Values) *Finding {
	timeout, err := system.SleepTimeout(ctx)
	sleeps := "sleeps after " + program.For(timeout) + " on mains power"
	tooShort := func(result, effect, remedy string) *Finding {
		return reported(powerPlan.finding(result, sleeps+effect, remedy), gridv1.ProblemKind_PROBLEM_KIND_SLEEP_TIMEOUT, "")
	}
	switch {
	case err != nil:
		f := powerPlan.finding(Warning, "cannot read the sleep timeout: "+err.Error(), "check the system's sleep settings yourself")
		return reported(f, gridv1.ProblemKind_PROBLEM_KIND_SLEEP_UNKNOWN, "")
	case timeout == 0:
		return powerPlan.ok("no system-wide sleep timeout on mains power")
	case p == nil:
		return tooShort(Fault, "", "turn off sleep on an always-on agent")
	case timeout <= p.Idle && !p.Wake:
		return tooShort(Fault, ", before work starts", "make the sleep timeout longer than the policy key idle")
	case !p.StaysAwake():
		return tooShort(Warning, ", even while it works",
			"lengthen the sleep timeout, or set the policy key keep_awake, for example with gridagent join --keep-awake")
	}
	return powerPlan.ok("%s, but not while it works", sleeps)
}
