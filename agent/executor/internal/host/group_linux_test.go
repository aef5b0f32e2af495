package host

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"idlegrid/agent/internal/cgroup"
	"idlegrid/jobs/testenv"
)

// TestGroupSaysWhy: where a cgroup cannot be had, signals do, and the reason is told.
func TestGroupSaysWhy(t *testing.T) {
	g := OpenGroup(t.TempDir(), Idle) // a folder that is none
	if got := g.String(); !strings.HasPrefix(got, "SIGSTOP, SCHED_IDLE (") || !strings.Contains(got, "cgroup.freeze") {
		t.Errorf("it yields by %s", got)
	}
	if got := OpenGroup("", Low).String(); got != "SIGSTOP, nice 5" {
		t.Errorf("it yields by %s", got)
	}
	if err := OpenGroup(filepath.Join(t.TempDir(), "none"), Idle).Close(); err != nil {
		t.Error(err)
	}
}

// TestGroupOfEachDay: an agent that begins anew after a night, in the same process, divides the cgroup that it was given,
// and not the part of it that it has been in since the first day.
func TestGroupOfEachDay(t *testing.T) {
	noCgroup := func(err error) {
		testenv.Root(t)
		testenv.Missing(t, "cannot create and enter a cgroup v2: %v", err)
	}
	home, _, err := cgroup.Own("/")
	if err != nil {
		noCgroup(err)
	}
	given, err := os.MkdirTemp(home, "idlegrid-test-")
	if err != nil {
		noCgroup(err)
	}
	enter := func(folder string) error { return write(folder, "cgroup.procs", strconv.Itoa(os.Getpid())) }
	t.Cleanup(func() {
		if err := enter(home); err != nil {
			t.Error(err)
		}
		for _, part := range []string{cgroup.AgentPart, cgroup.UnitsPart, ""} {
			if err := os.Remove(filepath.Join(given, part)); err != nil {
				t.Error(err)
			}
		}
	})
	if err := enter(given); err != nil {
		noCgroup(err)
	}
	if err := unix.Setxattr(given, "user.delegate", []byte{'1'}, 0); err != nil && os.Getuid() == 0 {
		noCgroup(err)
	}
	for day := range 3 {
		g := OpenGroup("", Idle)
		if own, _, err := cgroup.Own("/"); err != nil || own != filepath.Join(given, cgroup.AgentPart) || !strings.HasPrefix(g.String(), "cgroup2 ") {
			t.Errorf("on day %d it yields by %s, and is in %s: %v", day, g, own, err)
		}
		if err := g.Close(); err != nil {
			t.Error(err)
		}
	}
}
