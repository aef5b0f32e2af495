package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"idlegrid/agent/internal/local"
	"idlegrid/agent/peer/durable"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/peer/rpc"
	"idlegrid/agent/program"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	networkTimeout = 5 * time.Second
	agentTimeout   = time.Minute
	maxClockOffset = 5 * time.Minute
	lowDisk        = 1 << 30

	setClock = "set this PC's date, time and time zone, turn on time synchronisation, and restart the agent"
)

// needAccess lists the checks that mislead on a machine that the grid does not accept.
var needAccess = []check{certificate, coordinator, port, udp}

// Options configure Examine.
type Options struct {
	State  string
	Listen string                              // the address to test if the agent is not running
	Free   func() (free, own int64, err error) // see agent.Options
}

// Examine runs all checks. It fails only if the state folder has no usable identity.
func Examine(ctx context.Context, o Options) ([]*Finding, error) {
	id, err := node.WhoIs(o.State)
	if err != nil {
		return nil, err
	}
	dir, err := os.OpenRoot(o.State)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	grid, err := node.LoadGrid(dir)
	if err != nil {
		return nil, err
	}
	address, contactErr := contact(ctx, jobs.DigestOf(id.Root), grid.Coordinators)
	reply := askAgent(ctx, o)
	now := time.Now()
	dateErr := contactErr
	if contactErr != nil { // Otherwise the coordinator agrees with this clock, and the certificate was made under a wrong one.
		dateErr = cmp.Or(id.CheckClock(now), contactErr)
	}
	clockFinding := checkClock(dateErr, reply.GetClock())
	free, _, diskErr := o.Free()
	if text := reply.GetDiskError(); text == durable.ErrHung.Error() {
		diskErr = durable.ErrHung
	} else if text != "" {
		diskErr = errors.New(text)
	}
	findings := append([]*Finding{
		clockFinding,
		examineCertificate(id, o.State, now),
		checkDNS(ctx, grid.Coordinators, net.DefaultResolver.LookupHost),
		checkCoordinator(address, contactErr),
		checkDisk(free, diskErr),
	}, reply.GetFindings()...)
	installation := program.InstallationOf("gridagent", o.State)
	findings = append(findings, checkSystem(installation)...)
	for _, f := range findings {
		f.Remedy, f.Problem = addRestartCommand(f, installation), nil // The command prints only the texts.
	}
	if lockout := node.CheckLockout(ctx, o.State); lockout != nil {
		for i, f := range findings {
			if c := check(f.GetCheck()); slices.Contains(needAccess, c) {
				findings[i] = c.skipped("join again first")
			}
		}
		return slices.Insert(findings, 0, check(KeyCheck).failed(lockout, "join again with a new token")), ctx.Err()
	}
	if clockFinding.GetResult() == Fault {
		// A wrong date breaks every connection, and the remedies for that would mislead.
		for i, f := range findings {
			if c := check(f.GetCheck()); f.GetResult() != OK && slices.Contains(needAccess, c) {
				findings[i] = c.skipped("correct the clock first")
			}
		}
	}
	return findings, ctx.Err()
}

// addRestartCommand returns a finding's remedy. A repair of the clock or the sandbox needs a restart, and the agent that reports
// such a fault does not know how it was installed.
func addRestartCommand(f *Finding, installation program.Installation) string {
	needsRestart := check(f.GetCheck()) == clock || slices.Contains([]gridv1.ProblemKind{
		gridv1.ProblemKind_PROBLEM_KIND_SANDBOX, gridv1.ProblemKind_PROBLEM_KIND_NO_CGROUP, gridv1.ProblemKind_PROBLEM_KIND_NOEXEC,
	}, f.GetProblem().GetKind())
	if f.GetResult() != Fault || !needsRestart {
		return f.GetRemedy()
	}
	return f.GetRemedy() + "; " + installation.HowToRestart()
}

// contact returns the first address at which the coordinator answers.
func contact(ctx context.Context, root jobs.Digest, addresses []string) (string, error) {
	var failures error
	for _, address := range addresses {
		ctx, cancel := context.WithTimeout(ctx, networkTimeout)
		err := node.CheckCoordinator(ctx, root, address)
		cancel()
		if err == nil || errors.Is(err, identity.ErrClock) {
			return address, err
		}
		failures = errors.Join(failures, err)
	}
	return "", cmp.Or(failures, errors.New("no coordinator address is known"))
}

// askAgent returns the agent's own findings, or findings that explain why there are none.
func askAgent(ctx context.Context, o Options) *gridv1.DiagnoseReply {
	portFinding := port.skipped("needs the agent")
	var causes []*Finding
	running, err := node.Running(o.State)
	if err == nil && running {
		var reply *gridv1.DiagnoseReply
		if reply, err = diagnose(ctx, o.State); err == nil {
			return reply
		}
	} else if err == nil {
		err = jobs.WithHint(errors.New("the agent is not running"), "%s", program.HowToStart("gridagent", o.State))
		portFinding, causes = checkPortIsFree(o), checkFlagsFile(o.State)
	}
	restart := "restart the agent and read its log; " + program.InstallationOf("gridagent", o.State).HowToRestart()
	findings := slices.Concat(causes, []*Finding{service.failed(err, restart), portFinding})
	for _, c := range []check{udp, sandbox, recentJobs, policyFiles, processes, idle, powerPlan} {
		findings = append(findings, c.skipped("needs the agent"))
	}
	return &gridv1.DiagnoseReply{Findings: findings}
}

