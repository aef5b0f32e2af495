package audit

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

const (
	// pollInterval is how often the Follower looks for jobs that have ended.
	pollInterval = 5 * time.Second
	// maintainInterval is how often it maintains the Log while that has no error.
	maintainInterval = 10 * time.Minute
)

// Grid is what a Follower needs of the coordinator.
type Grid struct {
	Store   *records.Store
	Root    []byte // the grid's root certificate
	Members func() []peer.Member
	Dial    func(address string, id jobs.AgentID) (grpc.ClientConnInterface, error)
	// Describe returns what is known of a key. The role is empty if it is not known to belong to the grid.
	Describe func(jobs.KeyID) Party
	// Progress reports whether a job has open units, and whether its stewards have answered at all.
	Progress func(records.Job) (open, known bool)
}

// Follower logs what the coordinator learns from signed records, which reach it even after an outage: submissions, changes of
// jobs, revocations, and where jobs ran.
type Follower struct {
	grid  Grid
	audit *Log
	log   *slog.Logger

	submitting      sync.Map // from jobs.JobID to the address of the call that submits it
	revocations     revocations
	archiveSearched time.Time // up to this expiry; only Run uses it

	mu   sync.Mutex
	jobs map[jobs.JobID]*followedJob // until they expire, except while they are archived and collected
}

// NewFollower logs the records and revocations in the store that are not logged yet. Run does that for archived jobs.
func NewFollower(audit *Log, grid Grid, log *slog.Logger) *Follower {
	f := &Follower{grid: grid, audit: audit, log: log, jobs: map[jobs.JobID]*followedJob{}, archiveSearched: time.Now().Add(-ledger.Skew)}
	f.revocations.causes = map[jobs.KeyID]Event{}
	var submissions, others []Event
	for _, id := range grid.Store.IDs(records.Scope{Unarchived: true}) {
		if audit.has(Event{Record: id.String()}) {
			continue
		}
		if e, ok := f.eventOf(id); ok && e.Kind == Submit {
			submissions = append(submissions, e)
		} else if ok {
			others = append(others, e)
		}
	}
	audit.Record(append(submissions, others...)...)
	f.logRevocations()
	return f
}

// logArchive logs the archived jobs whose machines are not in the log, for example because it was lost.
func (f *Follower) logArchive(ctx context.Context) {
	list, err := f.grid.Store.ArchivedIDs()
	if err != nil {
		f.log.Warn("cannot list the archived jobs for the audit log", "err", err)
	}
	list = slices.DeleteFunc(list, func(job jobs.JobID) bool { return f.audit.has(Event{Kind: Ran, Job: Job{ID: job.String()}}) })
	for part := range slices.Chunk(list, records.MaxJobIDs) {
		if ctx.Err() != nil {
			return
		}
		var events []Event
		for _, job := range part {
			events = append(events, f.eventsOf(records.Change{Job: job, Archived: true})...)
		}
		f.audit.Record(events...)
	}
}

// Submitting notes the address from which a job is being submitted, until done is called.
func (f *Follower) Submitting(job jobs.JobID, address string) (done func()) {
	f.submitting.Store(job, address)
	return func() { f.submitting.Delete(job) }
}

// OnChange logs the records that the store has just added.
func (f *Follower) OnChange(c records.Change) {
	if !c.Scope.Reports {
		f.audit.Record(f.eventsOf(c)...)
	}
}

func (f *Follower) eventsOf(c records.Change) []Event {
	ids := []jobs.Digest{jobs.Digest(c.Job), c.Control, c.Ended}
	if c.Archived {
		ids = append(ids, f.grid.Store.StatementIDs(c.Job)...)
	}
	var events []Event
	for _, id := range ids {
		if e, ok := f.eventOf(id); ok {
			events = append(events, e)
		}
	}
	return events
}

// eventOf returns the event for a stored record, if it has one.
func (f *Follower) eventOf(id jobs.Digest) (e Event, ok bool) {
	offer, err := f.grid.Store.Get(id)
	if err == nil {
		e, err = f.describeRecord(offer.Envelope)
	}
	if err != nil && jobs.KindOf(err) != jobs.NotFound {
		f.log.Warn("cannot read a record for the audit log", "record", id, "err", err)
	}
	return e, err == nil && e.Kind != ""
}

var kindOfRecord = map[string]Kind{
	record.TypeManifest: Submit, record.TypeControl: Control, record.TypeCancel: Cancel, record.TypeStop: StopUnits, record.TypeSeal: Seal,
}

func (f *Follower) describeRecord(env record.Envelope) (e Event, err error) {
	if e.Kind = kindOfRecord[env.Type]; e.Kind == "" {
		return e, nil
	}
	id := jobs.JobID(env.ID())
	if e.Kind != Submit {
		e.Record = env.ID().String()
		if id, err = record.JobOf(env.Payload); err != nil {
			return e, err
		}
	}
	job, err := f.follow(id)
	if err != nil {
		return e, err
	}
	submitter := job.Manifest.Submitter
	e.Job, e.By = job.description, f.grid.Describe(submitter)
	// Anybody can add a signature to a manifest or a seal, but the other records have only one.
	if signer := env.Signatures[0].Signer(); signer != submitter && e.Kind != Submit && e.Kind != Seal {
		e.By, e.Target = f.grid.Describe(signer), e.By
	}
	if address, ok := f.submitting.Load(id); ok && e.Kind == Submit {
		e.Address = address.(string)
	}
	if e.Kind == Control {
		c, err := record.DecodeControl(env.Payload)
		if err != nil {
			return e, err
		}
		e.Settings = &Settings{Sequence: c.Sequence, Held: c.Held, Priority: c.Priority}
	}
	if e.Kind == StopUnits {
		stop, err := record.DecodeStop(env.Payload)
		if err != nil {
			return e, err
		}
		e.Units = stop.Units
	}
	return e, nil
}

// follow returns a job, and follows it from now on. Unlike Store.Job it finds one that has just expired.
func (f *Follower) follow(id jobs.JobID) (*followedJob, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if job := f.jobs[id]; job != nil {
		return job, nil
	}
	job, err := f.grid.Store.Job(id)
	if err != nil {
		offer, err := f.grid.Store.Get(jobs.Digest(id))
		if err != nil {
			return nil, err
		}
		job.ID = id
		if job.Manifest, err = manifest.Decode(offer.Envelope.Payload); err != nil {
			return nil, err
		}
	}
	followed := &followedJob{Job: job, description: f.DescribeJob(job)}
	followed.collected = f.audit.has(Event{Kind: Ran, Job: followed.description})
	f.jobs[id] = followed
	return followed, nil
}

// Run logs where jobs ran and the revocations that peers bring, and maintains the Log, until ctx ends.
func (f *Follower) Run(ctx context.Context) {
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { f.logArchive(ctx) })
	maintained := time.Now()
	for tick := time.Tick(pollInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		f.logRevocations()
		f.logRuns(ctx)
		if f.audit.Err() != nil || time.Since(maintained) >= maintainInterval {
			f.audit.Maintain()
			maintained = time.Now()
		}
	}
}
