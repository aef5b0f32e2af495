// Package seeding hands admitted jobs to the pool: the manifest and the blobs to their holders, and then
// notifies the stewards that they may grant leases. After that the job does not need the coordinator. A job whose units have
// much data of their own starts while that is still being placed.
//
// The coordinator sends most blobs to one holder, and the other holders pass them on; see placement.go.
//
// A job that cannot be handed over yet, because no agent is here, is tried again until it can or has ended. A restart of
// the coordinator hands all live jobs over again, as if they were known: what is there already costs one
// question.
package seeding

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
)

const (
	retryEvery  = 2 * time.Second
	pushTimeout = 10 * time.Second
	// pushGrace is how long others are waited for once one agent has a manifest: in the evening many are off of whom nobody
	// has heard that yet.
	pushGrace = 3 * time.Second
	// parallel is how many jobs of one submitter are handed over at the same time: large ones hold up nobody else's.
	parallel = 2
	// soon is how long agents are sent to a job's holders for its blobs. Where the hand-over takes longer, or waits for
	// others of its submitter, they get them from the coordinator meanwhile, so that units need not wait for the last
	// blob's second holder.
	soon = time.Minute
)

// Options say what a Seeder needs.
type Options struct {
	Store   *records.Store
	Blobs   blobs.Store
	Holders Holders
	Dial    func(address string, id jobs.AgentID) (grpc.ClientConnInterface, error)
	Members func() []peer.Member
	Log     *slog.Logger
}

// Seeder hands jobs over.
type Seeder struct {
	o   Options
	log *slog.Logger

	mu    sync.Mutex                   // guards everything below
	state map[jobs.JobID]*handOver     // of live jobs
	slots map[jobs.KeyID]chan struct{} // by submitter, full when no other job of theirs can be handed over
}

// handOver is how far a job is.
type handOver struct {
	fresh   bool // admitted by this run of the coordinator: no steward has leased its units
	busy    bool
	started bool                    // the stewards were told to lease units before all blobs were placed
	began   time.Time               // when it was first to be handed over
	stop    context.CancelCauseFunc // while it is busy
	agents  int                     // that it was handed to; 0: not yet
	waits   int                     // blobs that had no holders yet in the last attempt
	why     error                   // the error of the last attempt
	// downloads has an entry for each blob that waits for its placement. It is nil until an agent fetches the blob.
	downloads map[jobs.Digest]*download
}

// errNobody is why a job waits that nobody can take, and errUnderWay why nothing is known yet.
var (
	errNobody   = errors.New("no agent is here that can be reached")
	errUnderWay = errors.New("it is on its way to them")
)

// Progress is how far the hand-over of a job is.
type Progress struct {
	Agents int   // that it was handed to; 0: not yet
	Waits  int   // blobs that have too few holders still
	Why    error // the error of the last attempt; nil: it is under way, or done
}

// Progress returns how far the hand-over of a job is.
func (s *Seeder) Progress(id jobs.JobID) Progress {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.state[id]
	if h == nil {
		return Progress{}
	}
	return Progress{Agents: h.agents, Waits: h.waits, Why: h.why}
}

// Unseeded returns the jobs that this run of the coordinator has admitted, and that no agent has taken yet.
func (s *Seeder) Unseeded() (ids []jobs.JobID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, h := range s.state {
		if h.fresh && !h.started && h.agents == 0 {
			ids = append(ids, id)
		}
	}
	return ids
}

// Busy reports whether a job is being handed over now, and has been for so short that its holders will soon be there.
// It is false once the job has started early, because units may then need any blob.
func (s *Seeder) Busy(id jobs.JobID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.state[id]
	return h != nil && h.busy && !h.started && time.Since(h.began) < soon
}

// errEnded is the cause with which a hand-over stops whose job was cancelled or sealed.
var errEnded = errors.New("the job has ended")

// New returns a seeder that has handed nothing over.
func New(o Options) *Seeder {
	return &Seeder{
		o: o, log: o.Log.With("component", "seeding"),
		state: map[jobs.JobID]*handOver{}, slots: map[jobs.KeyID]chan struct{}{},
	}
}

