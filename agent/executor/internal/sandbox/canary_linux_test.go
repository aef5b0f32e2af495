package sandbox_test

import (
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
		_, err = unix.Socket(number(0), unix.SOCK_DGRAM, 0)
	case "namespace":
		cmd := exec.Command("true")
		cmd.SysProcAttr = &unix.SysProcAttr{Cloneflags: unix.CLONE_NEWUSER}
		err = cmd.Run()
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
		{"socket", strconv.Itoa(unix.AF_NETLINK)},
		{"namespace"},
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
		for f in /home /root /var/lib /etc/shadow /sys/fs /.sandbox/staged /proc/1/fd/1 /proc/1/root/usr; do test ! -e $f || echo $f; done
		for f in / /usr /etc /in /run/grid /proc/sys/kernel/core_pattern; do test ! -w $f || echo $f; done
		cat /proc/interrupts; grep -q btime /proc/stat; test "$(cat /proc/stat)" = "$(cat /proc/stat)"
		echo $AGENT_SECRET $(whoami) $(uname -n) $(ls /proc/self/fd) $(awk '/^Cap/ && $2 !~ /^0+$/' /proc/self/status)`), "grid sandbox 0 1 2 3\n")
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
	for _, want := range []string{"the agent's files", "the agent's process", "local sockets", "the network", "writable system files"} {
		if !slices.Contains(reached, want) {
			t.Errorf("the probe reached %q, but not %s", reached, want)
		}
	}
}
