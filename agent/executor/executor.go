package executor

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"idlegrid/agent/executor/internal/child"
	"idlegrid/agent/executor/internal/host"
	"idlegrid/agent/executor/internal/sandbox"
	"idlegrid/agent/executor/internal/selftest"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// marker is the environment variable that makes this program an executor child. Its value is the child's
// role and priority.
const marker = "IDLEGRID_EXECUTOR"

const (
	markerLow  = "low"
	markerIdle = "idle"
	// markerSandbox precedes the priority of a sandbox's first process.
	markerSandbox = "sandbox-"
	// The self-test and the package installer run as units in a sandbox.
	markerProbe    = "probe"
	markerJobProbe = "job-probe"
	markerInstall  = "install"
	// markerTestProgram is for the copy of this program in the self-test's package.
	markerTestProgram = "test-program"
)

// Main must be called first by the main function of every program that runs units. It returns at once,
// unless this process is an executor child: then it never returns.
func Main() {
	switch os.Getenv(marker) {
	case markerLow:
		child.Serve(host.Input(), os.Stdout, host.Low)
	case markerIdle:
		child.Serve(host.Input(), os.Stdout, host.Idle)
	case markerSandbox + markerLow:
		sandbox.Serve(host.Low)
	case markerSandbox + markerIdle:
		sandbox.Serve(host.Idle)
	case markerProbe:
		os.Exit(probeMain(os.Args[1:]))
	case markerJobProbe:
		os.Exit(jobProbeMain())
	case markerTestProgram:
		fmt.Print(selftest.ProgramOutput)
		os.Exit(0)
	case markerInstall:
		os.Exit(installMain(os.Args[1:]))
	}
}

// Program is what units are run of. It must not change once it was given to a Pool; two Programs with the
// same content are one.
type Program struct {
	Path   string      // of the module
	Digest jobs.Digest // of the module: other bytes are not run
	Memory uint64      // bytes of linear memory that a unit may have
	Inputs []File      // what /in shows
	Stdin  string      // path of the file that is standard input; empty: none
	Limits Limits
	// StdinDigest is to Stdin what File.Digest is to an input.
	StdinDigest jobs.Digest

	// Runtime is RuntimeWasm (or empty) or RuntimeNative. A native program has no Path, its Digest identifies the job,
	// and its Memory covers all processes of a unit. No sandbox is shared between digests.
	Runtime string
	// MemoryCeiling, if set, is the most that the caller will give a native unit that fails for exceeding Memory. Java's heap follows
	// it, because a Java program that runs out of heap is not killed, and may even succeed with a wrong result.
	MemoryCeiling uint64
	// Cores is how many slots one unit takes; 0 means 1. It also sets the thread variables of native units.
	Cores int
	// Outputs are folders, or globs with **, that select the result files. Empty: all new files.
	Outputs []string
	// RequiredOutputs select result files too. A unit fails unless each of them matches a file.
	RequiredOutputs []string
	// RestartFiles are the files, folders and globs from which a native program resumes by itself. With them, a checkpoint is a
	// copy of the running unit's files and output, and exit code 85 has no special meaning.
	RestartFiles []string
	// Folders exist in the working directory of a native unit, even if no input is in them.
	Folders []string
	// StartFolder and AbsolutePath are those of manifest.Manifest.
	StartFolder, AbsolutePath string
	// Packages are the environment of a native program, in link order, with wheels last.
	Packages []Package
	// FetchPackages, if set, returns Packages with their sources. It is called only if they have to be installed, so Packages
	// need none.
	FetchPackages func(context.Context) ([]Package, error)
	// Job, unless zero, is the job that uses Packages; see Pool.SetLiveJobs.
	Job jobs.JobID
	// PrivatePackages is set if a conda package among Packages is not public.
	PrivatePackages bool
	// Confidential keeps compiled code from other jobs, and has it deleted when Job has ended.
	Confidential bool
	// Command is the first word of a native program's command line, if it is the same for all units. Prepare checks
	// that it exists.
	Command string
}

