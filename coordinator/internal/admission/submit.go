package admission

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/rpc"
	"idlegrid/agent/program"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// maxPending bounds the jobs whose blobs are being uploaded, in all and of one submitter.
	maxPending            = 1000
	maxPendingBySubmitter = 64
	// pendingLife is how long nothing may be heard of an upload, and givenUp how long where its submitter has as many as may
	// be: a large file takes its time, and nobody says that they were interrupted.
	pendingLife = time.Hour
	givenUp     = 10 * time.Minute
	// maxWhy bounds what a submitter is told of why a job is not handed over yet, in bytes.
	maxWhy = 300
)

// pending is a job whose blobs are on their way.
type pending struct {
	manifest *manifest.Manifest
	heard    time.Time          // when the last file was begun, or asked for
	allowed  map[jobs.Blob]bool // what may be uploaded for it
}

// Submit admits a job, in as many calls as its blobs need: the manifest's own blobs first, then, when the
// list of inputs is here, what it names.
func (s *Service) Submit(ctx context.Context, req *gridv1.SubmitRequest) (*gridv1.SubmitReply, error) {
	who, err := rpc.Allow(ctx, gridv1.Coordinator_Submit_FullMethodName)
	if err != nil {
		return nil, err
	}
	if req.GetManifest() == nil && req.GetCheckBytes() > 0 {
		limits := &gridv1.SubmitReply{
			MaxMemoryBytes: s.o.Config.MaxMemoryMiB << 20, MaxTimeoutMs: s.o.Config.maxTimeout().Milliseconds(),
			MaxKeepSeconds: int64(s.o.Config.maxKeep() / time.Second),
		}
		return limits, s.checkSize(req.GetCheckBytes())
	}
	env, err := record.FromProto(req.GetManifest())
	if err != nil {
		return nil, err
	}
	id := jobs.JobID(env.ID())
	if _, err := s.o.Store.Job(id); err == nil {
		return s.admitted(ctx, id, false)
	} else if jobs.KindOf(err) != jobs.NotFound {
		return nil, err
	}
	m, err := s.check(env, who, time.Now())
	if err != nil {
		return nil, err
	}
	if err := s.dropStale(id, who.ID, time.Now()); err != nil {
		return nil, err
	}
	p, err := s.expect(id, m)
	if err != nil {
		return nil, err
	}
	missing, err := s.missing(ctx, id, p)
	if err != nil || len(missing) > 0 {
		return &gridv1.SubmitReply{Missing: missing}, err
	}
	if err := s.admit(ctx, env, m, req); err != nil {
		return nil, err
	}
	s.mu.Lock()
	delete(s.pending, id)
	s.mu.Unlock()
	s.log.Info("admitted", "job", id, "name", m.Name, "submitter", who.ID, "units", m.Units)
	return s.admitted(ctx, id, true)
}

func (s *Service) check(env record.Envelope, who identity.Caller, now time.Time) (*manifest.Manifest, error) {
	if env.Type != record.TypeManifest {
		return nil, jobs.Errorf(jobs.Invalid, "%.80q is not a manifest", env.Type)
	}
	if err := env.Verify(who.ID); err != nil {
		return nil, err
	}
	m, err := manifest.Decode(env.Payload)
	if err != nil {
		return nil, err
	}
	if m.Submitter != who.ID {
		return nil, jobs.Errorf(jobs.Denied, "the manifest names submitter %s, the caller is %s", m.Submitter.Short(), who.ID.Short())
	}
	if entry, err := s.Entry(who.ID); err != nil || entry.GetLeft() {
		return nil, cmp.Or(err, errNeedsApproval(who.ID, hasLeft))
	}
	if err := m.Supported(); err != nil {
		return nil, err
	}
	if err := s.o.AdmitToGroup(m, who); err != nil {
		return nil, err
	}
	return m, cmp.Or(s.o.Config.admit(m, now), s.checkLifetime(m))
}

// expect notes a job whose blobs may be uploaded from now on.
func (s *Service) expect(id jobs.JobID, m *manifest.Manifest) (*pending, error) {
	tables, err := s.JobTables()
	if err != nil {
		return nil, err
	}
	for _, table := range tables {
		if err := checkJobShare(m, table, s.o.Config.MaxJobsPerSubmitter); err != nil {
			return nil, err
		}
	}
	if err := s.checkJobCount(m.Submitter); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.pending[id]; p != nil {
		p.heard = time.Now()
		return p, nil
	}
	if len(s.pending) >= maxPending || s.pendingOf(m.Submitter) >= maxPendingBySubmitter {
		return nil, jobs.Errorf(jobs.Exhausted, "%d "+rpc.BusySubmissions+", try again later (the limits are %d for a login and %d in total)",
			len(s.pending), maxPendingBySubmitter, maxPending)
	}
	p := &pending{manifest: m, heard: time.Now(), allowed: map[jobs.Blob]bool{}}
	s.pending[id] = p
	return p, nil
}

