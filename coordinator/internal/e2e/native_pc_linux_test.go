package e2e_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"idlegrid/jobs/testenv"
)

// delegateCgroup creates a cgroup v2 as systemd does for a service with Delegate=yes.
func delegateCgroup(t *testing.T) *os.File {
	t.Helper()
	testenv.Root(t)
	root := "/sys/fs/cgroup"
	if _, err := os.Stat(root + "/cgroup.controllers"); err != nil {
		root += "/unified"
	}
	dir, err := os.MkdirTemp(root, "idlegrid-test-")
	if err != nil {
		testenv.Missing(t, "cannot create a cgroup: %v", err)
	}
	group, err := os.Open(dir)
	if err := errors.Join(err, unix.Setxattr(dir, "trusted.delegate", []byte("1"), 0)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		group.Close()
		if out, err := exec.Command("find", dir, "-type", "d", "-delete").CombinedOutput(); err != nil {
			t.Errorf("remove the cgroup: %v: %s", err, out)
		}
	})
	return group
}

// anyUnit reports whether a file matches in the cgroup of one of an agent's units.
func anyUnit(group *os.File, file string, matches func(string) bool) bool {
	paths, _ := filepath.Glob(filepath.Join(group.Name(), "units", "*", file))
	return slices.ContainsFunc(paths, func(path string) bool {
		text, _ := os.ReadFile(path) // A cgroup may vanish meanwhile.
		return matches(string(text))
	})
}

func hasFrozenUnit(group *os.File) bool {
	return anyUnit(group, "cgroup.events", func(text string) bool { return strings.Contains(text, "frozen 1") })
}

// TestNativeJobOnAPC checks that the owner's input freezes a native unit's whole cgroup, and that the unit finishes later.
func TestNativeJobOnAPC(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	group, g := delegateCgroup(t), newGrid(t)
	p := g.addPCWith(office, "native: true\n", func(cmd *exec.Cmd) error {
		cmd.SysProcAttr = &syscall.SysProcAttr{UseCgroupFD: true, CgroupFD: int(group.Fd())}
		return nil
	})
	g.awaitEligible(1)
	// The sandboxes of the self-test have child processes too.
	isSleep := func(pid string) bool {
		name, _ := os.ReadFile("/proc/" + pid + "/comm") // A process may end meanwhile.
		return string(name) == "sleep\n"
	}
	g.submit(g.nativeJob("pc", "sh -c 'sleep 10 & wait; echo done'", 1, "memory: 64MiB"))
	g.until("the unit has a child process", func() bool {
		return anyUnit(group, "cgroup.procs", func(text string) bool { return slices.ContainsFunc(strings.Fields(text), isSleep) })
	})
	p.types()
	g.until("the unit is frozen", func() bool { return hasFrozenUnit(group) })
	p.locks()
	if out := g.must("gridctl", "results", "pc", "--wait", "--concat").stdout; out != "done\n" {
		t.Errorf("the unit printed %q", out)
	}
	p.stopHelper()
	p.agent.stop()
}
