package sandbox_test

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// newTerminal returns the device of a new pseudo-terminal outside the sandbox.
func newTerminal(t *testing.T) *os.File {
	master, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC, 0)
	must(t, err)
	t.Cleanup(func() { must(t, unix.Close(master)) })
	must(t, unix.IoctlSetPointerInt(master, unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetUint32(master, unix.TIOCGPTN)
	must(t, err)
	device, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	must(t, err)
	t.Cleanup(func() { must(t, device.Close()) })
	return device
}

func TestPseudoTerminals(t *testing.T) {
	p, prog := newPool(t, executor.Options{}), program()
	expect(t, p, prog, helper("terminals", "64"), "")
	expectFailure(t, run(t, p, prog, helper("terminals", "65")), jobs.FailureExit, "exit code 1")
	if _, err := exec.LookPath("script"); err != nil {
		testenv.Missing(t, "%v", err)
	}
	expect(t, p, prog, command("script", "-qec", "tty >/dev/tty", "/dev/null"), "/dev/pts/0\r\n")
}

// The test repeats itself in a process with a controlling terminal, as gridctl has.
func TestUnitCannotOpenTheAgentsTerminal(t *testing.T) {
	const variable = "IDLEGRID_TEST_IN_TERMINAL"
	p := newPool(t, executor.Options{})
	if os.Getenv(variable) != "" {
		const open = `if : </dev/tty; then echo opened; fi`
		if out, err := exec.Command("bash", "-c", open).Output(); string(out) != "opened\n" {
			t.Fatalf("outside the sandbox: %q, %v", out, err)
		}
		expect(t, p, program(), shell(open), "")
		return
	}
	self, err := os.Executable()
	must(t, err)
	cmd := exec.Command(self, "-test.run=^"+t.Name()+"$")
	cmd.Env, cmd.Stdin = append(os.Environ(), variable+"=1"), newTerminal(t)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