// pendingOf counts a submitter's pending jobs; the caller holds the lock.
func (s *Service) pendingOf(submitter jobs.KeyID) int {
	n := 0
	for _, p := range s.pending {
		if p.manifest.Submitter == submitter {
			n++
		}
	}
	return n
}

// dropStale ends the uploads of which nothing was heard for too long, before a submitter begins another or
// goes on with one.
func (s *Service) dropStale(with jobs.JobID, submitter jobs.KeyID, now time.Time) error {
	var stale []jobs.JobID
	s.mu.Lock()
	full := s.pendingOf(submitter) >= maxPendingBySubmitter
	for id, p := range s.pending {
		silent := now.Sub(p.heard)
		if silent > pendingLife || silent > givenUp && full && p.manifest.Submitter == submitter && id != with {
			stale = append(stale, id)
		}
	}
	s.mu.Unlock()
	return s.drop(stale...)
}

// drop ends uploads and forgets what came.
func (s *Service) drop(ids ...jobs.JobID) error {
	var errs error
	for _, id := range ids {
		s.mu.Lock()
		delete(s.pending, id)
		s.mu.Unlock()
		errs = errors.Join(errs, blobs.Forget(s.o.Blobs, id))
	}
	return errs
}

// missing lists the blobs that are not here for the job, and lets them be uploaded.
func (s *Service) missing(ctx context.Context, id jobs.JobID, p *pending) ([]*gridv1.Blob, error) {
	s.reuse(ctx, id, p.manifest.Submitter, []jobs.Blob{p.manifest.Inputs}, 0) // first, because it names the other blobs
	// A list that arrives during this call still counts as missing. Otherwise the job would be admitted without proof
	// that the submitter has the files in it.
	listed := s.o.Blobs.Holds(id, p.manifest.Inputs.Digest)
	want, err := s.named(p.manifest, listed)
	if err == nil {
		err = s.fits(want)
	}
	if err == nil {
		err = s.allow(p, want)
	}
	if err != nil {
		return nil, errors.Join(err, s.drop(id))
	}
	s.reuse(ctx, id, p.manifest.Submitter, slices.Collect(maps.Keys(want)), reverifyAfter)
	var missing []*gridv1.Blob
	for b := range want {
		if !s.o.Blobs.Holds(id, b.Digest) || b == p.manifest.Inputs && !listed {
			missing = append(missing, record.BlobToProto(b))
		}
	}
	return missing, nil
}

// named returns the job's blobs and what they are to people: those of its manifest, and those of its list of inputs once
// that is here.
func (s *Service) named(m *manifest.Manifest, listed bool) (map[jobs.Blob]string, error) {
	all := map[jobs.Blob]string{}
	for _, b := range m.Blobs() {
		all[b] = "standard input" // for the others a manifest has smaller limits
	}
	if !listed {
		return all, nil
	}
	contents, err := plan.List(m, func(b jobs.Blob) ([]byte, error) { return blobs.ReadAll(s.o.Blobs, b) })
	if err != nil {
		return nil, err
	}
	for _, i := range contents.Listed {
		all[i.Blob] = fmt.Sprintf("input %q", i.Path)
	}
	return all, nil
}

func (s *Service) fits(all map[jobs.Blob]string) error {
	total := int64(0)
	for b, name := range all {
		if err := manifest.CheckSize(b.Size, manifest.MaxFile); err != nil {
			return jobs.WithHint(jobs.Errorf(jobs.Denied, "%s %w", name, err), "%s", jobs.HintOf(err))
		}
		total += b.Size
	}
	return s.checkSize(total)
}

func (s *Service) checkSize(total int64) error {
	if total > s.o.Config.MaxJobMiB<<20 {
		return jobs.WithHint(jobs.Errorf(jobs.Denied, "program and inputs have %d MiB, this grid admits at most %d", (total+1<<20-1)>>20, s.o.Config.MaxJobMiB),
			"the operator sets max_job_mib in the coordinator's %s", ConfigFile)
	}
	return nil
}

