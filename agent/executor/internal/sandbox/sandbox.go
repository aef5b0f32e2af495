package sandbox

import (
	"time"

	"idlegrid/agent/executor/internal/child"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// Paths as a unit sees them on Linux. Only Self also applies on Windows.
const (
	InputDir       = "/in"
	EnvironmentDir = "/env"
	WorkDir        = "/work"
	OutputDir      = "/out"
	TempDir        = "/tmp"
	HomeDir        = "/home/grid"
	CheckpointDir  = "/checkpoint"
	// StopFile exists while the agent asks for a checkpoint.
	StopFile = "/run/grid/stop"
	// Self is the command that runs this program as a unit, for the self-test and the package installer.
	Self = "/proc/self/exe"
	// SystemPath is the search path for programs installed on the machine.
	SystemPath = "/usr/local/bin:/usr/bin:/bin"
)

const (
	// ExitCheckpoint is the exit code of a program that has saved its state and wants to be restarted.
	ExitCheckpoint = 85
	// ExitCannotStart is the exit code of a command that cannot start, as in shells.
	ExitCannotStart = 127
	// MaxTasks limits the processes and threads of a sandbox.
	MaxTasks = 1024
)

func failure(kind gridv1.FailureKind, text string) *gridv1.Failure {
	return &gridv1.Failure{Kind: kind, Text: child.Text(text)}
}

// exitFailure is the failure of a unit that exceeded a limit on files or left unusable ones.
func exitFailure(err error) *gridv1.Failure {
	return failure(gridv1.FailureKind_FAILURE_KIND_EXIT, err.Error())
}

func micros(d time.Duration) uint64 { return uint64(max(d, 0).Microseconds()) }

// MemoryText describes the failure of a unit that exceeded its memory limit.
func MemoryText(limit uint64) string {
	return jobs.MemoryExceededText(limit) + "; raise memory: in the job file"
}

// BackgroundTime is how long a unit's other processes may keep running after its command has exited.
const BackgroundTime = 10 * time.Second
