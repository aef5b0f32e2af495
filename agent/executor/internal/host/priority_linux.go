package host

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// ioprioIdle is IOPRIO_PRIO_VALUE(IOPRIO_CLASS_IDLE, 0) of linux/ioprio.h, and ioprioProcess its
	// IOPRIO_WHO_PROCESS.
	ioprioIdle    = 3 << 13
	ioprioProcess = 1
	// autogroup is where a session's niceness is: see sched(7). Of all processes that are not root's, one may set its own in
	// autogroupAgain.
	autogroup      = "/proc/self/autogroup"
	autogroupAgain = 100 * time.Millisecond

	taskFolder = "/proc/self/task"
)

// StepBack lowers the priority of this whole process, which has a session of its own, as far as the system lets it, and
// returns what it could not do. An idle process is also the first to go when memory runs out.
func StepBack(p Priority) error {
	err := errors.Join(eachThread(func(tid int) error { return stepBackThread(tid, p) }), stepBackSession(p))
	if p == Idle {
		err = errors.Join(err, os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0))
	}
	return err
}

// stepBackSession lowers what the session has. Outside of cgroups Linux divides processors among sessions first, each of
// which gets as much as any other: the priorities of threads count within one only. Who is not root has to wait for its
// turn while others do the same, which it does beside all else.
func stepBackSession(p Priority) error {
	f, err := os.OpenFile(autogroup, os.O_WRONLY, 0) // opened once: a sandbox's /proc is read-only by the time of a retry
	if errors.Is(err, fs.ErrNotExist) {
		return nil // this kernel knows no such thing
	} else if err != nil {
		return err
	}
	set := func() error {
		_, err := unix.Write(int(f.Fd()), []byte(strconv.Itoa(p.nice())))
		return err
	}
	if err := set(); !errors.Is(err, unix.EAGAIN) {
		return errors.Join(err, f.Close())
	}
	go func() { // which ends with the process at the latest; the kernel checks all else before it says this
		defer f.Close()
		for errors.Is(set(), unix.EAGAIN) {
			time.Sleep(autogroupAgain + rand.N(autogroupAgain))
		}
	}()
	return nil
}

// eachThread calls do for every thread of this process. Linux keeps a priority for each thread, and a new thread inherits
// its creator's, so the list is read again until it has no new threads.
func eachThread(do func(tid int) error) error {
	seen := make(map[string]bool)
	var failed error
	for fresh := true; fresh; {
		threads, err := os.ReadDir(taskFolder)
		if err != nil {
			return err
		}
		fresh = false
		for _, thread := range threads {
			folder := filepath.Join(taskFolder, thread.Name())
			if seen[folder] {
				continue
			}
			seen[folder], fresh = true, true
			tid, err := threadID(folder)
			if err == nil {
				err = do(tid)
			}
			if err != nil && !hasExited(folder) {
				failed = err
			}
		}
	}
	return failed
}

// threadID returns the ID that system calls expect for the thread with this folder in /proc. The folder's name is the ID in
// the PID namespace that mounted /proc, which differs in a sandbox. The last field of NSpid is the ID in the thread's own.
func threadID(folder string) (int, error) {
	status, err := os.ReadFile(filepath.Join(folder, "status"))
	if err != nil {
		return 0, err
	}
	id := filepath.Base(folder) // a kernel without PID namespaces has no NSpid line
	for line := range strings.Lines(string(status)) {
		if fields := strings.Fields(line); len(fields) > 1 && fields[0] == "NSpid:" {
			id = fields[len(fields)-1]
		}
	}
	return strconv.Atoi(id)
}

func hasExited(threadFolder string) bool {
	_, err := os.Stat(threadFolder)
	return errors.Is(err, fs.ErrNotExist)
}

func stepBackThread(tid int, p Priority) error {
	var errs []error
	if err := unix.Setpriority(unix.PRIO_PROCESS, tid, p.nice()); err != nil {
		errs = append(errs, fmt.Errorf("set nice: %w", err))
	}
	if p == Idle {
		attr := unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_IDLE}
		if err := unix.SchedSetAttr(tid, &attr, 0); err != nil {
			errs = append(errs, fmt.Errorf("set scheduling policy: %w", err))
		}
		if _, _, errno := unix.Syscall(unix.SYS_IOPRIO_SET, ioprioProcess, uintptr(tid), ioprioIdle); errno != 0 {
			errs = append(errs, fmt.Errorf("set I/O class: %w", errno))
		}
	}
	return errors.Join(errs...)
}
