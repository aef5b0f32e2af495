package host

import (
	"os/exec"
	"strconv"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"idlegrid/jobs/testenv"
)

// startPinned runs a script on one processor, until the test ends.
func startPinned(t *testing.T, script string) (pid int) {
	var allowed unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		t.Fatal(err)
	}
	cpu := 0
	for !allowed.IsSet(cpu) {
		cpu++
	}
	cmd := exec.CommandContext(t.Context(), "taskset", "--cpu-list", strconv.Itoa(cpu), "sh", "-c", script)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return unix.Kill(-cmd.Process.Pid, unix.SIGKILL) }
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { t.Log(cmd.Wait()) })
	return cmd.Process.Pid
}

func TestCoreWaits(t *testing.T) {
	testenv.Slow(t)
	const spin = "while :; do :; done"
	const fourSpinners = "for i in 1 2 3 4; do " + spin + " & done; wait"
	single, sleeper, crowd := startPinned(t, spin), startPinned(t, "sleep 100"), startPinned(t, fourSpinners)
	waits := map[int]*CoreWaits{single: {}, sleeper: {}, crowd: {}}
	measure := func(pid int) (waited, cpu time.Duration) {
		cpu = TreeCPU(pid) - waits[pid].perCore
		return waits[pid].Waited(pid, TreeCPU(pid), time.Hour), cpu
	}
	time.Sleep(500 * time.Millisecond)
	for pid := range waits {
		measure(pid)
	}
	began := time.Now()
	time.Sleep(time.Second)
	if waited, cpu := measure(single); waited <= cpu {
		t.Errorf("a process beside four others waited %s, and ran %s", waited, cpu)
	}
	if waited, _ := measure(sleeper); waited > time.Since(began)/4 {
		t.Errorf("a sleeping process waited %s", waited)
	}
	// Each of these waits for most of the time, but mainly for the other three.
	if waited, cpu := measure(crowd); waited+cpu > time.Since(began)*5/4 {
		t.Errorf("four processes waited %s and ran %s, within %s", waited, cpu, time.Since(began))
	}
}

func BenchmarkCoreWaits(b *testing.B) {
	var w CoreWaits
	for b.Loop() {
		w.Waited(unix.Getpid(), 0, time.Hour)
	}
}
