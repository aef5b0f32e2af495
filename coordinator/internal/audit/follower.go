package audit

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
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
	archiveSearched time.Time   // up to this expiry; only Run uses it
	missed          atomic.Bool // a read error may have kept records out of the log

	mu   sync.Mutex
	jobs map[jobs.JobID]*followedJob // until they expire, except while they are archived and collected
}

// NewFollower logs the records and revocations in the store that are not logged yet. Run does that for archived jobs.
func NewFollower(audit *Log, grid Grid, log *slog.Logger) *Follower {
	f := &Follower{grid: grid, audit: audit, log: log, jobs: map[jobs.JobID]*followedJob{}, archiveSearched: time.Now().Add(-ledger.Skew)}
	f.revocations.causes = map[jobs.KeyID]Event{}
	f.retryIfFailed(f.logUnarchived())
	f.logRevocations()
	return f
}

// retryIfFailed logs a read error, and has catchUp look for the records that it kept out of the log.
func (f *Follower) retryIfFailed(err error) {
	if err != nil {
		f.log.Warn("cannot read records for the audit log; will retry", "err", err)
		f.missed.Store(true)
	}
}

// catchUp logs the archived jobs whose machines are not in the log, for example because it was lost. Then, until ctx ends, it goes
// through all records again after each read error.
func (f *Follower) catchUp(ctx context.Context) {
	f.retryIfFailed(f.logArchive(ctx, func(job jobs.JobID) bool { return f.audit.has(Event{Kind: Ran, Job: Job{ID: job.String()}}) }))
	for tick := time.Tick(retryInterval); await.Next(ctx, tick); {
		if f.missed.Swap(false) {
			f.retryIfFailed(errors.Join(f.logUnarchived(), f.logArchive(ctx, func(jobs.JobID) bool { return false })))
		}
	}
}

// logUnarchived logs the records of the jobs that are not archived, the submissions first.
func (f *Follower) logUnarchived() error {
	ids, err := f.grid.Store.Query().IDs(records.Scope{})
	if err != nil {
		return err
	}
	events, err := f.readEvents(slices.DeleteFunc(ids, func(id jobs.Digest) bool { return f.audit.has(Event{Record: id.String()}) }))
	var submissions, others []Event
	for _, e := range events {
		if e.Kind == Submit {
			submissions = append(submissions, e)
		} else {
			others = append(others, e)
		}
	}
	f.audit.Record(append(submissions, others...)...)
	return err
}

// logArchive logs the records of the archived jobs, except those to skip.
func (f *Follower) logArchive(ctx context.Context, skip func(jobs.JobID) bool) error {
	list, err := f.grid.Store.ArchivedIDs()
	for part := range slices.Chunk(slices.DeleteFunc(list, skip), records.MaxJobIDs) {
		if ctx.Err() != nil {
			break
		}
		var events []Event
		for _, job := range part {
			ofJob, readErr := f.eventsOf(records.Change{Job: job, Archived: true})
			events, err = append(events, ofJob...), cmp.Or(err, readErr)
		}
		f.audit.Record(events...)
	}
	return err
}

// Submitting notes the address from which a job is being submitted, until done is called.
func (f *Follower) Submitting(job jobs.JobID, address string) (done func()) {
	f.submitting.Store(job, address)
	return func() { f.submitting.Delete(job) }
}

// OnChange logs the records that the store has just added.
func (f *Follower) OnChange(c records.Change) {
	if !c.Scope.Reports {
		events, err := f.eventsOf(c)
		f.audit.Record(events...)
		f.retryIfFailed(err)
	}
}

// eventsOf is readEvents for the records of a change.
func (f *Follower) eventsOf(c records.Change) ([]Event, error) {
	ids := slices.DeleteFunc([]jobs.Digest{jobs.Digest(c.Job), c.Control, c.Ended}, jobs.Digest.IsZero)
	if c.Archived {
		statements, err := f.grid.Store.Query().StatementIDs(c.Job)
		if err != nil {
			return nil, err
		}
		ids = append(ids, statements...)
	}
	return f.readEvents(ids)
}

// readEvents returns the events of those records that can be read, and the first read error.
func (f *Follower) readEvents(ids []jobs.Digest) (events []Event, readErr error) {
	for _, id := range ids {
		var e Event
		offer, err := f.grid.Store.Get(id)
		if err == nil {
			e, err = f.describeRecord(offer.Envelope)
		}
		switch {
		case errors.Is(err, records.ErrRead):
			readErr = cmp.Or(readErr, err)
		case err != nil && jobs.KindOf(err) != jobs.NotFound:
			f.log.Warn("cannot decode a record for the audit log", "record", id, "err", err)
		case err == nil && e.Kind != "":
			events = append(events, e)
		}
	}
	return events, readErr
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
	description, err := f.DescribeJob(job)
	if err != nil {
		return nil, err
	}
	followed := &followedJob{Job: job, description: description}
	followed.collected = f.audit.has(Event{Kind: Ran, Job: followed.description})
	f.jobs[id] = followed
	return followed, nil
}

// Run logs where jobs ran and the revocations that peers bring, and maintains the Log, until ctx ends.
func (f *Follower) Run(ctx context.Context) {
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { f.catchUp(ctx) })
	maintained := time.Now()
	for tick := time.Tick(pollInterval); await.Next(ctx, tick); {
		f.logRevocations()
		f.logRuns(ctx)
		if f.audit.Err() != nil || time.Since(maintained) >= maintainInterval {
			f.audit.Maintain()
			maintained = time.Now()
		}
	}
}
