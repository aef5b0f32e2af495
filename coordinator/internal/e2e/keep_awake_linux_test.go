package e2e_test

import (
	"regexp"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

// startWithLogind starts a PC that has joined, with a logind of its own.
func (p *pc) startWithLogind(t *testing.T) *mockLogind {
	t.Helper()
	logind := newMockLogind(t)
	p.agent.flags = append(p.agent.flags, "--signals-bus", logind.address)
	p.agent.start()
	p.g.awaitEligible(1)
	return logind
}

func TestNewDesktopPreventsSleepOnlyWhileItHasWork(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := newGrid(t)
	p := g.joinPC(office, "")
	logind := p.startWithLogind(t)
	maySleep := func() bool { return !logind.hasSleepLock("block") }
	g.until("the PC is free", func() bool {
		return strings.Contains(g.must("gridagent", "status", "--state", p.agent.state).stdout, "1 of 1 for work")
	})
	g.until("an idle PC may sleep", maySleep) // The agent tries a lock briefly when it starts.
	g.submit(g.job("endless", 1, 4_000_000_000_000, ""))
	g.until("a working PC prevents sleep", func() bool { return !maySleep() })

	g.must("gridagent", "policy", "set", "keep_awake", "false", "--state", p.agent.state)
	g.until("the owner can decline", maySleep)
	g.must("gridagent", "policy", "unset", "keep_awake", "--state", p.agent.state)
	g.until("the default applies again", func() bool { return !maySleep() })

	g.must("gridctl", "cancel", "endless")
	g.until("the PC may sleep after the work", maySleep)
}

func TestJoinSetsKeepAwakeOnlyOnce(t *testing.T) {
	t.Parallel()
	g := newGrid(t)
	state, token := g.path("pc"), g.token("--class", office)
	decline := "gridagent join --state " + state + " --keep-awake=false"
	g.must("gridagent", "join", "--state", state, token).printed(t, `turned on keep_awake.*\nto decline: .*`+regexp.QuoteMeta(decline))
	g.must("gridagent", "join", "--state", state, "--native", token).printed(t, "turns on native and keep_awake\n")
	g.must("gridagent", "join", "--state", state, "--keep-awake=false")
	g.must("gridagent", "join", "--state", state, "--native", token).printed(t, "turns on native\n")
}
