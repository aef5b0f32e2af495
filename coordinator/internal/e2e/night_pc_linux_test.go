package e2e_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

const (
	wakePolicy   = "wake: true\n"
	nativePolicy = "native: true\n"
	// noTimer is a timer spacing with which a PC's alarm is hours away, so that only a packet can wake it.
	noTimer = 24 * time.Hour
	// maxTimerDelay is how late a timer may be for the agent to be sure to recognise it. It leaves a later resume to the owner.
	maxTimerDelay = time.Minute
)

// nightOffice is a grid on a lan, with PCs that sleep. The test's commands run on the coordinator's host.
type nightOffice struct {
	*grid
	t      *testing.T
	lan    *lan
	server *lanHost
	pcs    []*sleepingPC
	began  time.Time
	abort  context.CancelFunc // ends the test's waits
}

func newNightOffice(t *testing.T) *nightOffice {
	t.Helper()
	o := &nightOffice{t: t, lan: newLAN(t), began: time.Now()}
	o.grid, o.server = o.lan.newGrid(patience)
	o.ctx, o.abort = context.WithCancel(o.ctx)
	return o
}

// logf adds a line to the timeline that a failed test shows.
func (o *nightOffice) logf(format string, args ...any) {
	o.t.Helper()
	o.t.Logf("%5.1fs %s", time.Since(o.began).Seconds(), fmt.Sprintf(format, args...))
}

// wakeup is one resume of a PC.
type wakeup struct {
	packetFrom netip.Addr    // not valid if the PC's timer caused the resume
	late       time.Duration // for how long the test has held the timer beyond its time
}

func (w wakeup) String() string {
	if w.packetFrom.IsValid() {
		return "a magic packet from " + w.packetFrom.String()
	}
	return "its timer"
}

// sleepingPC is the hardware and the system around a real agent. While it sleeps, its processes are stopped and it has no IP
// address. It continues only when a magic packet with its MAC address arrives, or the agent's alarm is due. It has no sleep
// timeout: it sleeps when the test calls sleep, or when the agent asks logind.
type sleepingPC struct {
	*lanHost
	office *nightOffice
	agent  *daemon
	logind *mockLogind
	cgroup string
	button chan struct{}
	// timerHeld postpones the PC's timer. See maxTimerDelay.
	timerHeld atomic.Bool

	mu     sync.Mutex // guards record
	record sleepRecord
}

type sleepRecord struct {
	asleep     bool
	alarm      time.Time // of the last sleep; zero if the agent set none
	wakeups    []wakeup
	selfSleeps int // sleeps that the agent asked for
}

// addPC starts a one-core PC.
func (o *nightOffice) addPC(name string, subnet byte, policy string, timerSpacing time.Duration) *sleepingPC {
	o.t.Helper()
	group := delegateCgroup(o.t)
	p := &sleepingPC{lanHost: o.lan.addHost(subnet), office: o, logind: newMockLogind(o.t), cgroup: group.Name(), button: make(chan struct{}, 1)}
	root := o.path(name + "-system") // It shows an idle machine without a battery, whatever else the test machine does.
	o.put(filepath.Join(root, "proc", "meminfo"), "MemTotal: 8388608 kB\nMemAvailable: 7340032 kB\n")
	for _, file := range []string{"stat", "diskstats"} {
		text, err := os.ReadFile(filepath.Join("/proc", file))
		if err != nil {
			o.t.Fatal(err)
		}
		o.put(filepath.Join(root, "proc", file), string(text))
	}
	p.agent = o.daemon("gridagent", name, "--cores", "1", "--listen", p.addr.String()+":4781",
		"--signals-root", root, "--signals-bus", p.logind.address, "--timer-spacing", timerSpacing.String())
	p.agent.env = []string{"DBUS_SYSTEM_BUS_ADDRESS=" + p.logind.address} // in case any code ignores --signals-bus
	p.agent.on = func(cmd *exec.Cmd) error {
		// A stopped process in the test's own process group would get SIGHUP if that group were orphaned.
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL, UseCgroupFD: true, CgroupFD: int(group.Fd())}
		return p.command(cmd)
	}
	o.must("gridagent", "join", "--state", p.agent.state, o.token("--class", office))
	o.put(filepath.Join(p.agent.state, "policy.yaml"), quick+policy)
	p.agent.start()

	ctx, cancel := context.WithCancel(o.ctx)
	var running sync.WaitGroup
	running.Go(func() {
		if err := p.run(ctx); ctx.Err() == nil {
			o.t.Errorf("%s: %v", name, err)
			o.abort()
		}
	})
	o.t.Cleanup(func() {
		cancel()
		running.Wait()
		p.switchOff()
	})
	o.pcs = append(o.pcs, p)
	return p
}

