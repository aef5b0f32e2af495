package savedtest

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/agent"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/peer/simnet"
	"idlegrid/coordinator"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/fetch"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/ctl/operate"
	"idlegrid/coordinator/internal/submitter/ctl/resume"
	"idlegrid/coordinator/internal/submitter/ctl/submit"
	"idlegrid/coordinator/internal/submitter/ctl/watch"
	"idlegrid/jobs"
)

// These are in virtual time.
const (
	upgradeDuration = 2 * time.Minute // from the moment of saving until today's programs start
	commandTimeout  = 10 * time.Minute
	gossipShutdown  = 2 * time.Minute // memberlist's goroutines outlive a Close by this long
)

const submitterIP = "127.0.0.1"

var agentNames = []string{"agent1", "agent2"}

// grid is today's programs on a release's data.
type grid struct {
	*release
	t           *testing.T
	network     *simnet.Network
	runner      *runner
	warnings    lockedText // of the daemons
	coordinator *coordinator.Coordinator
	agents      map[string]*agent.Agent // by state folder
}

// inBubble runs a test shortly after the release's data was saved, in alice's project folder. No daemon runs yet.
func inBubble(t *testing.T, r *release, test func(*grid)) {
	t.Chdir(r.path("project"))
	useSavedCache(t, r)
	runner := newRunner(t)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(r.Saved) + upgradeDuration)
		t.Cleanup(func() { time.Sleep(gossipShutdown) })
		test(&grid{release: r, t: t, network: simnet.New(time.Millisecond, 1), runner: runner, agents: map[string]*agent.Agent{}})
	})
}

// lockedText collects the text of concurrent writers.
type lockedText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lockedText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lockedText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (g *grid) logger(name string) *slog.Logger {
	warnings := slog.NewTextHandler(&g.warnings, &slog.HandlerOptions{Level: slog.LevelWarn})
	return slog.New(slog.NewMultiHandler(warnings, slog.NewTextHandler(g.t.Output(), nil))).With("daemon", name)
}

// listen opens the address that a daemon had when it was saved.
func (g *grid) listen(name string) node.Network {
	address, err := netip.ParseAddrPort(g.Addresses[name])
	must(g.t, err)
	host := g.network.Host(address.Addr().String())
	listener, listenErr := host.Listen(address.Port())
	packets, packetsErr := host.ListenPacket(address.Port())
	must(g.t, errors.Join(listenErr, packetsErr))
	return node.Network{Listener: listener, Packets: packets, Dial: host.Dial}
}

// runDaemon runs a daemon until the test ends.
func (g *grid) runDaemon(run func(context.Context) error, closeDaemon func() error) {
	ended := make(chan error, 1)
	go func() { ended <- run(g.t.Context()) }()
	g.t.Cleanup(func() {
		if err := errors.Join(<-ended, closeDaemon()); err != nil {
			g.t.Error(err)
		}
	})
}

func (g *grid) startCoordinator() {
	const name = "coordinator"
	c, err := coordinator.New(g.t.Context(), coordinator.Options{State: g.path(name), Network: g.listen(name), Log: g.logger(name)})
	must(g.t, err)
	g.coordinator = c
	g.runDaemon(c.Run, c.Close)
}

// openAgents opens the agents' state folders. They run no unit before runAgents.
func (g *grid) openAgents() {
	for _, name := range agentNames {
		a, err := agent.New(g.t.Context(), agent.Options{
			State: g.path(name), Network: g.listen(name), Cores: 4, Runner: g.runner, Runtime: g.savedRuntime(), Log: g.logger(name),
		})
		must(g.t, err)
		g.agents[name] = a
		g.t.Cleanup(func() { must(g.t, a.Close()) })
	}
}

// savedRuntime returns the release's version of wazero. Agents restart a unit whose checkpoint names another version than their
// own, so an upgrade of wazero would otherwise end the tests of the checkpoints' format.
func (g *grid) savedRuntime() string {
	var meta struct{ Runtime string }
	must(g.t, json.Unmarshal([]byte(readFile(g.t, g.path("project", unitFolder("finished-results", 0), "meta.json"))), &meta))
	return meta.Runtime
}

func (g *grid) runAgents() {
	for _, a := range g.agents {
		g.runDaemon(a.Run, a.Close)
	}
	time.Sleep(time.Minute) // They find each other and check in.
}

// output is what a command has printed.
type output struct{ stdout, stderr string }

// tryGridctl runs gridctl with a person's saved login. Its own main function cannot use a simulated network.
func (g *grid) tryGridctl(person string, args ...string) (output, error) {
	var stdout, stderr lockedText
	con := &console.Console{Stdin: strings.NewReader(""), Stdout: &stdout, Stderr: &stderr, Format: console.FormatTable}
	login := logins.New(con)
	login.Config, login.Dial = g.path(person), g.network.Host(submitterIP).Dial
	root := &cobra.Command{Use: "gridctl", SilenceErrors: true, SilenceUsage: true}
	submitCommand := submit.NewSubmitCommand(con, login, args)
	resume.MakeRepeatable(con, login, args, submitCommand)
	root.AddCommand(submitCommand, fetch.NewResultsCommand(con, login), resume.NewCommand(con, login),
		watch.NewStatusCommand(con, login), operate.NewNodesCommand(con, login))
	root.SetArgs(args)
	ctx, cancel := context.WithTimeout(g.t.Context(), commandTimeout)
	defer cancel()
	err := root.ExecuteContext(ctx)
	con.Finish(err)
	g.t.Logf("%s$ gridctl %s\n%s%s", person, strings.Join(args, " "), &stdout, &stderr)
	return output{stdout.String(), stderr.String()}, err
}

// gridctl runs a command of alice, which must succeed without a warning.
func (g *grid) gridctl(args ...string) output {
	g.t.Helper()
	out, err := g.tryGridctl("alice", args...)
	if err != nil || strings.Contains(out.stderr, "warning") {
		g.t.Fatalf("gridctl %v: %v\n%s", args, err, out.stderr)
	}
	return out
}

func (g *grid) jobID(name string) jobs.JobID {
	g.t.Helper()
	id, err := jobs.ParseJobID(g.Jobs[name])
	if err != nil {
		g.t.Fatalf("the ID of the job %q: %v", name, err)
	}
	return id
}