// The values of Program.Runtime.
const (
	RuntimeWasm   = "wasm"
	RuntimeNative = "native"
)

// Package is a conda package or a Python wheel.
type Package struct {
	Name   string // file name, with its extension
	Source string // path on this machine
	Blob   jobs.Blob
}

// File is a file in /in.
type File struct {
	Path   string // as the guest sees it: clean, slash-separated, relative to /in
	Source string // where its bytes lie on this machine
	Size   int64
	// Executable lets native units execute the file. Source needs no execute permission.
	Executable bool
	// PrefersCopy makes one of Program.Inputs a copy instead of a hard link, as a small file of Unit.Inputs is.
	PrefersCopy bool
	// Digest, unless zero, lets the pool detect damage to the file. Run then returns ErrSource instead of a result.
	Digest jobs.Digest
}

// Extent is the part of a file of this machine that has the content of one of a unit's files.
type Extent struct {
	Offset, Size int64
	// CRC32C, unless zero, is the checksum of bytes that the caller has verified against their digest. The pool then detects damage
	// with it, and does not hash them again.
	CRC32C uint32
}

// Limits bound what one unit may write. A zero field means the default.
type Limits struct {
	Stdout   int64 // bytes
	Stderr   int64 // bytes
	OutBytes int64 // of all files in /out
	OutFiles int64 // files and folders in /out
	Disk     int64 // bytes of all files that a native unit writes, temporary ones included
}

// The default limits.
const (
	DefaultStdout   = 16 << 20
	DefaultStderr   = 1 << 20
	DefaultOutBytes = 64 << 20
	DefaultOutFiles = 1000
	DefaultDisk     = 10 << 30
	// Native units keep their files on disk, so their results may be larger.
	DefaultNativeOutBytes = 960 << 20 // with both streams and the paths, within record.MaxStreamedOutcome
	DefaultNativeOutFiles = 10_000
)

// limits returns the program's limits, with the defaults of its runtime.
func (p *Program) limits() Limits {
	l := p.Limits
	if p.Runtime == RuntimeNative {
		l.OutBytes = cmp.Or(max(l.OutBytes, 0), DefaultNativeOutBytes)
		l.OutFiles = cmp.Or(max(l.OutFiles, 0), DefaultNativeOutFiles)
	}
	return l.withDefaults()
}

func (l Limits) withDefaults() Limits {
	set := func(v *int64, to int64) {
		if *v <= 0 {
			*v = to
		}
	}
	set(&l.Stdout, DefaultStdout)
	set(&l.Stderr, DefaultStderr)
	set(&l.OutBytes, DefaultOutBytes)
	set(&l.OutFiles, DefaultOutFiles)
	set(&l.Disk, DefaultDisk)
	return l
}

// same reports whether a child that is loaded with p can run units of q.
func (p *Program) same(q *Program) bool {
	if p == nil || q == nil || p == q {
		return p == q
	}
	return p.Path == q.Path && p.Digest == q.Digest && p.Memory == q.Memory && p.Stdin == q.Stdin && p.StdinDigest == q.StdinDigest &&
		p.MemoryCeiling == q.MemoryCeiling && p.Limits == q.Limits && sameFiles(p.Inputs, q.Inputs) && p.Runtime == q.Runtime && p.Cores == q.Cores &&
		p.StartFolder == q.StartFolder && p.AbsolutePath == q.AbsolutePath &&
		p.Command == q.Command && slices.Equal(p.Outputs, q.Outputs) && slices.Equal(p.Packages, q.Packages) &&
		slices.Equal(p.RequiredOutputs, q.RequiredOutputs) && slices.Equal(p.Folders, q.Folders) && slices.Equal(p.RestartFiles, q.RestartFiles)
}

// sameFiles is slices.Equal with a shortcut for copies of one Program, which may share thousands of inputs.
func sameFiles(a, b []File) bool {
	return len(a) > 0 && len(a) == len(b) && &a[0] == &b[0] || slices.Equal(a, b)
}

