package sandbox

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// maxWatched bounds the descriptors that a killWatcher holds.
const maxWatched = 256

// shells are the programs that only wait while a command runs in their foreground.
var shells = []string{"sh", "dash", "bash", "ash", "ksh", "zsh", "busybox"}

// killWatcher notices when SIGKILL from outside ends a process of a unit other than its first. The parent often ignores that,
// as a shell does in a pipeline, and the unit would succeed with a partial result.
//
// Programs also kill their own children, and Linux does not reveal the sender of a signal. So a death counts only if the kernel's
// OOM killer was active at that time, or if the victim was a foreground command of the unit's shell script. Exit statuses of other
// processes' children are available since Linux 6.15. Before that, any exit that coincides with the OOM killer counts.
type killWatcher struct {
	// oomKills returns how many processes the kernel has killed for lack of memory, on the whole machine.
	oomKills func() uint64
	// exitStatus returns the status of a process that has been reaped, if the kernel keeps it.
	exitStatus func(pidfd int) (status unix.WaitStatus, known bool)

	watched map[int]*watchedProcess
	// oomKillsBefore are the counts at the last two polls, the older first. A victim may take a while to exit.
	oomKillsBefore [2]uint64
}

type watchedProcess struct {
	pidfd      int
	name       string
	foreground bool
}

func newKillWatcher() *killWatcher {
	return &killWatcher{oomKills: readOOMKills, exitStatus: readExitStatus}
}

func readOOMKills() uint64 { return readProcFile("", "vmstat").numberAfter("oom_kill ") }

func readExitStatus(pidfd int) (unix.WaitStatus, bool) {
	info := unix.PidfdInfo{Mask: unix.PIDFD_INFO_EXIT}
	err := unix.IoctlPidfdInfo(pidfd, &info)
	return unix.WaitStatus(info.Exit_code), err == nil && info.Mask&unix.PIDFD_INFO_EXIT != 0
}

// watch adds the unit's current processes, given by their status files. first is the unit's first process, whose end is known.
func (w *killWatcher) watch(processes map[int]procFile, first int) {
	if len(w.watched) == 0 {
		if len(processes) < 2 && processes[first] != "" {
			return
		}
		count := w.oomKills()
		w.watched, w.oomKillsBefore = map[int]*watchedProcess{}, [2]uint64{count, count}
	}
	for pid, status := range processes {
		p := w.watched[pid]
		if p == nil && pid != first && len(w.watched) < maxWatched {
			if pidfd, err := unix.PidfdOpen(pid, 0); err == nil { // else it has just ended
				p = &watchedProcess{pidfd: pidfd}
				w.watched[pid] = p
			}
		}
		if p != nil && status != "" {
			p.name, p.foreground = status.name(), inForeground(pid, processes, first) && !hasCPULimit(pid)
		}
	}
}

// inForeground reports whether only shells that wait for it lie between a process and the unit's first process. A shell starts
// background commands with SIGINT ignored, or in a process group of their own.
func inForeground(pid int, processes map[int]procFile, first int) bool {
	for range len(processes) { // Reused process IDs could form a cycle.
		status := processes[pid]
		if status.number("NSpgid") != processes[first].number("NSpgid") || status.ignores(unix.SIGINT) {
			return false
		}
		pid = int(status.number("PPid"))
		program, err := os.Readlink(filepath.Join("/proc", strconv.Itoa(pid), "exe"))
		if err != nil || !slices.Contains(shells, filepath.Base(program)) {
			return false
		}
		if pid == first {
			return true
		}
	}
	return false
}

// hasCPULimit reports whether the kernel may kill a process on the unit's own request, as after "ulimit -t".
func hasCPULimit(pid int) bool {
	var limit unix.Rlimit
	return unix.Prlimit(pid, unix.RLIMIT_CPU, nil, &limit) == nil && limit.Max != unix.RLIM_INFINITY
}

// victim returns the name of a watched process that was killed from outside since the last call, and whether there is one.
func (w *killWatcher) victim() (name string, found bool) {
	if len(w.watched) == 0 {
		return "", false
	}
	var ended []*watchedProcess
	for pid, p := range w.watched {
		if errors.Is(unix.PidfdSendSignal(p.pidfd, 0, nil, 0), unix.ESRCH) {
			ended = append(ended, p)
			delete(w.watched, pid)
		}
	}
	count := w.oomKills()
	outOfMemory := count != w.oomKillsBefore[0]
	w.oomKillsBefore = [2]uint64{w.oomKillsBefore[1], count}
	for _, p := range ended {
		status, known := w.exitStatus(p.pidfd)
		killed := known && status.Signaled() && status.Signal() == unix.SIGKILL
		if killed && p.foreground || outOfMemory && (killed || !known) {
			name, found = p.name, true
		}
		closeAll(new(int32(p.pidfd)))
	}
	return name, found
}

func (w *killWatcher) close() {
	for _, p := range w.watched {
		closeAll(new(int32(p.pidfd)))
	}
	w.watched = nil
}