func diagnose(ctx context.Context, state string) (*gridv1.DiagnoseReply, error) {
	conn, err := local.Dial(local.DefaultPath(state))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, agentTimeout)
	defer cancel()
	reply, err := gridv1.NewDoctorClient(conn).Diagnose(ctx, &gridv1.DiagnoseRequest{})
	return reply, rpc.FromStatus(err)
}

func checkPortIsFree(o Options) *Finding {
	address := o.Listen
	network, err := node.Listen(address)
	if err == nil {
		err = errors.Join(network.Listener.Close(), network.Packets.Close())
	}
	if err != nil {
		return port.failed(err, "stop the program that uses the port, or "+program.InstallationOf("gridagent", o.State).HowToSet("listen", ":7747"))
	}
	return port.skipped(address + " is free; testing the firewall needs the agent")
}

// checkClock uses certificates, which reveal a wrong date, and the agent's comparison with its peers, which is precise.
func checkClock(certificateErr error, peers *gridv1.ClockStatus) *Finding {
	offset := (time.Duration(peers.GetAheadMs()) * time.Millisecond).Abs()
	detail := fmt.Sprintf("differs by %s from %s", program.For(offset), program.Count(peers.GetCompared(), "peer"))
	switch {
	case errors.Is(certificateErr, identity.ErrClock):
		return clock.failed(certificateErr, setClock)
	case offset > maxClockOffset:
		return reported(clock.finding(Fault, detail, setClock), gridv1.ProblemKind_PROBLEM_KIND_CLOCK, program.For(offset.Round(maxClockOffset)))
	case peers.GetCompared() > 0:
		return clock.ok("%s", detail)
	case certificateErr == nil:
		return clock.skipped("the date fits the coordinator's certificate, but no peer's time has been compared")
	}
	return clock.skipped("no peer to compare with")
}

// examineCertificate is checkCertificate, with the faults that keep an agent outside the pool.
func examineCertificate(id *identity.Identity, state string, now time.Time) *Finding {
	if refusal := node.CheckRenewal(state); refusal != nil {
		return certificate.finding(Fault, refusal.Error(), "ask the grid's operator; afterwards start the agent again, unless it runs as a service")
	}
	if id.CheckClock(now) != nil {
		return certificate.finding(Fault, "not valid before "+id.Caller().NotBefore.Local().Format(time.DateTime)+
			": this PC's clock is behind, or the coordinator's was ahead",
			"check this PC's date, and let the agent run and ask for a new certificate; if it gets none, upgrade the coordinator")
	}
	return checkCertificate(now, id.RenewAt(), id.Caller().NotAfter)
}

func checkCertificate(now, renews, expires time.Time) *Finding {
	const remedy = "check this PC's date, and let the agent run and reach the coordinator; after a long absence, the operator must approve the renewal"
	date := expires.Local().Format(time.DateTime)
	switch {
	case now.After(expires):
		return reported(certificate.finding(Fault, "expired "+date, remedy), gridv1.ProblemKind_PROBLEM_KIND_CERTIFICATE, "")
	case now.After(renews):
		return reported(certificate.finding(Warning, "due for renewal; expires "+date, remedy), gridv1.ProblemKind_PROBLEM_KIND_CERTIFICATE, "")
	}
	return certificate.ok("valid until %s", date)
}

func checkDNS(ctx context.Context, addresses []string, lookup func(context.Context, string) ([]string, error)) *Finding {
	ctx, cancel := context.WithTimeout(ctx, networkTimeout)
	defer cancel()
	var failures error
	severity := Fault
	for _, address := range addresses {
		if _, err := netip.ParseAddrPort(address); err == nil {
			severity = Warning // The agent falls back to this address.
			continue
		}
		var found []string
		host, _, err := net.SplitHostPort(address)
		if err == nil {
			found, err = lookup(ctx, host)
		}
		if err == nil {
			return dns.ok("%s is %s", host, strings.Join(found, ", "))
		}
		failures = errors.Join(failures, err)
	}
	if failures != nil {
		f := dns.finding(severity, failures.Error(), "add the coordinator's name to DNS, or correct this PC's DNS servers")
		return reported(f, gridv1.ProblemKind_PROBLEM_KIND_DNS, "")
	}
	return dns.finding(Warning, "this PC knows no DNS name for the coordinator",
		"keep the coordinator's IP address fixed, or run the coordinator with --dns-name")
}

func checkCoordinator(address string, err error) *Finding {
	if err != nil {
		return coordinator.finding(Fault, err.Error(), "start the coordinator, and allow TCP from this PC to its port")
	}
	return coordinator.ok("answers at %s", address)
}

func checkDisk(free int64, err error) *Finding {
	const remedy = "free space on the state folder's disk, and make sure that the service can write there"
	switch {
	case errors.Is(err, durable.ErrHung):
		return reported(disk.failed(err, node.HungDiskRemedy), gridv1.ProblemKind_PROBLEM_KIND_DISK_ERROR, "")
	case err != nil:
		return reported(disk.failed(err, remedy), gridv1.ProblemKind_PROBLEM_KIND_DISK_ERROR, "")
	case free <= 0:
		return reported(disk.finding(Fault, "only the space reserved for the owner is free", remedy), gridv1.ProblemKind_PROBLEM_KIND_DISK_SPACE, "")
	case free < lowDisk:
		return reported(disk.finding(Warning, "only "+program.Bytes(uint64(free))+" available", remedy), gridv1.ProblemKind_PROBLEM_KIND_DISK_SPACE, "")
	}
	return disk.ok("%s available", program.Bytes(uint64(free)))
}