// Unit is one run of a program.
type Unit struct {
	Args []string          // wasm: without the program's name, which is "program"; native: the whole command line
	Env  []manifest.EnvVar // all of it: nothing of this process's environment is seen
	Seed [32]byte          // of the random numbers
	// Inputs are this unit's own files, in addition to Program.Inputs.
	Inputs []File
	// Extents locates some of Inputs and Stdin within their files, by digest. Only native units may have them.
	Extents map[jobs.Digest]Extent
	// Stdin, unless empty, replaces Program.Stdin.
	Stdin string
	// StdinDigest is to Stdin what File.Digest is to an input.
	StdinDigest jobs.Digest
	// Timeout ends the unit, 0: never. Starting a child is no part of it, nor is the time in which it is frozen. Of the runs
	// before, from whose checkpoint it goes on, their CPU time counts: more is not known of them.
	Timeout time.Duration
	// Succeeded says which exit codes are a success; nil: 0 is.
	Succeeded func(code uint32) bool

	// Resume is what the unit goes on from; nil: it begins. If it cannot, Run returns a *ResumeError. One without
	// files begins, too, and says only from which Sequence and CPU to count on.
	Resume *Checkpoint
	// Save takes the unit's checkpoints, one about every Interval and one as soon as it can be made after Now
	// receives or is closed; nil: none is made. A program may be unable to give any. The unit waits for Save when it
	// has much to say.
	Save     func(Checkpoint)
	Interval time.Duration // 0: only when Now says so
	Now      <-chan struct{}
	// Lost reports whether the whole state is gone that changes would be given of, so that the next checkpoint has to be a
	// whole one; nil: it never is.
	Lost     func() bool
	Folder   string                 // where the files of checkpoints are written
	Progress func(fraction float64) // what the program says of itself, from 0 to 1; nil: nobody listens
	// Started, if set, is called when the child is ready and gets the unit.
	Started func()
	// Used, if set, gets a measurement every MeterInterval, on the systems that report CPU times.
	Used func(Usage)
	// ReplacesRun, if set, is called when the unit has succeeded. If it reports true, standard error gets a jobs.CopyLine.
	ReplacesRun func() bool
	// Frozen is told that the unit does not go on, or does: when it starts, and whenever Pool.Allow changes that. It
	// must return at once and not call the Pool. nil: nobody listens.
	Frozen func(frozen bool)
	// Output, if set, receives standard output and standard error as the unit writes them. It must not keep data, and the
	// unit waits for it.
	Output func(data []byte, stderr bool)
	// Spool lets a large outcome go to a temporary file, Result.Spooled, instead of Result.Outcome. Without it an outcome is
	// limited to record.MaxOutcome.
	Spool bool
}

// Result is what became of a unit. A unit that failed has an outcome too: what it wrote until then. With an error there
// is nothing but the CPU time that the unit used until it was ended.
type Result struct {
	Outcome record.Outcome
	Failure jobs.Failure // zero: the unit succeeded
	Times   jobs.Times
	// Memory is the peak bytes of linear memory, or of all native processes; 0 if the executor was lost. For a run that was
	// cancelled or dropped, it is the memory of the executor's processes at that moment.
	Memory uint64
	// Killed reports that the system or a user of this machine caused the crash, by killing the executor or a process of the
	// unit. Usually the machine ran out of memory, of which the unit need not have used much.
	Killed bool
	// Spooled, unless nil, holds the outcome, and Outcome has only the exit code. The caller must release it.
	Spooled *SpooledOutcome
}

// UnusableError says that no unit of the program can run, here or anywhere, and how each would fail.
type UnusableError struct {
	Failure jobs.Failure
	Killed  bool // as in Result: another time it may well be usable
}

// Error returns the failure's text.
func (e *UnusableError) Error() string { return "unusable program: " + e.Failure.String() }

// wazeroVersion is the version in go.mod; a test compares them. The build information has it too, but not in
// every kind of build, and the name stands in signed reports.
const wazeroVersion = "1.12.0"

// Runtime returns the name and version of what runs the units, such as "wazero 1.12.0".
func Runtime() string { return "wazero " + wazeroVersion }