// switchOff kills the PC's processes, and waits until its cgroup can be removed.
func (p *sleepingPC) switchOff() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if !p.agent.hasEnded() {
		p.agent.signal(processTree(p.agent.cmd.Process.Pid), syscall.SIGKILL)
	}
	err := poll(ctx, func() bool {
		events, err := os.ReadFile(filepath.Join(p.cgroup, "cgroup.events"))
		return err == nil && strings.Contains(string(events), "populated 0")
	})
	if err != nil {
		p.office.t.Errorf("%s still has processes: %v", p.agent.name, err)
	}
}

// poll is grid.until for goroutines other than the test's.
func poll(ctx context.Context, done func() bool) error {
	for !done() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(look):
		}
	}
	return nil
}

func (p *sleepingPC) state() sleepRecord {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.record
}

func (p *sleepingPC) update(change func(*sleepRecord)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.record)
}

// sleep puts the PC to sleep, as its power plan would.
func (p *sleepingPC) sleep() {
	p.office.t.Helper()
	before := len(p.state().wakeups)
	p.button <- struct{}{}
	p.office.until(p.agent.name+" sleeps", func() bool {
		s := p.state()
		return s.asleep || len(s.wakeups) > before
	})
}

// awaitWakeup returns the cause of the PC's first resume.
func (p *sleepingPC) awaitWakeup() wakeup {
	p.office.t.Helper()
	p.office.until(p.agent.name+" wakes", func() bool { return len(p.state().wakeups) > 0 })
	return p.state().wakeups[0]
}

// run takes the PC through its sleeps, until ctx ends or an error occurs.
func (p *sleepingPC) run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-p.agent.ended:
			return fmt.Errorf("the agent has ended: %s", p.agent.cmd.ProcessState)
		case <-time.After(time.Second / 2):
			if err := p.restorePriorities(); err != nil {
				return err
			}
			continue
		case <-p.button:
		case <-p.logind.suspended:
			p.office.logf("%s asks logind to suspend", p.agent.name)
			p.update(func(r *sleepRecord) { r.selfSleeps++ })
		}
		if err := p.sleepOnce(ctx); err != nil {
			return err
		}
	}
}

// restorePriorities gives units and installers a normal share of the CPU. A real PC has idle cores for them. Here, their idle
// priority would make them wait for minutes behind everything else that the test machine runs.
func (p *sleepingPC) restorePriorities() error {
	var failures []error
	for _, pid := range p.unitProcesses("") {
		failures = append(failures, os.WriteFile(fmt.Sprintf("/proc/%d/autogroup", pid), []byte("0"), 0))
		threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
		failures = append(failures, err)
		for _, thread := range threads {
			if id, err := strconv.Atoi(thread.Name()); err == nil {
				failures = append(failures, unix.SchedSetAttr(id, &unix.SchedAttr{Policy: unix.SCHED_NORMAL}, 0))
			}
		}
	}
	// A process may have ended, and a kernel may lack autogroups.
	return errors.Join(slices.DeleteFunc(failures, func(err error) bool { return errors.Is(err, os.ErrNotExist) || errors.Is(err, unix.ESRCH) })...)
}

