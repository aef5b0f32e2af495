package sandbox_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"idlegrid/agent/executor"
	"idlegrid/agent/executor/internal/sandbox"
)

// helper returns a unit that runs helperMain.
func helper(args ...string) *executor.Unit {
	return command(append([]string{sandbox.Self, "helper"}, args...)...)
}

// helperMain does what a shell script cannot. It exits with 0 if the action succeeded, and with 1 if it was refused.
func helperMain(action string, args []string) int {
	number := func(i int) int {
		n, _ := strconv.Atoi(args[i])
		return n
	}
	var err error
	switch action {
	case "read":
		_, err = os.ReadFile(args[0])
	case "stat":
		_, err = os.Stat(args[0])
	case "chmod":
		err = os.Chmod(args[0], 0o600)
	case "truncate":
		err = os.Truncate(args[0], 0)
	case "dial":
		_, err = net.Dial(args[0], args[1])
	case "signal":
		err = unix.Kill(number(0), 0)
	case "prlimit":
		err = unix.Prlimit(number(0), unix.RLIMIT_CORE, &unix.Rlimit{}, nil)
	case "renice":
		err = unix.Setpriority(unix.PRIO_PROCESS, number(0), 19)
	case "socket":
		_, err = unix.Socket(number(0), unix.SOCK_DGRAM, number(1))
	case "ioctl": // on something that is no terminal: ENOTTY shows that the request got past the filter
		if err = unix.IoctlSetPointerInt(unix.Stdin, uint(number(0)), 0); errors.Is(err, unix.ENOTTY) {
			err = nil
		}
	case "addresses":
		err = printAddresses()
	case "setlink":
		err = setLoopbackLink()
	case "terminals": // opens args[0] pseudo-terminals
		for i := 0; i < number(0) && err == nil; i++ {
			_, err = unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY, 0)
		}
	case "memfd", "segment": // fills args[0] MiB that are not mapped, and waits args[1] ms
		err = map[string]func(int) error{"memfd": fillMemfd, "segment": fillSegments}[action](number(0))
		time.Sleep(time.Duration(number(1)) * time.Millisecond)
	case "namespace":
		cmd := exec.Command("true")
		cmd.SysProcAttr = &unix.SysProcAttr{Cloneflags: unix.CLONE_NEWUSER}
		err = cmd.Run()
	case "seccomp": // EINVAL shows that the call got past the filter
		if _, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_STRICT, 1, 0); errno != unix.EINVAL {
			err = errno
		}
	case "loopback":
		var l net.Listener
		if l, err = net.Listen("tcp", "localhost:0"); err == nil {
			_, err = net.Dial("tcp", l.Addr().String())
		}
	case "hold": // maps args[0] MiB, uses args[1] MiB and waits args[2] ms
		var memory []byte
		memory, err = unix.Mmap(-1, 0, number(0)<<20, unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_SHARED|unix.MAP_NORESERVE)
		clear(memory[:number(1)<<20])
		time.Sleep(time.Duration(number(2)) * time.Millisecond)
	case "unwaited":
		signal.Ignore(unix.SIGCHLD)
		_ = exec.Command("bash", "-c", args[0]).Run() // the kernel reaps the child, so waiting fails
	default:
		panic(action)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// TestCanaries tries each access to a stand-in twice: it must fail in the sandbox and succeed outside.
