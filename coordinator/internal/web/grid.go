package web

import (
	"context"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/accounts"
	"idlegrid/coordinator/internal/browse"
	"idlegrid/coordinator/internal/costs"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/timing"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

// Grid is what the page shows, as the coordinator knows it. Its functions may be called at the same time.
type Grid struct {
	ID   string                // of the grid, for its pages' heads
	Jobs func() ([]Job, error) // the live ones within MaxEndedJobs, the newest first; it must not block
	// Find returns the live jobs whose IDs have a prefix, including those that Jobs leaves out.
	Find func(prefix string) ([]Job, error)
	// Details returns what there is to know of a job. It may ask agents.
	Details func(context.Context, jobs.JobID) (*Details, error)
	Members func() []peer.Member
	Revoked func(jobs.KeyID) bool // who has no part in the grid any more
	// Machines returns the inventory, and Groups the names of each machine's groups. Only operators may see more than counts.
	Machines func() []*gridv1.EnrolledMachine
	Groups   func() (map[jobs.AgentID][]string, error)
	// Rollout returns the state of the upgrade through the grid, for operators.
	Rollout func() *gridv1.UpgradeStatus
	// Inspect asks an agent how it is, which notes for its owner who looks.
	Inspect func(ctx context.Context, m peer.Member, viewer string) (Machine, error)
	// Harvest returns what was spent in the hours that begin at since or later and before until, on work of those
	// submitters that pass, and what agents offered in them.
	Harvest func(since, until time.Time, pass func(by jobs.KeyID, owner string) bool) (accounts.Harvest, error)
	Costs   costs.Settings // of energy and money
	// IdleTime returns the idle time of the whole pool, for operators.
	IdleTime func(since, until time.Time) (accounts.IdleTime, error)
	// Working estimates how much of the pool is running units.
	Working func() (machines, cores int)
	// Problems returns the grid's problems for operators, the worst first.
	Problems func() []string
	Results  Results
	// Downloaded is called when a user has downloaded a whole job. It is optional.
	Downloaded func(by jobs.KeyID, job Job)
}

// The states of a job are those of gridctl.
const (
	Running    = progress.StateRunning
	Held       = progress.StateHeld
	Done       = progress.StateDone
	Incomplete = progress.StateIncomplete
	Sealed     = progress.StateSealed
	Cancelled  = progress.StateCancelled
	Unknown    = progress.StateUnknown
)

// States are all of them, in the order in which people look for them.
func States() []string { return []string{Running, Held, Unknown, Incomplete, Done, Sealed, Cancelled} }

// Job is a live job as its stewards last reported it. An original's counts include its retries, and a retry has its own.
type Job struct {
	ID        jobs.JobID
	Name      string
	Submitter jobs.KeyID
	Owner     string // of the submitter, a person or department; may be empty
	State     string // one of the states above
	Units     uint64 // like the counts below, without Reused
	Reused    uint64 // units whose results the submitter already had
	Open      uint64
	Accepted  uint64
	Failed    uint64
	Lent      uint64
	Agents    int           // that have units of it now
	CPU       time.Duration // of accepted outcomes
	Rate      float64       // units a second as this coordinator saw them end; 0: not known
	TimeLeft  time.Duration // 0: not known
	Created   time.Time
	Expires   time.Time
	Waits     string // why it was not handed over to agents yet; empty: it was

	FailureLimit bool // it has reached max_failures
	Stranded     bool // see why.IsStranded
	Subset       bool // it reuses results, and has only the units that changed

	Command  string // the start of its command, if its name does not distinguish it
	Retries  int
	Original *Original // nil unless it is a retry
}

// Original is the job whose failed units a retry runs again.
type Original struct {
	ID    jobs.JobID
	Name  string
	Units []uint64 // the original's number for each unit of the retry
}

// Details are what there is to know of one job.
type Details struct {
	Job
	Manifest *manifest.Manifest
	Inputs   []manifest.Input // nil: there are none, or which they are is not known
	Shards   []Shard          // the first few
	Whole    Job              // the original of a retry, or else the job itself
	Failures []browse.Failure // the first few of Whole
	Retry    string           // the command that reruns the failed units of Whole; empty if it is not known
	OnHold   bool             // a person has put Whole on hold, even if no unit is open
	Timing   []timing.Notice  // about the long and restarted units of Whole
	Reasons  []why.Reason     // why agents do not run it, unless it is held or over
	Offline  why.Offline      // PCs that could run it
	Problems []string         // what could not be found out

	Unfinished *browse.Unfinished // of Whole; nil if no unit is open
}

// Shard is a part of a job with stewards of its own, as one of them told of it last. Agents have no names here.
type Shard struct {
	Number                 uint32
	Stewards               uint32 // 0: none answered yet
	Open, Accepted, Failed uint64
}

// Machine is what an agent says of itself.
type Machine struct {
	Build           string
	CertificateEnds time.Time
	ClockAhead      time.Duration // of the median of others
	ClockOff        bool
	Blobs           uint64
	BlobBytes       uint64
	Draining        string // why it takes nothing; empty: it does
	Unreachable     string // why nobody can dial it; empty: somebody can
}

// MaxEndedJobs is how many of each submitter's archived jobs are listed.
const MaxEndedJobs = 500
