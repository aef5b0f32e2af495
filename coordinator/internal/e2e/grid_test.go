package e2e_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"idlegrid/coordinator/internal/admission"
)

const (
	// patience is how long a test may take where nothing else is said. It is no measure of anything.
	patience = 8 * time.Minute
	// look is how often a test asks whether what it waits for is there.
	look = 50 * time.Millisecond
	// longestPause bounds the pause between two expensive checks.
	longestPause = 300 * time.Millisecond
	// logTail bounds what a test that failed shows of each daemon's log, in bytes.
	logTail = 16 << 10

	// promisedStop is what a daemon may take to end.
	promisedStop = 5 * time.Second

	// unseen is why an agent does not work that cannot see its owner.
	unseen = "Waiting: cannot see: who is logged in"

	always = "always-on"
	office = "office"
	alice  = "alice"
)

// grid is a coordinator, its agents and a submitter who is logged in, in a folder that the test removes.
type grid struct {
	t           testing.TB
	ctx         context.Context // ends before go test would, so that the daemons end too
	dir         string
	submitter   string // the folder of gridctl's login
	programs    string // the folder of the programs that are started from now on; empty: those of this tree
	coordinator *daemon
	agents      []*daemon
	// on moves the commands that the test runs, but not its daemons, to another host. It is optional.
	on func(*exec.Cmd) error
	// dial makes the test's own connections to peers. It is optional.
	dial func(ctx context.Context, address string) (net.Conn, error)
	// failure is the message of fatalf, if that was called.
	failure string
}

// fatalf ends the test. Its message is repeated after the daemons' logs, because CI shows only the end of a test's output.
func (g *grid) fatalf(format string, args ...any) {
	g.t.Helper()
	g.failure = fmt.Sprintf(format, args...)
	g.t.Fatal(g.failure)
}

// newGrid starts a grid with an agent of each class, and waits until all of them may keep records.
func newGrid(t testing.TB, classes ...string) *grid {
	t.Helper()
	return patientGrid(t, patience, classes...)
}

// patientGrid is newGrid for a test that may take so long.
func patientGrid(t testing.TB, patience time.Duration, classes ...string) *grid {
	t.Helper()
	g := emptyGrid(t, patience)
	g.coordinator.start()
	g.must("gridctl", "login", g.token("--role", "submitter", "--owner", alice))
	for _, class := range classes {
		g.addAgent(class)
	}
	g.awaitEligible(len(classes))
	return g
}

// emptyGrid makes a grid of which nothing runs yet.
func emptyGrid(t testing.TB, patience time.Duration) *grid {
	t.Helper()
	return emptyGridOf(t, patience, "")
}

// emptyGridOf is emptyGrid with the programs in a folder.
func emptyGridOf(t testing.TB, patience time.Duration, programs string) *grid {
	t.Helper()
	end := time.Now().Add(patience)
	if tt, ok := t.(*testing.T); ok {
		if d, ok := tt.Deadline(); ok && d.Add(-10*time.Second).Before(end) {
			end = d.Add(-10 * time.Second)
		}
	}
	ctx, cancel := context.WithDeadline(context.Background(), end)
	t.Cleanup(cancel)
	g := &grid{t: t, ctx: ctx, dir: gridFolder(t), submitter: alice, programs: programs}
	t.Cleanup(func() { // This runs after the cleanups that print the logs.
		if g.failure != "" {
			t.Logf("the test failed with: %s", g.failure)
		}
	})
	if err := sharePackageCache(g.path("cache")); err != nil {
		t.Fatal(err)
	}
	g.coordinator = g.daemon("gridcoordinator", "coordinator")
	g.must("gridcoordinator", "init", "--state", g.coordinator.state)
	// 200 kills take more jobs than one person has at a time.
	if err := os.WriteFile(filepath.Join(g.coordinator.state, admission.ConfigFile), []byte("max_jobs_per_submitter: 1000\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return g
}

// gridFolder is t.TempDir for a grid. Agents are killed at the end of a test and leave folders without permissions, such as a
// sandbox's. Only root could remove those as they are.
func gridFolder(t testing.TB) string {
	dir := t.TempDir()
	t.Cleanup(func() {
		err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.IsDir() {
				err = os.Chmod(path, 0o700)
			}
			if errors.Is(err, fs.ErrNotExist) { // a unit that is still ending removed it
				return nil
			}
			return err
		})
		if err != nil {
			t.Errorf("make the grid's folder removable: %v", err)
		}
	})
	return dir
}

