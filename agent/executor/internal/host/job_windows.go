package host

import (
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"time"
	"unsafe"

	gopsutil "github.com/shirou/gopsutil/v3/process"
	"golang.org/x/sys/windows"
)

const (
	// exitKilled is the exit code of killed processes, as with os.Process.Kill.
	exitKilled = 1
	// killPolls bounds the wait for killed processes. It counts polls instead of time, because the caller may be frozen.
	killPolls, killPollInterval = 10_000, time.Millisecond
	// maxListed exceeds the number of processes that any Job may have.
	maxListed = 4096

	messageMemoryLimit    = 10        // JOB_OBJECT_MSG_JOB_MEMORY_LIMIT
	cpuRateHardCap        = 0x1 | 0x4 // JOB_OBJECT_CPU_RATE_CONTROL_ENABLE and _HARD_CAP
	cpuRateOfWholeMachine = 10_000
)

// Job is a Job Object. Its processes and their descendants cannot leave it, and end when its creator does.
type Job struct {
	handle, events windows.Handle
	limits         windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION
	memoryLimit    uint64
	wasRefused     bool // Windows has reported a failed allocation
}

// NewJob creates an empty job for at most so many processes.
func NewJob(processes int) (*Job, error) {
	handle, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return nil, fmt.Errorf("create a job object: %w", err)
	}
	j := &Job{handle: handle}
	j.limits.BasicLimitInformation.ActiveProcessLimit = uint32(processes)
	if err := j.enforce(windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE | windows.JOB_OBJECT_LIMIT_ACTIVE_PROCESS |
		windows.JOB_OBJECT_LIMIT_DIE_ON_UNHANDLED_EXCEPTION); err != nil {
		return nil, errors.Join(err, j.Close())
	}
	return j, nil
}

func (j *Job) enforce(flags uint32) error {
	j.limits.BasicLimitInformation.LimitFlags |= flags
	return setJob(j, windows.JobObjectExtendedLimitInformation, &j.limits)
}

// setJob and queryJob pin their value, because x/sys takes its address as an integer.
func setJob[T any](j *Job, class uint32, value *T) error {
	var pinner runtime.Pinner
	pinner.Pin(value)
	defer pinner.Unpin()
	if _, err := windows.SetInformationJobObject(j.handle, class, uintptr(unsafe.Pointer(value)), uint32(unsafe.Sizeof(*value))); err != nil {
		return fmt.Errorf("configure a job object (class %d): %w", class, err)
	}
	return nil
}

func queryJob[T any](j *Job, class int32) (*T, error) {
	value := new(T)
	var pinner runtime.Pinner
	pinner.Pin(value)
	defer pinner.Unpin()
	return value, windows.QueryInformationJobObject(j.handle, class, uintptr(unsafe.Pointer(value)), uint32(unsafe.Sizeof(*value)), nil)
}

// Add puts a process into the job. It must not have started another process yet.
func (j *Job) Add(process windows.Handle) error {
	return windows.AssignProcessToJobObject(j.handle, process)
}

// LimitMemory bounds the committed memory of all processes together. Call it once, before Add.
//
// Windows does not guarantee the message that reports a refused allocation. Allocations therefore only fail an eighth above the
// limit, so that the peak shows an excess too. The caller must poll ExceededMemory, and end the job.
func (j *Job) LimitMemory(bytes uint64) (err error) {
	if j.events, err = windows.CreateIoCompletionPort(windows.InvalidHandle, 0, 0, 1); err != nil {
		return fmt.Errorf("create a completion port: %w", err)
	}
	j.memoryLimit, j.limits.JobMemoryLimit = bytes, uintptr(bytes+bytes/8)
	association := struct{ key, port windows.Handle }{port: j.events}
	return errors.Join(j.enforce(windows.JOB_OBJECT_LIMIT_JOB_MEMORY), setJob(j, windows.JobObjectAssociateCompletionPortInformation, &association))
}

// ExceededMemory reports whether the processes have used or requested more than LimitMemory allows, given their PeakMemory.
func (j *Job) ExceededMemory(peak uint64) bool {
	var message uint32
	var key, pid uintptr // job events have a process ID in place of a pointer
	for windows.GetQueuedCompletionStatus(j.events, &message, &key, (**windows.Overlapped)(unsafe.Pointer(&pid)), 0) == nil {
		j.wasRefused = j.wasRefused || message == messageMemoryLimit
	}
	return j.wasRefused || peak > j.memoryLimit
}

// limitCPU caps the processor share and fixes the priority where Windows allows it: Remote Desktop servers refuse the
// former, and the latter may need a privilege. Processes inherit a low priority in any case.
func (j *Job) limitCPU(cores int, p Priority) {
	rate := struct{ flags, rate uint32 }{cpuRateHardCap, uint32(cpuRateOfWholeMachine * min(1, (float64(cores)+0.05)/float64(runtime.NumCPU())))}
	_ = setJob(j, windows.JobObjectCpuRateControlInformation, &rate)
	limits := j.limits
	limits.BasicLimitInformation.LimitFlags |= windows.JOB_OBJECT_LIMIT_PRIORITY_CLASS
	limits.BasicLimitInformation.PriorityClass = priorityClass(p)
	_ = setJob(j, windows.JobObjectExtendedLimitInformation, &limits)
}

// CPU returns the CPU time of all processes that were ever in the job.
func (j *Job) CPU() (time.Duration, error) {
	accounting, err := queryJob[struct {
		user, kernel int64 // in steps of 100 ns
		_            [32]byte
	}](j, windows.JobObjectBasicAccountingInformation)
	return time.Duration(accounting.user+accounting.kernel) * 100, err
}

// PeakMemory returns the most memory that the processes had committed at one time.
func (j *Job) PeakMemory() (uint64, error) {
	limits, err := queryJob[windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION](j, windows.JobObjectExtendedLimitInformation)
	return uint64(limits.PeakJobMemoryUsed), err
}

func (j *Job) processes() ([]uintptr, error) {
	list, err := queryJob[struct {
		_, listed uint32
		pids      [maxListed]uintptr
	}](j, windows.JobObjectBasicProcessIdList)
	return list.pids[:list.listed], err
}

// Programs returns the file name of each process's program. It leaves out the console host, which Windows starts and ends by itself.
func (j *Job) Programs() (names []string, err error) {
	pids, err := j.processes()
	for _, pid := range pids {
		p := gopsutil.Process{Pid: int32(pid)}
		path, err := p.Exe()
		if err != nil { // It is just ending, and counts until it has ended.
			path = "unknown program"
		}
		if name := filepath.Base(path); !strings.EqualFold(name, "conhost.exe") {
			names = append(names, name)
		}
	}
	return names, err
}

// Kill ends all processes and waits until they are gone.
func (j *Job) Kill() error {
	for range killPolls {
		if pids, err := j.processes(); err != nil || len(pids) == 0 {
			return err
		}
		if err := windows.TerminateJobObject(j.handle, exitKilled); err != nil {
			return fmt.Errorf("terminate a job object: %w", err)
		}
		time.Sleep(killPollInterval)
	}
	return errors.New("killed processes did not end")
}

// Close ends the remaining processes without waiting for them.
func (j *Job) Close() error {
	err := windows.CloseHandle(j.handle)
	if j.events != 0 {
		err = errors.Join(err, windows.CloseHandle(j.events))
	}
	return err
}
