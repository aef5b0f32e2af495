package doctor

import (
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/internal/harvest"
	"idlegrid/agent/internal/harvest/policy"
	"idlegrid/agent/internal/harvest/signals"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/node"
	gridv1 "idlegrid/proto/grid/v1"
)

type fakePower struct {
	timeout time.Duration
	err     error
}

func (p fakePower) Inhibit(context.Context) (func() error, error) {
	return func() error { return nil }, p.err
}

func (p fakePower) SleepTimeout(context.Context) (time.Duration, error) { return p.timeout, p.err }

// noSleepLocks is a system that refuses sleep locks, as one without the polkit rule does.
type noSleepLocks struct{ fakePower }

func (noSleepLocks) Inhibit(context.Context) (func() error, error) { return nil, errors.New("denied") }

func TestChecks(t *testing.T) {
	ctx, now, broken := t.Context(), time.Now(), errors.New("broken")
	past, future := now.Add(-time.Hour), now.Add(time.Hour)
	resolve := func(addresses ...string) *Finding {
		return checkDNS(ctx, addresses, func(_ context.Context, host string) ([]string, error) {
			if host != "known.test" {
				return nil, broken
			}
			return []string{"192.0.2.1"}, nil
		})
	}
	taken, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	live := signals.Session{Kind: signals.Graphical, Input: past, Reported: now}
	dead := signals.Session{Kind: signals.Graphical, Input: past, Reported: past}
	usual, awake := &policy.Values{Idle: 5 * time.Minute}, &policy.Values{Idle: 5 * time.Minute, KeepAwake: true}
	for want, findings := range map[string][]*Finding{
		OK: {
			checkClock(broken, &gridv1.ClockStatus{AheadMs: 900, Compared: 1}),
			checkCertificate(now, future, future),
			resolve("192.0.2.1:1", "known.test:1"),
			checkDisk(lowDisk, nil),
			checkSandbox(true, nil, false, ""),
			checkSandbox(false, broken, true, ""),
			checkIdle(nil, []signals.Session{live, {Locked: true}}, now),
			checkPower(ctx, fakePower{}, nil),
			checkPower(ctx, fakePower{timeout: time.Hour}, awake),
			checkPower(ctx, fakePower{timeout: time.Minute}, &policy.Values{Idle: time.Hour, Wake: true}),
		},
		Skipped: {checkClock(nil, nil), checkClock(broken, nil), checkPortIsFree(Options{Listen: "127.0.0.1:0"})},
		Warning: {
			checkCertificate(now, past, future),
			resolve("192.0.2.1:1"),
			resolve("unknown.test:1", "192.0.2.1:1"),
			checkDisk(1, nil),
			checkSandbox(true, nil, true, ""),
			checkIdle(nil, nil, now),
			checkPower(ctx, fakePower{timeout: time.Hour}, usual),
			checkPower(ctx, fakePower{err: broken}, usual),
			checkPower(ctx, noSleepLocks{}, awake),
		},
		Fault: {
			checkPower(ctx, noSleepLocks{fakePower{timeout: time.Hour}}, awake),
			checkClock(identity.ErrClock, nil),
			checkClock(nil, &gridv1.ClockStatus{AheadMs: -3600_000, Compared: 1}),
			checkCertificate(now, past, past),
			checkCoordinator("", broken),
			resolve("unknown.test:1"),
			checkDisk(-1, nil),
			checkDisk(lowDisk, broken),
			checkPortIsFree(Options{Listen: taken.LocalAddr().String()}),
			checkReach(udp, "UDP", "", broken),
			checkReach(port, "TCP", "", node.ErrNoPeers),
			checkSandbox(true, broken, true, ""),
			checkIdle(nil, []signals.Session{live, dead}, now),
			checkIdle([]harvest.Rule{{Name: harvest.RuleSeen}}, []signals.Session{live}, now),
			checkPower(ctx, fakePower{timeout: time.Hour}, nil),
			checkPower(ctx, fakePower{timeout: 5 * time.Minute}, awake),
			checkPower(ctx, fakePower{err: broken}, awake),
		},
	} {
		for _, f := range findings {
			if f.GetResult() != want || (f.GetRemedy() != "") != (want == Warning || want == Fault) {
				t.Errorf("got %v, want %s, with a remedy for a problem", f, want)
			}
		}
	}
}

// gridagent status shows only the finding's detail, so the warning must be in it.
func TestSandboxDetailWarnsOfRoot(t *testing.T) {
	if detail := Sandbox(true, nil).GetDetail(); strings.Contains(detail, "warning: the agent runs native jobs as root") != (os.Geteuid() == 0) {
		t.Errorf("user %d gets %q", os.Geteuid(), detail)
	}
}
