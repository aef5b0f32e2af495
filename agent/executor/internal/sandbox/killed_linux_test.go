package sandbox_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// needExitStatuses skips a test on kernels that do not keep the exit status of a reaped process.
func needExitStatuses(t *testing.T) {
	cmd := exec.Command("true")
	must(t, cmd.Start())
	pidfd, err := unix.PidfdOpen(cmd.Process.Pid, 0)
	must(t, err)
	defer unix.Close(pidfd)
	must(t, cmd.Wait())
	info := unix.PidfdInfo{Mask: unix.PIDFD_INFO_EXIT}
	if err := unix.IoctlPidfdInfo(pidfd, &info); err != nil || info.Mask&unix.PIDFD_INFO_EXIT == 0 {
		t.Skip("needs Linux 6.15")
	}
}

// descendantNamed returns the ID of a process of this test's sandboxes, or 0.
func descendantNamed(t *testing.T, parent int, name string) int {
	lists, err := filepath.Glob("/proc/" + strconv.Itoa(parent) + "/task/*/children")
	must(t, err)
	for _, list := range lists {
		children, _ := os.ReadFile(list) // empty if the thread has ended
		for child := range strings.FieldsSeq(string(children)) {
			pid, err := strconv.Atoi(child)
			must(t, err)
			if comm, _ := os.ReadFile("/proc/" + child + "/comm"); string(comm) == name+"\n" {
				return pid
			}
			if pid = descendantNamed(t, pid, name); pid != 0 {
				return pid
			}
		}
	}
	return 0
}

func TestKilledCommandOfAScriptIsNotASuccess(t *testing.T) {
	testenv.Slow(t)
	needExitStatuses(t)
	withAndWithoutCgroup(t, 1, func(t *testing.T, p *executor.Pool) {
		for _, script := range []string{`./producer 600 | wc -l`, `set -o pipefail; ./producer 600 | wc -l`, `n=$(./producer 600); sleep 600`} {
			u := command("bash", "-c", "cp /bin/sleep producer; (sleep 2; echo) & "+script)
			kill := sync.OnceFunc(func() {
				if pid := descendantNamed(t, os.Getpid(), "producer"); pid == 0 {
					t.Error("the producer does not run")
				} else {
					must(t, unix.Kill(pid, unix.SIGKILL))
				}
			})
			u.Output = func([]byte, bool) { kill() }
			r := run(t, p, program(), u)
			if expectFailure(t, r, jobs.FailureCrash, `"producer" was killed`); !r.Killed {
				t.Errorf("%s: the unit is blamed", script)
			}
		}
	})
}

func TestUnitMayKillItsOwnProcesses(t *testing.T) {
	scripts := []string{
		`sleep 600 & sleep 1; kill -9 $!; wait`,
		`(sleep 600 | cat) & sleep 1; kill -9 $(cat /proc/$!/task/$!/children); wait`,
		`timeout -s KILL 1 sh -c 'sleep 600 | cat' | cat`,
		`timeout --foreground -s KILL 1 sleep 600`,
		`(ulimit -t 1; while :; do :; done)`,
		`sleep 600 & sleep 1`,
	}
	p := newPool(t, executor.Options{Slots: len(scripts)})
	for i, script := range scripts {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			t.Parallel()
			u := command("bash", "-c", script+"; echo done")
			u.Timeout = 2 * time.Minute
			expect(t, p, program(), u, "done\n")
		})
	}
}
