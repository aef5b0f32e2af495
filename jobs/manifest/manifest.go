package manifest

import (
	"slices"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/lists"
)

// Version is the highest Manifest.MinVersion that this build knows how to run. It is part of every job's random seeds, so
// additions to the manifest are named in Manifest.Features instead of raising it.
const Version = 1

// The runtimes.
const (
	// RuntimeWasm runs a WebAssembly module with WASI preview 1.
	RuntimeWasm = "wasm"
	// RuntimeNative runs a command in an operating system sandbox.
	RuntimeNative = "native"
)

// WindowsPlatform is the only Windows platform with a native runtime.
const WindowsPlatform = "win-64"

// Manifest describes a job. Its encoded bytes are what the submitter signs and their hash is the job's ID,
// so it never changes once it was built.
type Manifest struct {
	Name         string
	Submitter    jobs.KeyID
	Runtime      string
	Program      jobs.Blob
	Args         []string // templates; for wasm without the program's name, for native the whole command line
	Env          []EnvVar // sorted by name; values are templates
	Stdin        jobs.Blob
	Inputs       jobs.Blob // an encoded list of Input
	Units        uint64
	Bundle       uint32 // units recorded together
	Quorum       uint32 // owners that must report the same outcome; only 1 is supported
	Memory       uint64 // bytes, a whole number of WebAssembly pages
	Timeout      time.Duration
	Checkpoint   time.Duration // see CheckpointEvery; 0: the default, NoCheckpoint: none
	Retries      uint32
	SuccessCodes []uint32 // ascending
	Combine      *Combine // nil: nothing to combine
	Created      time.Time
	Expires      time.Time // after it every peer refuses the job
	MinVersion   uint32
	Features     []string // an agent that lacks one of them leaves the job alone

	First     uint64   // the value of ${unit} in unit 0
	Seed      uint64   // selects a batch of random numbers
	Outputs   []string // globs and folders that narrow the result files; empty: all new files
	Cores     uint32   // native only; see UnitCores
	Platforms []string // where native commands run, by conda's names
	Rerun     *Rerun   // nil unless the job reruns units of another
	Priority  int32    // orders the jobs of one submitter: higher runs first
	// MaxFailures is the number of failed units at which the job is held, HoldIfFirstFail or NoFailureLimit. 0 is unset and
	// holds nothing, because a client that knows no holds would wait for such a job forever.
	MaxFailures int64
	// Copies limits the extra runs of a late unit: 1 to MaxCopies, or NoCopies. 0 is the default, MaxCopies.
	Copies int32
	// RequiredOutputs select result files as Outputs do. A unit fails unless each of them matches a file.
	RequiredOutputs []string
	// Folders exist in the working directory of a native unit, even if no input is in them.
	Folders []string
	// PrivatePackages is set if a conda package is not known to be public. Agents then delete the environment after the job.
	PrivatePackages bool
	// Avoid lists the agents that must not run the job; see CheckOf.
	Avoid []uint32
	// VerifyPercent is the share of the units that gridctl runs again before it seals the job. 0: it verifies nothing.
	VerifyPercent float64
	// Tolerance is the relative difference up to which verification takes two numbers in results for equal.
	Tolerance float64
	// Group is nil unless the job is confidential.
	Group *Group
	// Unobserved is set in every new native job. Without it, agents of earlier releases repeat some units to record their file lookups.
	Unobserved bool
	// MemoryCeiling is set if the submitter stated no memory limit. It is the most that Memory may grow to; see MemoryGrows.
	MemoryCeiling uint64
	// TimeoutIsDefault is set if the submitter stated no timeout. Timeout is then the grid's maximum, and says nothing about how
	// long a unit should take.
	TimeoutIsDefault bool
	// RestartFiles are the files, folders and globs from which a native program resumes by itself.
	RestartFiles []string
	// Nonce orders the jobs of one second, and gives equal ones different IDs. It affects neither seeds nor reuse keys.
	Nonce uint64
	// NoMail is set if a program reads the results through gridctl serve, so that its user has no command to type.
	NoMail bool
	// Region has the submitter's time zone and locale, as variables that Env overrides. It is not part of Identity.
	Region []EnvVar
	// StartFolder is the subfolder of the job's folder in which native units start, or "". Other paths are relative to the job's folder.
	StartFolder string
	// AbsolutePath is the submitter's path of the job's folder, if the units need it; see CanMountAt. It is not part of Identity.
	AbsolutePath string
	// Reused is how many units a subset leaves out. It is only displayed, and is 0 in the jobs of earlier releases.
	Reused uint32
}

// MaxRuns returns how many agents a steward may set to run one unit at the same time.
func (m *Manifest) MaxRuns() int {
	if m.Copies == 0 {
		return 1 + MaxCopies
	}
	return 1 + int(min(max(m.Copies, 0), MaxCopies))
}

// IsNative reports whether the units are native commands.
func (m *Manifest) IsNative() bool { return m.Runtime == RuntimeNative }

// UnitCores returns the number of cores that one unit takes.
func (m *Manifest) UnitCores() int { return max(1, int(m.Cores)) }

// EnvVar is one environment variable.
type EnvVar struct {
	Name  string
	Value string
}

// Combine says how the units' results become one. It runs once, at the submitter's, and knows no unit: its
// args are taken as they are.
type Combine struct {
	Program jobs.Blob
	Args    []string
	Native  bool // Args is a native command line, run with the job's packages and shared inputs
}

// Blobs returns the blobs that the manifest names: program, stdin, the list of inputs and the combine
// program, each once. The inputs themselves are named by the list only.
func (m *Manifest) Blobs() []jobs.Blob {
	all := []jobs.Blob{m.Program, m.Stdin, m.Inputs}
	if m.Combine != nil {
		all = append(all, m.Combine.Program)
	}
	return lists.Unique(slices.DeleteFunc(all, jobs.Blob.IsZero))
}

// CheckpointEvery returns how often a unit's state is saved; 0: never.
func (m *Manifest) CheckpointEvery() time.Duration {
	switch m.Checkpoint {
	case NoCheckpoint:
		return 0
	case 0:
		return DefaultCheckpoint
	default:
		return m.Checkpoint
	}
}

// Succeeded reports whether a unit that ended with this code counts as a success.
func (m *Manifest) Succeeded(exitCode uint32) bool {
	return slices.Contains(m.SuccessCodes, exitCode)
}

// Supported returns an error of kind jobs.Unsupported when the manifest asks for something that this build
// cannot do. Such a manifest is valid: it is kept and passed on, and never run here.
func (m *Manifest) Supported() error {
	switch {
	case m.MinVersion > Version:
		return jobs.Errorf(jobs.Unsupported, "job %s needs version %d of the grid, this is version %d",
			m.Name, m.MinVersion, Version)
	case m.Runtime != RuntimeWasm && !m.IsNative():
		return jobs.Errorf(jobs.Unsupported, "job %s needs the runtime %q, there are only %q and %q",
			m.Name, m.Runtime, RuntimeWasm, RuntimeNative)
	case m.Quorum != 1:
		return jobs.Errorf(jobs.Unsupported, "job %s needs %d equal outcomes a unit: not built yet",
			m.Name, m.Quorum)
	}
	if unknown := m.unknownFeatures(); len(unknown) > 0 {
		return jobs.Errorf(jobs.Unsupported, "job %s needs the feature %q: not in this version", m.Name, unknown[0])
	}
	if slices.Contains(m.Features, featureRoles) {
		return nil // The placeholders depend on the unit table; Table.Check verifies them.
	}
	return new(Table).Check(m)
}