// addAgent joins and starts an agent, with one slot and short leases if no flags are given.
func (g *grid) addAgent(class string, flags ...string) {
	g.t.Helper()
	g.joinAgent(class, flags...).start()
}

// joinAgent is addAgent without starting the agent.
func (g *grid) joinAgent(class string, flags ...string) *daemon {
	g.t.Helper()
	if len(flags) == 0 {
		// Short leases: what a dead agent held is lent again soon.
		flags = []string{"--cores", "1", "--lease-period", "2s", "--lease-ttl", "10s"}
	}
	if class != always { // whoever may sit here is not to be seen
		flags = append(flags, "--signals-bus", "unix:path="+g.path("none"))
	}
	a := g.daemon("gridagent", "agent"+strconv.Itoa(len(g.agents)+1), flags...)
	g.must("gridagent", "join", "--state", a.state, g.token("--class", class))
	g.agents = append(g.agents, a)
	return a
}

func (g *grid) token(args ...string) string {
	g.t.Helper()
	out := g.must("gridcoordinator", append([]string{"token", "--state", g.coordinator.state}, args...)...)
	return strings.TrimSpace(out.stdout)
}

// path returns the path of a file in the grid's folder.
func (g *grid) path(parts ...string) string {
	return filepath.Join(append([]string{g.dir}, parts...)...)
}

func (g *grid) program(name string) string {
	if g.programs == "" {
		return program(name)
	}
	return filepath.Join(g.programs, filepath.Base(program(name)))
}

// output is what a command wrote and how it ended.
type output struct {
	stdout, stderr string
	code           int
}

// run runs one of the programs to its end. gridctl is the submitter's.
func (g *grid) run(name string, args ...string) output {
	g.t.Helper()
	return g.runIn(g.dir, name, args...)
}