// allow lets a pending job's blobs be uploaded, unless its submitter would take more than half of the room here then: what
// live jobs need stays, and others could submit nothing for weeks.
func (s *Service) allow(p *pending, want map[jobs.Blob]string) error {
	s.mu.Lock()
	for b := range want {
		p.allowed[b] = true
	}
	s.mu.Unlock()
	took, most := s.takenBy(p.manifest.Submitter), uint64(max(s.o.Config.MaxDiskMiB/2, s.o.Config.MaxJobMiB))<<20
	if took <= most {
		return nil
	}
	return jobs.WithHint(jobs.Errorf(jobs.Exhausted, "program and inputs of this submitter's unsealed jobs would take %s here, at most %s are allowed",
		program.Bytes(took), program.Bytes(most)),
		"seal or cancel those that are done with, or ask the operator to raise max_disk_mib in %s: half of it is for one submitter", ConfigFile)
}

// takenBy returns how many bytes a submitter's live and pending jobs need here. What several of them need counts once.
func (s *Service) takenBy(submitter jobs.KeyID) (bytes uint64) {
	needed := map[jobs.Blob]bool{}
	s.mu.Lock()
	for _, p := range s.pending { // before the live ones: a job that is admitted meanwhile is among either
		if p.manifest.Submitter == submitter {
			maps.Copy(needed, p.allowed)
		}
	}
	s.mu.Unlock()
	live := map[jobs.JobID]bool{}
	for _, j := range s.o.Store.RunnableJobs() {
		live[j.ID] = j.Manifest.Submitter == submitter
	}
	for _, b := range blobs.KeptFor(s.o.Blobs, live) {
		needed[b] = true
	}
	for b := range needed {
		bytes += uint64(b.Size)
	}
	return bytes
}

// admit countersigns and keeps the manifest.
func (s *Service) admit(ctx context.Context, env record.Envelope, m *manifest.Manifest, req *gridv1.SubmitRequest) error {
	if m.Rerun != nil {
		select {
		case s.retrying <- struct{}{}:
			defer func() { <-s.retrying }()
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		id := jobs.JobID(env.ID())
		if err := s.checkRetry(id, m, req.GetKnownRuns()); err != nil {
			return errors.Join(err, s.drop(id))
		}
	}
	own := s.o.Identity()
	env.Countersign(own.Key)
	offer := records.WithChains{Record: records.Record{Envelope: env}, Chains: [][][]byte{req.GetChain().GetCertificates(), own.Chain}}
	_, refused, err := s.o.Store.Add(ctx, []records.WithChains{offer}, false)
	if err == nil && len(refused) > 0 {
		err = jobs.Errorf(jobs.Denied, "%s", refused[0].Reason)
	}
	return err
}

func (s *Service) admitted(ctx context.Context, id jobs.JobID, fresh bool) (*gridv1.SubmitReply, error) {
	seeded, why := s.o.Seed(ctx, id, fresh)
	o, err := s.o.Store.Get(jobs.Digest(id))
	if err != nil {
		return nil, err
	}
	reply := &gridv1.SubmitReply{Admitted: o.Envelope.ToProto(), Seeded: uint32(seeded)}
	if why != nil {
		reply.Why = program.Brief(why.Error(), maxWhy)
	}
	return reply, nil
}

// MayRead implements blobs.Policy.
func (s *Service) MayRead(caller identity.Caller, job jobs.JobID) error {
	m, err := s.manifestOf(job)
	if err != nil {
		return err
	}
	if caller.Role == peer.Submitter && caller.ID != m.Submitter {
		return jobs.Errorf(jobs.Denied, "job %s is another submitter's", job.Short())
	}
	if caller.Role == peer.Agent && s.o.Seeding(job) {
		return jobs.Errorf(jobs.Exhausted, "the blobs of job %s are on their way to their holders; ask those, or try again", job.Short())
	}
	return nil
}

// MayWrite implements blobs.Policy: a submitter may upload what its pending job names, and nobody else
// stores anything here.
func (s *Service) MayWrite(caller identity.Caller, c blobs.Claim, b jobs.Blob) error {
	if caller.Role != peer.Submitter || c.Kind != blobs.Input {
		return jobs.Errorf(jobs.Denied, "the coordinator keeps no packs")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.pending[c.Job]
	if p == nil || p.manifest.Submitter != caller.ID {
		return jobs.WithHint(jobs.Errorf(jobs.NotFound, "job %s is not being submitted", c.Job.Short()), "submit it again")
	}
	if !p.allowed[b] {
		return jobs.Errorf(jobs.Denied, "job %s does not name blob %s", c.Job.Short(), b)
	}
	p.heard = time.Now()
	return nil
}

func (s *Service) manifestOf(job jobs.JobID) (*manifest.Manifest, error) {
	s.mu.Lock()
	p := s.pending[job]
	s.mu.Unlock()
	if p != nil {
		return p.manifest, nil
	}
	j, err := s.o.Store.Job(job)
	return j.Manifest, err
}