// Run hands over what is not yet, until ctx ends: jobs that could not be, and those that were live before the
// coordinator started, which are not new to the grid.
func (s *Seeder) Run(ctx context.Context) {
	ticks := time.Tick(retryEvery)
	var work sync.WaitGroup
	defer work.Wait()
	earlier := idsOf(s.o.Store.RunnableJobs())
	for await.Next(ctx, ticks) {
		live := s.o.Store.RunnableJobs()
		current := idsOf(live)
		s.forget(current)
		for _, j := range live {
			// A job that was stored just now belongs to its call of Seed, which knows that the stewards may lease it at once.
			if waits, tried := s.waiting(j.ID); waits && (tried || earlier[j.ID]) {
				work.Go(func() { _, _ = s.seed(ctx, j, false) }) // Progress says what came of it
			}
		}
		earlier = current
	}
}

// Seed hands a job over and returns to how many agents: 0 when it must be tried again, which Run does, and what keeps it
// from those that are here; nil: none is. Fresh says that the job was admitted just now.
func (s *Seeder) Seed(ctx context.Context, id jobs.JobID, fresh bool) (agents int, why error) {
	job, err := s.o.Store.Job(id)
	if err != nil {
		return 0, err
	}
	return s.seed(ctx, job, fresh)
}

// Ended stops the hand-over of a job that was cancelled or sealed; no other begins. It does not wait.
func (s *Seeder) Ended(id jobs.JobID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if h := s.state[id]; h != nil && h.busy {
		h.stop(errEnded)
	}
}

func (s *Seeder) seed(ctx context.Context, job records.Job, fresh bool) (agents int, why error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	h, agents := s.begin(job.ID, &fresh, cancel)
	if h == nil && agents == 0 {
		return 0, errUnderWay
	}
	if h == nil {
		return agents, nil
	}
	waits := 0
	err := s.o.Store.Runnable(job.ID) // who ends it from here on finds it busy
	if err != nil {
		cancel(err)
	}
	slots := s.slotsOf(job.Manifest.Submitter)
	select {
	case slots <- struct{}{}:
		agents, waits, err = s.handOver(ctx, job, h, fresh)
		<-slots
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	h.busy, h.waits, h.why = false, waits, err
	if errors.Is(err, errNobody) {
		return 0, nil // nothing to tell of, every two seconds
	}
	if err != nil {
		s.log.Info("cannot hand a job over yet", "job", job.ID, "err", err)
		return 0, err
	}
	if h.agents = agents; agents > 0 {
		s.log.Info("handed over", "job", job.ID, "agents", agents)
	}
	return agents, nil
}

// waiting reports whether a job is to be handed over now, and whether that has been tried.
func (s *Seeder) waiting(id jobs.JobID) (waits, tried bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.state[id]
	return h == nil || h.waiting(), h != nil
}

func (h *handOver) waiting() bool { return !h.busy && h.agents == 0 }

// begin returns the job's state if it is to be handed over now, else to how many agents it was. It keeps in mind
// that a job is fresh, and says so the next time.
func (s *Seeder) begin(id jobs.JobID, fresh *bool, stop context.CancelCauseFunc) (*handOver, int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.state[id]
	if h == nil {
		h = &handOver{began: time.Now()}
		s.state[id] = h
	}
	h.fresh = h.fresh || *fresh
	*fresh = h.fresh
	if !h.waiting() {
		return nil, h.agents
	}
	h.busy, h.stop = true, stop
	return h, 0
}

// slotsOf returns a submitter's slots. They stay: submitters are people, and few.
func (s *Seeder) slotsOf(submitter jobs.KeyID) chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.slots[submitter] == nil {
		s.slots[submitter] = make(chan struct{}, parallel)
	}
	return s.slots[submitter]
}

func idsOf(list []records.Job) map[jobs.JobID]bool {
	ids := make(map[jobs.JobID]bool, len(list))
	for _, j := range list {
		ids[j.ID] = true
	}
	return ids
}

// forget drops what is known of jobs that have ended.
func (s *Seeder) forget(lives map[jobs.JobID]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.state, func(id jobs.JobID, h *handOver) bool { return !h.busy && !lives[id] })
}

