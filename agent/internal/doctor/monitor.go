package doctor

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/harvest/policy"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/durable"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/program"
	"idlegrid/jobs/await"
	gridv1 "idlegrid/proto/grid/v1"
)

// monitorEvery is the interval of the checks that need neither the network nor another program.
const monitorEvery = 10 * time.Second

// Monitor repeats the checks in the agent, for the coordinator's inventory. It has no access to sessions, the history or the
// owner's policy, so that its results cannot depend on them. The checks for waking are reported as MachineDetails.wake_limits.
type Monitor struct {
	Node   *node.Node
	State  string
	Root   string // see signals.Options
	Power  Power
	Free   func() (free, own int64, err error)
	Policy *policy.Store // see policy.Paths.WithoutOwner; nil on an always-on agent
	// Native and SandboxChecks are the self-tests, as in agent.Options. Native is nil if the agent can never run native jobs.
	Native        func() error
	SandboxChecks func() executor.SandboxChecks

	keepAwakeWorks bool
}

// Run reports the machine's problems whenever they change, until ctx ends. urgent is false for a change that the owner may have
// caused, such as a full disk, because a prompt check-in would reveal the owner's presence.
func (m *Monitor) Run(ctx context.Context, report func(problems []*gridv1.MachineProblem, urgent bool)) {
	watch(ctx, m.checkSettings, m.checkSurroundings, report)
}

// watch runs frequent every monitorEvery, and occasional about as often as the agent checks in.
func watch(ctx context.Context, frequent func() []*Finding, occasional func(context.Context) []*Finding, report func([]*gridv1.MachineProblem, bool)) {
	var fast, slow []*gridv1.MachineProblem
	update := func(part *[]*gridv1.MachineProblem, findings []*Finding, urgent bool) {
		found := problemsOf(findings)
		if ctx.Err() == nil && !slices.EqualFunc(*part, found, func(a, b *gridv1.MachineProblem) bool { return proto.Equal(a, b) }) {
			*part = found
			report(slices.Concat(fast, slow), urgent)
		}
	}
	var slowDue time.Time
	for tick := time.Tick(monitorEvery); ctx.Err() == nil; {
		update(&fast, frequent(), true)
		if !time.Now().Before(slowDue) {
			update(&slow, occasional(ctx), slowDue.IsZero())
			slowDue = time.Now().Add(peer.CheckInEvery - rand.N(peer.CheckInEvery/4))
		}
		await.Next(ctx, tick)
	}
}

// problemsOf returns the distinct problems of findings.
func problemsOf(findings []*Finding) (problems []*gridv1.MachineProblem) {
	for _, f := range findings {
		p := f.GetProblem()
		if p != nil && !slices.ContainsFunc(problems, func(other *gridv1.MachineProblem) bool { return proto.Equal(p, other) }) {
			problems = append(problems, p)
		}
	}
	return problems
}

// checkSettings runs the checks whose results only an administrator can change.
func (m *Monitor) checkSettings() []*Finding {
	id := m.Node.Identity()
	findings := []*Finding{
		checkPeersClocks(m.Node.Clock()),
		checkCertificate(time.Now(), id.RenewAt(), id.Caller().NotAfter),
	}
	if err := m.Node.Disk(); errors.Is(err, durable.ErrHung) {
		findings = append(findings, checkDisk(0, err))
	}
	if m.Node.Unreachable() {
		findings = append(findings, checkReach(port, "TCP", m.Node.Address(), errUnreachable))
	}
	return append(findings, m.checkConfiguration()...)
}

// checkPeersClocks reports only a warning if too few peers were compared to tell whose clock is wrong.
func checkPeersClocks(c node.Clock) *Finding {
	f := checkClock(nil, clockStatus(c))
	if f.GetProblem() != nil {
		f.Problem.Fault = c.Off
	}
	return f
}

// checkConfiguration checks the policy, and whether the system allows what the policy asks for.
func (m *Monitor) checkConfiguration() (findings []*Finding) {
	native := m.Native != nil
	if m.Policy != nil {
		m.Policy.Refresh()
		values, wrong := m.policyValues()
		findings = append(findings, checkPolicy(wrong, nil), checkProcesses(m.Root, values))
		native = native && values.Native
	}
	if !native {
		return findings
	}
	if err := m.Native(); err != nil {
		return append(findings, Sandbox(true, err))
	}
	return slices.Concat(findings, []*Finding{Sandbox(true, nil)}, sandboxFindings(m.SandboxChecks(), NoexecMount(m.State)))
}

// policyValues returns the last valid values or the defaults, and the policy's errors. The values are nil without an owner.
func (m *Monitor) policyValues() (*policy.Values, error) {
	if m.Policy == nil {
		return nil, nil
	}
	p, wrong := m.Policy.Policy()
	if p == nil {
		return new(policy.Defaults()), wrong
	}
	return &p.Values, wrong
}

// checkSurroundings runs the checks that are slow, or whose results the owner can change.
func (m *Monitor) checkSurroundings(ctx context.Context) []*Finding {
	free, _, err := m.Free()
	if diskErr := m.Node.Disk(); !errors.Is(diskErr, durable.ErrHung) { // checkSettings reports a hang, and its end, promptly.
		err = cmp.Or(diskErr, err)
	}
	udpErr := m.Node.ProbeUDP()
	if udpErr != nil { // The peers may just have gone off.
		udpErr = m.Node.ProbeUDP()
	}
	findings := []*Finding{
		checkDisk(free, err),
		checkDNS(ctx, m.Node.Grid().Coordinators, net.DefaultResolver.LookupHost),
		checkReach(udp, "UDP", m.Node.Address(), udpErr),
		m.checkPower(ctx),
	}
	return append(findings, checkSystem(program.InstallationOf("gridagent", m.State))...)
}

// checkPower takes a sleep lock only until that has worked once, because a lock can restart the system's idle timer.
func (m *Monitor) checkPower(ctx context.Context) *Finding {
	values, _ := m.policyValues() // checkConfiguration reports the errors.
	if values != nil && values.StaysAwake() && !m.keepAwakeWorks {
		if failure := checkKeepAwake(ctx, m.Power); failure != nil {
			return failure
		}
		m.keepAwakeWorks = true
	}
	if values != nil && m.Node.Identity().Caller().Class != peer.Office {
		values = withoutWaking(*values)
	}
	return checkSleepTimeout(ctx, m.Power, values)
}
