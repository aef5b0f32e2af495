package worker

import (
	"context"
	"io"
	"log/slog"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/liveoutput"
	"idlegrid/agent/internal/worker/checkpoints"
	"idlegrid/agent/internal/worker/link"
	"idlegrid/agent/internal/worker/outbox"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/steward"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// Options are the dependencies of a Worker.
type Options struct {
	Slots   int    // units at once, at least one
	Memory  uint64 // bytes that the machine has; 0: unknown
	Author  Author
	Storage Storage
	Pool    Pool

	Runner  Runner
	Runtime string // the Runner's WebAssembly runtime, named in reports
	// CanRun returns why this machine cannot run a job, whatever its owner allows. It is optional.
	CanRun func(*manifest.Manifest) error
	// CanInstall returns why this machine cannot run native jobs with packages. It is optional, and blocks while a self-test runs.
	CanInstall func() error
	// Overhead returns the CPU time that the agent has used for everything but units. It is optional, and is called at most
	// once a second, while work is leased.
	Overhead func() time.Duration
	// KeptAwake returns the total time for which the grid has kept this PC awake. It is optional, and must not block.
	KeptAwake func() time.Duration
	// Output, if set, receives the text that running units print.
	Output *liveoutput.Board

	Hooks Hooks
	Log   *slog.Logger
}

// Author is the agent's identity in reports and checkpoints.
type Author = outbox.Author

// Runner runs units. An error is a fault of this agent; a unit's failure is in the result.
//
// A Runner may also have the method Speed() uint32, and those of evicter and pauser, as executor.Pool does.
type Runner interface {
	Prepare(ctx context.Context, p *executor.Program) error
	Run(ctx context.Context, p *executor.Program, u *executor.Unit) (executor.Result, error)
	// Allow lets the n oldest units run and freezes the others, including those that start later. It returns when they are
	// frozen. A frozen unit's timeout does not run. An error means that units were killed because they could not be frozen.
	Allow(n int) error
}

// Storage is where the worker keeps records and blobs.
type Storage struct {
	Store *records.Store
	Dir   *blobs.Dir
	Blobs Blobs
	// Rereplicate copies the pack of a journalled report to its current holders, and returns their receipts.
	Rereplicate func(ctx context.Context, report jobs.Digest) ([]record.Envelope, error)
	// NetworkRate returns the bytes a second at which blobs can travel, or 0 if no bound is known. It is optional.
	NetworkRate func() int64
	// Disk returns why nothing can be written, or nil.
	Disk func() error
	// Scratch is a folder for checkpoints until they are in Dir, and for the packed or decrypted inputs of running units. If it
	// is empty, no checkpoints are made and no confidential jobs run.
	Scratch string
}

// Blobs moves blobs between this agent and others.
type Blobs interface {
	// Fetch copies a blob into the local store from one of the members.
	Fetch(ctx context.Context, claim blobs.Claim, blob jobs.Blob, from []peer.Member) error
	// CopyRange writes a range of a blob, which is here or at one of the members, without storing it.
	CopyRange(ctx context.Context, job jobs.JobID, r blobs.Range, from func() []peer.Member, restart func() (io.Writer, error)) (remote bool, err error)
	outbox.Replicator
	checkpoints.Replicator
}

// Pool is how the worker reaches other agents.
type Pool struct {
	Members func() []peer.Member
	Dial    func(address string, id jobs.AgentID) (grpc.ClientConnInterface, error)
	Steward link.LocalSteward
	Lease   steward.Lease // zero: the defaults
	// CheckStewards is link.Options.Check.
	CheckStewards func(jobs.ShardID)
}

// Hooks report the worker's activity. All are optional, and none may block.
type Hooks struct {
	// Working reports when the first unit or installation starts, and when the last one ends. Kept units do not count.
	Working func(bool)
	// Started reports that units of a job start.
	Started func(records.Job)
	// Ended reports a unit with a result.
	Ended func(Ended)
	// Interrupted reports a run without a result. memory is its peak in bytes; 0: unknown.
	Interrupted func(job records.Job, cpu time.Duration, memory uint64)
	// Checkpointed reports the CPU time that such a run has left in its last checkpoint.
	Checkpointed func(cpu time.Duration)
	// Kept reports the CPU time that a successful unit did not repeat, because it was kept in memory after its lease was released.
	Kept func(saved time.Duration)
	// Copied reports the CPU time of a run, with or without a result, that was a copy of another agent's run until it ended.
	Copied func(cpu time.Duration)
	// Moved counts the bytes that were fetched for a job, and those of its checkpoints. It is called concurrently.
	Moved func(job records.Job, in, out int64)
}

func (h *Hooks) setDefaults() {
	if h.Working == nil {
		h.Working = func(bool) {}
	}
	if h.Started == nil {
		h.Started = func(records.Job) {}
	}
	if h.Checkpointed == nil {
		h.Checkpointed = func(time.Duration) {}
	}
	if h.Kept == nil {
		h.Kept = func(time.Duration) {}
	}
	if h.Copied == nil {
		h.Copied = func(time.Duration) {}
	}
	if h.Ended == nil {
		h.Ended = func(Ended) {}
	}
	if h.Interrupted == nil {
		h.Interrupted = func(records.Job, time.Duration, uint64) {}
	}
	if h.Moved == nil {
		h.Moved = func(records.Job, int64, int64) {}
	}
}

// Ended describes a unit with a result.
type Ended struct {
	Job     records.Job
	Unit    uint64
	Times   jobs.Times
	Failure jobs.Failure // zero: it succeeded
	Memory  uint64       // peak bytes; 0: unknown
	Bytes   int          // of its outcome
}