// handOver returns to how many agents the job went, and how many of its blobs have too few holders still.
func (s *Seeder) handOver(ctx context.Context, job records.Job, h *handOver, fresh bool) (agents, waits int, err error) {
	if ctx.Err() != nil {
		return 0, 0, context.Cause(ctx)
	}
	all, inputs, err := s.blobsOf(job, fresh)
	if err != nil {
		return 0, 0, err
	}
	members := s.o.Members()
	if !slices.ContainsFunc(members, peer.Member.Eligible) {
		return 0, len(all), errNobody
	}
	var stewards, targets []peer.Member
	for shard := range job.Manifest.Shards() {
		stewards = appendNew(stewards, peer.Stewards(jobs.ShardID{Job: job.ID, Shard: shard}, members))
	}
	targets = appendNew(targets, stewards)
	for _, b := range all {
		targets = appendNew(targets, peer.Holders(b.Digest, members, 2*peer.Copies))
	}
	if _, err := s.push(ctx, job, targets, false); err != nil {
		return 0, len(all), err
	}
	p := &placement{seeder: s, job: job.ID, state: h, perUnit: perUnitBlobs(job.Manifest, inputs)}
	before, after := splitForEarlyStart(s.withoutReused(ctx, job.ID, all, members), p.perUnit, len(members))
	defer p.watchDownloads(slices.Concat(before, after))() // The stewards start a job by themselves if this takes long.
	if placed, err := p.placeAll(ctx, before); err != nil {
		return 0, len(before) + len(after) - placed, err
	}
	// Only this goroutine writes h.started. A job whose units may be leased already is not fresh.
	if agents, err = s.push(ctx, job, stewards, fresh && !h.started); err != nil || len(after) == 0 {
		return agents, len(after), err
	}
	s.mu.Lock()
	h.started = true
	s.mu.Unlock()
	if placed, err := p.placeAll(ctx, after); err != nil {
		return 0, len(after) - placed, fmt.Errorf("its units have started, but some of their files lack replicas: %w", err)
	}
	return agents, 0, nil
}

// blobsOf lists the blobs of a job that are to be handed over, the files of its input list included: all, or those
// that are here, where this coordinator has lost its disk and knows the job from the pool, which has its blobs.
func (s *Seeder) blobsOf(job records.Job, fresh bool) ([]jobs.Blob, []manifest.Input, error) {
	all, inputs, err := s.named(job, fresh)
	if fresh {
		return all, inputs, err
	}
	return slices.DeleteFunc(all, func(b jobs.Blob) bool { return !s.o.Blobs.Holds(job.ID, b.Digest) }), inputs, err
}

func (s *Seeder) named(job records.Job, fresh bool) ([]jobs.Blob, []manifest.Input, error) {
	if !fresh && !s.o.Blobs.Holds(job.ID, job.Manifest.Inputs.Digest) {
		return job.Manifest.Blobs(), nil, nil
	}
	contents, err := plan.List(job.Manifest, func(b jobs.Blob) ([]byte, error) { return blobs.ReadAll(s.o.Blobs, b) })
	if err != nil {
		return nil, nil, err
	}
	return contents.AllBlobs(), contents.Listed, nil
}

// push gives the manifest to agents and returns how many have it; one is enough, the others hear of it from
// each other.
func (s *Seeder) push(ctx context.Context, job records.Job, to []peer.Member, fresh bool) (int, error) {
	offer, err := s.o.Store.Get(jobs.Digest(job.ID))
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	errs := make(chan error, len(to))
	for _, m := range to {
		go func() { errs <- s.pushTo(ctx, m, offer, fresh) }()
	}
	n := 0
	var failed error
	for range to {
		if err := <-errs; err != nil {
			failed = errors.Join(failed, err)
		} else if n++; n == 1 {
			time.AfterFunc(pushGrace, cancel) // harmless once all have answered
		}
	}
	if n > 0 {
		return n, nil
	}
	return 0, failed
}

func (s *Seeder) pushTo(ctx context.Context, m peer.Member, offer records.WithChains, fresh bool) error {
	ctx, cancel := context.WithTimeout(ctx, pushTimeout)
	defer cancel()
	conn, err := s.o.Dial(m.Address, m.ID)
	if err != nil {
		return err
	}
	refused, err := records.Push(ctx, conn, []records.WithChains{offer}, fresh)
	if err == nil && len(refused) > 0 {
		err = jobs.Errorf(jobs.Denied, "agent %s refuses the manifest: %s", m.ID.Short(), refused[0].Reason)
	}
	return err
}

// appendNew appends the members that are not there yet.
func appendNew(list, more []peer.Member) []peer.Member {
	for _, m := range more {
		if !slices.ContainsFunc(list, func(o peer.Member) bool { return o.ID == m.ID }) {
			list = append(list, m)
		}
	}
	return list
}
