package e2e_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"idlegrid/coordinator/internal/admission"
)

// ownerCommand returns an action that runs gridagent for a PC, and returns all its output.
func (p *pc) ownerCommand(args ...string) func() string {
	return func() string {
		out := p.g.run("gridagent", append(args, "--state", p.agent.state)...)
		return strings.TrimSpace(out.stdout + out.stderr)
	}
}

// action makes a browser action of a function that may fail.
func action(t *testing.T, do func() error) func() string {
	return func() string {
		if err := do(); err != nil {
			t.Fatal(err)
		}
		return ""
	}
}

func TestBrowserPanel(t *testing.T) {
	t.Parallel() // Each PC needs 30 s before it works.
	browser := newBrowser(t)
	g := emptyGrid(t, patience)
	g.put(filepath.Join(g.coordinator.state, admission.ConfigFile), "organisation: Müller & Co\n")
	g.openPage()
	p := g.addPCWith(office, "hours: {sun: all}\n", nil)
	p.locks()
	g.submit(g.job("a-very-long-name-"+strings.Repeat("x", 44), 1, 4_000_000_000_000, ""))
	p.works("the owner is away")
	pauseFile := filepath.Join(p.agent.state, "pause.json")
	restart := func(end func()) func() string {
		return func() string {
			p.stopHelper()
			end()
			p.agent.start()
			p.startHelper()
			return ""
		}
	}
	browser.run(g, "panel.mjs", map[string]string{}, browserActions{
		"link": p.ownerCommand("panel", "--print"), "pause": p.ownerCommand("pause"), "why": p.ownerCommand("why"),
		"policy": p.ownerCommand("policy", "show", "-o", "json"), "status": p.ownerCommand("status", "-o", "json"),
		"set one core":  p.ownerCommand("policy", "set", "away.cores", "1"),
		"break saving":  action(t, func() error { return errors.Join(os.Remove(pauseFile), os.Mkdir(pauseFile, 0o700)) }),
		"repair saving": action(t, func() error { return os.Remove(pauseFile) }),
		"hang":          action(t, func() error { return p.agent.cmd.Process.Signal(syscall.SIGSTOP) }),
		"continue":      action(t, func() error { return p.agent.cmd.Process.Signal(syscall.SIGCONT) }),
		"restart":       restart(func() { p.agent.stop() }), "crash": restart(p.agent.kill),
	})
}

// TestBrowserPanelFreezesANativeUnit has an agent and an owner with ordinary accounts, of which only the agent's may write to the cgroups.
func TestBrowserPanelFreezesANativeUnit(t *testing.T) {
	t.Parallel() // Each PC needs 30 s before it works.
	browser := newBrowser(t)
	group, g := delegateCgroup(t), newGrid(t)
	p := g.joinPC(office, "native: true\n")
	program := g.path("gridagent")
	const handOver = `install -m 755 "$1" "$2"; chmod o+x "$3" "$3/.." "$4"; chown -R "$7:$7" "$4" "$5" "$6"`
	cmd := exec.Command("sh", "-ec", handOver, "sh", g.program("gridagent"), program, g.path(), p.agent.state, p.root, group.Name(), fmt.Sprint(serviceUID))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	p.agent.executable, p.agent.on = program, func(cmd *exec.Cmd) error {
		runAsUser(cmd, serviceUID, group)
		return nil
	}
	p.agent.start()
	p.startHelper()
	p.locks()
	g.submit(g.nativeJob("sleeper", "sh -c 'sleep 600 & wait'", 1, "memory: 64MiB"))
	hasSleep := func(procs string) bool {
		return slices.ContainsFunc(strings.Fields(procs), func(pid string) bool {
			name, _ := os.ReadFile("/proc/" + pid + "/comm") // A process may end meanwhile.
			return string(name) == "sleep\n"
		})
	}
	g.until("the unit has a child process", func() bool { return anyUnit(group, "cgroup.procs", hasSleep) })

	session := loginSession(t, filepath.Dir(group.Name()), ownerUID)
	asOwner := func(args ...string) func() string {
		return func() string {
			cmd := exec.CommandContext(g.ctx, program, append(args, "--state", p.agent.state)...)
			runAsUser(cmd, ownerUID, session)
			out, err := cmd.CombinedOutput()
			if err != nil {
				return fmt.Sprintf("%v: %s", err, out)
			}
			return strings.TrimSpace(string(out))
		}
	}
	await := func(what string, so func() bool) func() string {
		return func() string {
			g.until(what, so)
			return ""
		}
	}
	browser.run(g, "panel_native.mjs", map[string]string{}, browserActions{
		"link": asOwner("panel", "--print"), "pause": asOwner("pause"),
		"await frozen": await("the unit's cgroup is frozen", func() bool { return hasFrozenUnit(group) }),
		"await thawed": await("the unit runs again", func() bool { return !hasFrozenUnit(group) && anyUnit(group, "cgroup.procs", hasSleep) }),
		"hang":         action(t, func() error { return p.agent.cmd.Process.Signal(syscall.SIGSTOP) }),
		"continue":     action(t, func() error { return p.agent.cmd.Process.Signal(syscall.SIGCONT) }),
	})
	p.stopHelper()
	p.agent.stop()
}

// runAsUser makes a command run with a user's ID in a cgroup.
func runAsUser(cmd *exec.Cmd, uid uint32, group *os.File) {
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uid, Gid: uid}, UseCgroupFD: true, CgroupFD: int(group.Fd())}
}

// loginSession creates the cgroup that logind would create for a user's session, below the root of the cgroups.
func loginSession(t *testing.T, path string, uid int) *os.File {
	t.Helper()
	for _, name := range []string{"user.slice", fmt.Sprintf("user-%d.slice", uid), fmt.Sprintf("session-test%d.scope", os.Getpid())} {
		path = filepath.Join(path, name)
		if err := os.Mkdir(path, 0o755); errors.Is(err, fs.ErrExist) {
			continue
		} else if err != nil {
			t.Fatal(err)
		}
		created := path
		t.Cleanup(func() {
			if err := os.Remove(created); err != nil {
				t.Error(err)
			}
		})
	}
	session, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { session.Close() })
	return session
}