// command prepares one of the programs to run in a folder, on the submitter's host.
func (g *grid) command(dir, name string, args ...string) *exec.Cmd {
	g.t.Helper()
	cmd := exec.CommandContext(g.ctx, g.program(name), args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GRID_CONFIG="+g.path(g.submitter), "XDG_CACHE_HOME="+g.path("cache"))
	if g.on != nil {
		if err := g.on(cmd); err != nil {
			g.t.Fatal(err)
		}
	}
	return cmd
}

func (g *grid) runIn(dir, name string, args ...string) output {
	g.t.Helper()
	cmd := g.command(dir, name, args...)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	if g.ctx.Err() != nil {
		g.fatalf("%s %v: the test's time is up\n%s", name, args, stderr.String())
	}
	if ended := (*exec.ExitError)(nil); err != nil && !errors.As(err, &ended) {
		g.t.Fatal(err)
	}
	return output{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

// must runs a command that has to succeed.
func (g *grid) must(name string, args ...string) output {
	g.t.Helper()
	return g.exits(0, name, args...)
}

// exits runs a command that has to end with an exit code.
func (g *grid) exits(code int, name string, args ...string) output {
	g.t.Helper()
	out := g.run(name, args...)
	if out.code != code {
		g.fatalf("%s %v: exit code %d, expected %d\nstdout: %s\nstderr: %s", name, args, out.code, code, out.stdout, out.stderr)
	}
	return out
}

// says fails the test unless standard error has all the texts.
func (o output) says(t testing.TB, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(o.stderr, text) {
			t.Errorf("standard error lacks %q:\n%s", text, o.stderr)
		}
	}
}

// until asks for something until it is so.
func (g *grid) until(what string, so func() bool) {
	g.t.Helper()
	for began := time.Now(); !so(); began = time.Now() {
		// A check that starts a program would keep a core busy, so the pause grows with the check's duration.
		pause := min(max(look, 4*time.Since(began)), longestPause)
		select {
		case <-g.ctx.Done():
			g.fatalf("the test's time is up, waiting until %s", what)
		case <-time.After(pause):
		}
	}
}

// daemon is a coordinator or an agent. It may be started again after it ended.
type daemon struct {
	g       *grid
	program string
	name    string
	state   string
	flags   []string
	env     []string // beside the test's own
	// executable replaces the grid's build of the program. It is optional.
	executable string
	// on moves the daemon's process to another host; nil: it stays.
	on func(*exec.Cmd) error

	cmd   *exec.Cmd
	ended chan struct{} // closed when the process has ended
}

func (g *grid) daemon(program, name string, flags ...string) *daemon {
	d := &daemon{g: g, program: program, name: name, state: g.path(name), flags: flags}
	g.t.Cleanup(func() {
		d.kill()
		if g.t.Failed() {
			text := d.log()
			g.t.Logf("the log of %s:\n%s", d.name, text[max(0, len(text)-logTail):])
		}
	})
	return d
}

// start runs the daemon until it says where it listens.
func (d *daemon) start() {
	d.g.t.Helper()
	d.launch()
	d.g.until(d.name+" listens", func() bool {
		if d.hasEnded() {
			d.g.fatalf("%s does not start", d.name)
		}
		return d.listens()
	})
}

// listens reports whether the daemon that was launched last has said where it listens.
func (d *daemon) listens() bool { return d.addresses().PID == d.cmd.Process.Pid }

// launch starts the daemon's process.
func (d *daemon) launch() {
	d.g.t.Helper()
	log, err := os.OpenFile(d.logPath(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		d.g.t.Fatal(err)
	}
	defer log.Close() // The process has a copy.
	args := append([]string{"run", "--state", d.state, "--listen", "127.0.0.1:0"}, d.flags...)
	cmd, ended := exec.Command(cmp.Or(d.executable, d.g.program(d.program)), args...), make(chan struct{})
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = append(os.Environ(), d.env...)
	if d.on != nil {
		if err := d.on(cmd); err != nil {
			d.g.t.Fatal(err)
		}
	}
	if err := cmd.Start(); err != nil {
		d.g.t.Fatal(err)
	}
	go func() {
		defer close(ended)
		_ = cmd.Wait() // stop looks at the state; a process that was killed always gives an error.
	}()
	d.cmd, d.ended = cmd, ended
}

// addresses returns what the daemon says of itself; nothing when it does not run.
func (d *daemon) addresses() (a struct {
	Grid    string
	Metrics string
	ID      string
	PID     int
},
) {
	text, err := os.ReadFile(filepath.Join(d.state, "addresses.json"))
	if err == nil {
		err = json.Unmarshal(text, &a)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		d.g.t.Error(err)
	}
	return a
}

// kill ends the daemon as a power cut would.
func (d *daemon) kill() {
	if d.cmd == nil {
		return
	}
	d.g.killProcess(d.cmd.Process)
	<-d.ended
}

// killProcess kills a process unless it has ended.
func (g *grid) killProcess(process *os.Process) {
	if err := process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		g.t.Error(err)
	}
}

// hasEnded reports whether the process that was launched last has ended.
func (d *daemon) hasEnded() bool {
	select {
	case <-d.ended:
		return true
	default:
		return false
	}
}

// wasKilled reports whether the daemon, which has ended, ended by being killed.
func (d *daemon) wasKilled() bool {
	if runtime.GOOS == "windows" {
		return d.cmd.ProcessState.ExitCode() == 1 // what killing is there
	}
	return d.cmd.ProcessState.ExitCode() == -1
}

// stop asks the daemon to end, and returns how long that took.
func (d *daemon) stop() time.Duration {
	d.g.t.Helper()
	began := time.Now()
	if err := d.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		d.g.t.Fatal(err)
	}
	select {
	case <-d.ended:
	case <-d.g.ctx.Done():
		d.g.fatalf("%s does not stop", d.name)
	}
	if code := d.cmd.ProcessState.ExitCode(); code != 0 {
		d.g.t.Errorf("%s: exit code %d after SIGTERM", d.name, code)
	}
	return time.Since(began)
}

func (d *daemon) logPath() string { return d.g.path(d.name + ".log") }

func (d *daemon) log() string {
	text, err := os.ReadFile(d.logPath())
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		d.g.t.Error(err)
	}
	return string(text)
}

// put writes a file and its folders.
func (g *grid) put(path, text string) {
	g.t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		g.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		g.t.Fatal(err)
	}
}