func (p *sleepingPC) sleepOnce(ctx context.Context) error {
	// Unlike logind, the mock waits for the delay lock without a limit, so that a slow test machine changes nothing.
	if err := poll(ctx, func() bool { return p.logind.hasSleepLock("delay") }); err != nil {
		return err
	}
	if err := p.logind.prepareForSleep(true); err != nil {
		return err
	}
	if err := poll(ctx, func() bool { return !p.logind.hasSleepLock("delay") }); err != nil {
		return err
	}
	stopped, err := p.stopProcesses(ctx)
	if err != nil {
		return err
	}
	adapter, err := p.listen()
	if err != nil {
		return err
	}
	defer adapter.Close()
	alarm, err := alarmOf(p.agent.cmd.Process.Pid)
	if err := errors.Join(err, p.disconnect()); err != nil {
		return err
	}
	p.office.logf("%s sleeps", p.agent.name)
	p.update(func(r *sleepRecord) { r.asleep, r.alarm = true, alarm })

	cause, err := p.awaitPacketOrAlarm(ctx, adapter, alarm)
	if err != nil {
		return err
	}
	p.office.logf("%s is woken by %s", p.agent.name, cause)
	p.update(func(r *sleepRecord) { r.asleep, r.wakeups = false, append(r.wakeups, cause) })
	if err := p.connect(); err != nil {
		return err
	}
	p.agent.signal(stopped, syscall.SIGCONT)
	return p.logind.prepareForSleep(false)
}

// stopProcesses stops the agent, and then those of its descendants that are not stopped yet. It returns them, the agent last.
func (p *sleepingPC) stopProcesses(ctx context.Context) ([]int, error) {
	agent := p.agent.cmd.Process.Pid
	p.agent.signal([]int{agent}, syscall.SIGSTOP)
	if err := poll(ctx, func() bool { return isStopped(agent) }); err != nil {
		return nil, err
	}
	children := slices.DeleteFunc(descendantsOf(agent), isStopped)
	p.agent.signal(children, syscall.SIGSTOP)
	return append(children, agent), nil
}

// unitProcesses returns the processes in the cgroups of the PC's units whose command line contains a text.
func (p *sleepingPC) unitProcesses(text string) (pids []int) {
	lists, _ := filepath.Glob(filepath.Join(p.cgroup, "units", "*", "cgroup.procs")) // The pattern is valid.
	for _, list := range lists {
		members, _ := os.ReadFile(list) // A cgroup or a process may end meanwhile.
		for member := range strings.FieldsSeq(string(members)) {
			command, _ := os.ReadFile(filepath.Join("/proc", member, "cmdline"))
			if pid, err := strconv.Atoi(member); err == nil && strings.Contains(string(command), text) {
				pids = append(pids, pid)
			}
		}
	}
	return pids
}

func isStopped(pid int) bool {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	return err == nil && strings.Contains(string(status), "\nState:\tT")
}

func (p *sleepingPC) awaitPacketOrAlarm(ctx context.Context, adapter *os.File, alarm time.Time) (wakeup, error) {
	packet := make([]byte, packetSize)
	for ctx.Err() == nil {
		if !alarm.IsZero() && !time.Now().Before(alarm) && !p.timerHeld.Load() {
			return wakeup{late: time.Since(alarm)}, nil
		}
		if err := adapter.SetReadDeadline(time.Now().Add(4 * look)); err != nil {
			return wakeup{}, err
		}
		size, err := adapter.Read(packet)
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			return wakeup{}, err
		}
		if from, ok := p.magicPacketSender(packet[:size]); ok {
			return wakeup{packetFrom: from}, nil
		}
	}
	return wakeup{}, ctx.Err()
}

var timerInfo = regexp.MustCompile(`(?s)clockid: (\d+)\nticks: (\d+)\n.*it_value: \((\d+), (\d+)\)`)

// alarmOf returns when a process's timer on CLOCK_REALTIME_ALARM is due, or zero if it has none. See proc_pid_fdinfo(5).
func alarmOf(pid int) (time.Time, error) {
	for _, fd := range descriptorsOf(pid, "anon_inode:[timerfd]") {
		info, err := os.ReadFile(fmt.Sprintf("/proc/%d/fdinfo/%s", pid, fd))
		if err != nil {
			return time.Time{}, err
		}
		var clock, expirations, seconds, nanoseconds int64
		fields := timerInfo.FindStringSubmatch(string(info))
		if _, err := fmt.Sscan(strings.Join(fields[min(1, len(fields)):], " "), &clock, &expirations, &seconds, &nanoseconds); err != nil {
			return time.Time{}, fmt.Errorf("read the timer %q: %w", info, err)
		}
		if clock == unix.CLOCK_REALTIME_ALARM && expirations+seconds+nanoseconds > 0 {
			return time.Now().Add(time.Duration(seconds)*time.Second + time.Duration(nanoseconds)), nil
		}
	}
	return time.Time{}, nil
}
