package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"idlegrid/jobs"
)

// trial is one run of the acceptance test.
type trial struct {
	runner
	system    system
	withR     bool
	withSleep bool

	agentPackage    string
	previousPackage string // optional
	toolPackages    []string
	installed       string // the package of the agent that may be installed now
	// findings are from the last run of doctor in this phase.
	findings []finding

	coordinator *exec.Cmd // nil until it has started
}

// newTrial checks that the test can run and would destroy nothing, and creates its temporary folder.
func newTrial(ctx context.Context, goos string, o options) (*trial, error) {
	t := &trial{runner: runner{ctx: ctx}, withR: o.withR, withSleep: o.withSleep}
	switch goos {
	case "windows":
		t.system = windows()
	case "darwin":
		if o.withSleep {
			return nil, jobs.WithHint(jobs.Errorf(jobs.Unsupported, "--with-sleep: the grid can wake only Linux and Windows PCs"), "leave the flag out")
		}
		t.system = macOS(&t.runner)
	default:
		if _, err := exec.LookPath("dpkg"); err != nil {
			return nil, jobs.Errorf(jobs.Unsupported, "on Linux, this test installs the deb package, and needs dpkg")
		}
		t.system = debian(&t.runner)
	}
	if err := t.findPackages(o); err != nil {
		return nil, err
	}
	if !isAdministrator() {
		return nil, jobs.WithHint(errors.New("this test installs a service"), "run it as an administrator")
	}
	if err := t.checkUnused(); err != nil {
		return nil, err
	}
	var err error
	t.dir, err = os.MkdirTemp("", "gridaccept-")
	t.env = []string{"GRID_CONFIG=" + filepath.Join(t.dir, "login")}
	return t, err
}

func (t *trial) findPackages(o options) (err error) {
	agentSuffix := fmt.Sprintf(t.system.agentPackage, runtime.GOARCH)
	if t.agentPackage, err = findPackage(o.packages, "gridagent", agentSuffix); err != nil {
		return err
	}
	for _, name := range []string{"gridcoordinator", "gridctl"} {
		file, err := findPackage(o.packages, name, fmt.Sprintf(t.system.toolPackage, runtime.GOARCH))
		if err != nil {
			return err
		}
		t.toolPackages = append(t.toolPackages, file)
	}
	if o.previous != "" {
		t.previousPackage, err = findPackage(o.previous, "gridagent", agentSuffix)
	}
	return err
}

// checkUnused refuses a PC that has or had an agent, because the test deletes the agent's state folder.
func (t *trial) checkUnused() error {
	const hint = "the test would delete that agent's key and data; use another PC, or run gridagent doctor on this one"
	for _, path := range []string{t.system.state, t.system.agent} {
		if _, err := os.Lstat(path); err == nil {
			return jobs.WithHint(fmt.Errorf("%s exists", path), hint)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if t.hasService() {
		return jobs.WithHint(errors.New("the service gridagent is installed"), hint)
	}
	return nil
}

func (t *trial) hasService() bool { return t.runAll(t.system.service) == nil }

// tool returns the path of the unpacked gridctl or gridcoordinator.
func (t *trial) tool(name string) string {
	return filepath.Join(t.dir, "tools", t.system.tools, name+filepath.Ext(t.system.agent))
}

// unpackTools gives a phase fresh tools, without a grid.
func (t *trial) unpackTools() error {
	t.findings = nil
	for _, folder := range []string{"tools", "grid", "login"} {
		if err := os.RemoveAll(filepath.Join(t.dir, folder)); err != nil {
			return err
		}
	}
	tools := filepath.Join(t.dir, "tools")
	if err := os.Mkdir(tools, 0o700); err != nil {
		return err
	}
	for _, file := range t.toolPackages {
		if err := t.system.unpack(file, tools); err != nil {
			return fmt.Errorf("%s: %w", filepath.Base(file), err)
		}
	}
	return nil
}

// startGrid starts a new grid with a coordinator on loopback, and logs in as a submitter.
func (t *trial) startGrid() error {
	if err := t.checkUnused(); err != nil { // An earlier phase may have failed to remove its agent.
		return err
	}
	program := t.tool("gridcoordinator")
	if _, err := t.run(program, "init", "--state", "grid"); err != nil {
		return err
	}
	cmd := exec.Command(program, "run", "--state", "grid", "--listen", "127.0.0.1:0", "--dns-name", "localhost")
	cmd.Dir = t.dir
	if err := cmd.Start(); err != nil {
		return err
	}
	t.coordinator = cmd
	if err := t.await(func() error { return t.runAll([]string{program, "status", "--state", "grid"}) }); err != nil {
		return err
	}
	login, err := t.newToken("--role", "submitter", "--owner", "acceptance")
	if err != nil {
		return err
	}
	return t.runAll([]string{t.tool("gridctl"), "login", login})
}

func (t *trial) newToken(args ...string) (string, error) {
	out, err := t.run(t.tool("gridcoordinator"), append([]string{"token", "--state", "grid"}, args...)...)
	return strings.TrimSpace(out), err
}

func (t *trial) stopGrid() error {
	if t.coordinator == nil {
		return nil
	}
	cmd := t.coordinator
	t.coordinator = nil
	if err := cmd.Process.Kill(); err != nil {
		return err
	}
	if err := cmd.Wait(); !errors.As(err, new(*exec.ExitError)) {
		return err
	}
	return nil
}

func (t *trial) close() error { return errors.Join(t.stopGrid(), os.RemoveAll(t.dir)) }