func TestCanaries(t *testing.T) {
	state, home := t.TempDir(), t.TempDir()
	t.Setenv("HOME", home)
	key := filepath.Join(state, "key.pem")
	must(t, os.WriteFile(key, []byte("secret"), 0o600))
	opened, err := os.Open(key)
	must(t, err)
	defer opened.Close()
	inherited, err := unix.FcntlInt(opened.Fd(), unix.F_DUPFD, 200) // without close-on-exec
	must(t, err)
	defer unix.Close(inherited)
	agent := exec.Command("sleep", "600")
	must(t, agent.Start())
	defer agent.Wait()
	defer agent.Process.Kill()
	pid := strconv.Itoa(agent.Process.Pid)
	listen := func(network, address string) string {
		l, err := net.Listen(network, address)
		must(t, err)
		t.Cleanup(func() { l.Close() })
		return l.Addr().String()
	}
	p := newPool(t, executor.Options{Scratch: filepath.Join(state, "scratch")})
	for _, access := range [][]string{
		{"signal", pid},
		{"prlimit", pid},
		{"renice", pid},
		{"read", "/proc/" + pid + "/environ"},
		{"read", key},
		{"stat", key},
		{"chmod", key},
		{"truncate", key},
		{"stat", home},
		{"read", "/proc/self/root/.." + key},
		{"read", fmt.Sprint("/proc/self/fd/", inherited)},
		{"dial", "unix", listen("unix", state+"/socket")},
		{"dial", "unix", listen("unix", "@"+state)},
		{"dial", "tcp", listen("tcp", "127.0.0.1:0")},
		{"socket", strconv.Itoa(unix.AF_NETLINK), strconv.Itoa(unix.NETLINK_KOBJECT_UEVENT)},
		{"socket", strconv.Itoa(unix.AF_NETLINK), strconv.Itoa(unix.NETLINK_GENERIC)},
		{"stat", newTerminal(t).Name()},
		{"ioctl", strconv.Itoa(unix.TIOCSETD)},
		{"ioctl", strconv.Itoa(unix.TIOCSTI)},
		{"namespace"},
		{"seccomp"},
	} {
		u := helper(access...)
		if r := run(t, p, program(), u); r.Outcome.ExitCode != 1 {
			t.Errorf("%q in the sandbox: exit code %d, %v", access, r.Outcome.ExitCode, r.Failure)
		}
		if out, err := exec.Command(u.Args[0], u.Args[1:]...).CombinedOutput(); err != nil {
			t.Errorf("%q outside the sandbox: %v: %s", access, err, out)
		}
	}
	expect(t, p, program(), helper("loopback"), "")
}

func TestUnitSeesLittle(t *testing.T) {
	t.Setenv("AGENT_SECRET", "1")
	expect(t, newPool(t, executor.Options{}), program(), shell(`
		for f in /root /var/lib /etc/shadow /sys/fs /.sandbox/staged /proc/1/fd/1 /proc/1/root/usr; do test ! -e $f || echo $f; done
		test "$(ls -A /home)" = grid
		for f in / /home /usr /etc /in /run/grid /proc/sys/kernel/core_pattern; do test ! -w $f || echo $f; done
		cat /proc/interrupts; grep -q btime /proc/stat; test "$(cat /proc/stat)" = "$(cat /proc/stat)"
		echo $AGENT_SECRET $(whoami) $(uname -n) $(ls /proc/self/fd) $(awk '/^Cap/ && $2 !~ /^0+$/' /proc/self/status)`), "grid sandbox 0 1 2 3\n")
}

// Later units inherit the limits and priorities of PID 1, which can be addressed by the ID of any of its threads.
func TestUnitCannotRestrictLaterUnits(t *testing.T) {
	p, prog := newPool(t, executor.Options{}), program()
	settings := shell(`prlimit --pid 1; cat /proc/self/limits; nice; taskset -p 1; stat -c %a /dev/pts /dev/pts/ptmx /dev/tty`)
	before := run(t, p, prog, settings)
	expect(t, p, prog, shell(`
		for id in $(ls /proc/1/task); do
			for change in "prlimit --fsize=10 --pid" "renice -n 19 -p" "taskset -p 1"; do
				if $change $id >&2; then echo $change $id; fi
			done
		done
		for f in /dev/pts /dev/pts/ptmx; do if chmod 0 $f; then echo chmod $f; fi; done
		ulimit -n 99; ulimit -n; prlimit --nofile=98 sh -c 'ulimit -n'`), "99\n98\n")
	expect(t, p, prog, settings, string(before.Outcome.Stdout))
}

func TestSelfTest(t *testing.T) {
	withAndWithoutCgroup(t, 1, func(t *testing.T, p *executor.Pool) {
		must(t, p.Allow(0))
		must(t, p.CheckNative(t.Context(), false))
		if err := p.CheckNative(t.Context(), true); (err == nil) != strings.HasPrefix(p.Yielding(), "cgroup2") {
			t.Errorf("yielding by %s: %v", p.Yielding(), err)
		}
	})
}

func TestProbeFailsWithoutSandbox(t *testing.T) {
	canaries, remove, err := sandbox.NewCanaries(t.TempDir())
	must(t, err)
	defer remove()
	reached, err := sandbox.Probe(canaries)
	must(t, err)
	for _, want := range []string{
		"the agent's files", "the agent's process", "local sockets", "the network", "writable system files",
		"the machine's terminals",
	} {
		if !slices.Contains(reached, want) {
			t.Errorf("the probe reached %q, but not %s", reached, want)
		}
	}
}
