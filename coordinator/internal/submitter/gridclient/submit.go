package gridclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/rpc"
	"idlegrid/coordinator/internal/batch"
	"idlegrid/coordinator/internal/grace"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/record"
	"idlegrid/jobs/upload"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// uploadRounds bounds the exchanges of "these are missing" and "here they are": the manifest's own
	// blobs, what the list of inputs names, and one for a coordinator that restarted meanwhile.
	uploadRounds = 4
	// submitTimeout ends a submission in which no upload makes progress.
	submitTimeout = time.Hour
)

// Source supplies the bytes of a blob for upload.
type Source struct {
	Name string // for error messages
	Open func() (io.ReadCloser, error)
	// OpenUnverified, if set, is a cheaper Open that does not notice changed bytes. The coordinator does.
	OpenUnverified func() (io.ReadCloser, error)
}

// SourcesOf returns the files of a build for Submit.
func SourcesOf(build *upload.Build) map[jobs.Blob]Source {
	files := make(map[jobs.Blob]Source, len(build.Files))
	for _, f := range build.Files {
		files[f.Blob] = Source{Name: cmp.Or(f.Path, "the job's files"), Open: f.Open, OpenUnverified: f.OpenUnverified}
	}
	return files
}

// SourcesInPool supplies a job's files from the agents. They are needed only if the coordinator has lost its copies.
func (g *Client) SourcesInPool(ctx context.Context, job records.Job) (map[jobs.Blob]Source, error) {
	contents, err := plan.List(job.Manifest, g.BlobReader(ctx, job.ID))
	if err != nil {
		return nil, err
	}
	files := map[jobs.Blob]Source{}
	for _, b := range contents.AllBlobs() {
		files[b] = Source{Name: "a file of job " + job.ID.Short(), Open: func() (io.ReadCloser, error) {
			if err := g.FetchFile(ctx, job.ID, b); err != nil {
				return nil, err
			}
			r, _, err := g.Blobs.Open(b.Digest)
			return r, err
		}}
	}
	return files, nil
}

// SubmitOptions are the less common options of a submission.
type SubmitOptions struct {
	// KnownRuns are the manifests that a retry is based on: see SubmitRequest.known_runs.
	KnownRuns []records.Job
	// Withdraw cancels the job if its submission fails after the coordinator may have admitted it. If that is impossible, the
	// error is a *MayRunError. The caller must expect success even after ctx has ended.
	Withdraw bool
}

// Submit uploads the files of an encoded manifest that the coordinator lacks, and returns its reply once it has admitted the job.
func (g *Client) Submit(ctx context.Context, payload []byte, files map[jobs.Blob]Source, o SubmitOptions) (*gridv1.SubmitReply, error) {
	// The coordinator would refuse it too, but only after it has seen the command. It explains a malformed manifest.
	if m, err := manifest.Decode(payload); err == nil && m.CheckSubmittable() != nil {
		return nil, m.CheckSubmittable()
	}
	to, err := g.coordinator(ctx)
	if err != nil {
		return nil, needsCoordinator("submit", err)
	}
	ctx, cancel := blobs.WithStallTimeout(ctx, submitTimeout)
	defer cancel()
	env := record.Sign(record.TypeManifest, payload, g.Identity().Key)
	req := &gridv1.SubmitRequest{Manifest: env.ToProto(), Chain: &gridv1.Chain{Certificates: g.Identity().Chain}}
	for _, run := range o.KnownRuns {
		req.KnownRuns = append(req.KnownRuns, run.ID[:])
	}
	id := jobs.JobID(env.ID())
	calls := ctx
	if o.Withdraw { // The coordinator may admit the job after an interrupted call, too late for withdraw to find it.
		var stop func()
		calls, stop = grace.Extend(ctx, withdrawTimeout)
		defer stop()
	}
	for range uploadRounds {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		var reply *gridv1.SubmitReply
		mayBeAdmitted := false
		err := g.retryBusy(ctx, peer.Coordinator, uploadBusyTimeout, func() (err error) {
			reply, err = gridv1.NewCoordinatorClient(to.Conn).Submit(calls, req)
			mayBeAdmitted = mayBeAdmitted || jobs.KindOf(err) == jobs.Unavailable && !errors.Is(err, rpc.ErrDropped)
			return err
		})
		if err == nil && len(reply.GetMissing()) == 0 {
			mayBeAdmitted = true
			err = g.retryBusy(calls, peer.Coordinator, busyTimeout, func() error { return g.loadSubmitted(calls, to.Conn, id) })
		}
		if err != nil && mayBeAdmitted {
			if o.Withdraw {
				return nil, g.withdraw(ctx, id, err)
			}
			return nil, jobs.WithHint(&MayRunError{err}, "the coordinator may have admitted it anyway: check with `gridctl status %s`, "+
				"and if so continue with `gridctl results %s --wait`", id, id.Short())
		}
		if err != nil || len(reply.GetMissing()) == 0 {
			return reply, err
		}
		if err := g.upload(ctx, to, id, reply.GetMissing(), files); err != nil {
			return nil, err
		}
	}
	return nil, jobs.Errorf(jobs.Internal, "the coordinator keeps asking for blobs that were already uploaded")
}

// LoadNewest fetches the manifest of the user's newest job with a name, for CreationTime.
func (g *Client) LoadNewest(ctx context.Context, name string) error {
	filter := records.NameFilter(name)
	filter.IdPrefixes, filter.ManifestsOnly = nil, true
	return g.loadAdmitted(ctx, filter)
}

// loadSubmitted fetches the countersigned manifest of a job that the coordinator has just admitted.
func (g *Client) loadSubmitted(ctx context.Context, coordinator grpc.ClientConnInterface, id jobs.JobID) error {
	if err := g.Store.Pull(ctx, coordinator, records.Scope{}, jobs.Digest(id)); err != nil {
		return err
	}
	if job, err := g.Store.Job(id); err == nil { // Otherwise the caller does not find it either.
		g.refreshedJobs.add(job)
	}
	return nil
}

// CreationTime returns the time to write into a new job. It is later than that of the submitter's known jobs with that name, because
// a name means the newest job and these times have whole seconds.
func (g *Client) CreationTime(name string) time.Time {
	const maxAhead = 30 * time.Second // well within the clock difference that the coordinator allows
	now := time.Now()
	var ahead time.Duration
	for _, job := range g.Store.UnarchivedJobs() {
		if m := job.Manifest; m.Name == name && m.Submitter == g.ID() {
			ahead = max(ahead, m.Created.Add(time.Second).Sub(now))
		}
	}
	return now.Add(min(ahead, maxAhead))
}

// CheckSize returns an error if the coordinator is certain to refuse a job for the size of its files. It saves hashing them.
// The same request returns the grid's limits.
func (g *Client) CheckSize(ctx context.Context, spec *upload.Recipe) (Limits, error) {
	if limits, err := g.checkBytes(ctx, spec.Size()); jobs.KindOf(err) != jobs.Denied {
		return limits, err
	}
	size, err := spec.MinSize() // The limit counts equal files once.
	if err != nil {
		return Limits{}, err
	}
	return g.checkBytes(ctx, size)
}

// checkBytes asks the coordinator whether it admits so many bytes.
func (g *Client) checkBytes(ctx context.Context, size int64) (Limits, error) {
	var reply *gridv1.SubmitReply
	err := g.CallCoordinator(ctx, "submit", func(ctx context.Context, conn grpc.ClientConnInterface) (err error) {
		reply, err = gridv1.NewCoordinatorClient(conn).Submit(ctx, &gridv1.SubmitRequest{CheckBytes: max(size, 1)}) // Zero means no check.
		return err
	})
	return Limits{
		memory:  reply.GetMaxMemoryBytes(),
		timeout: time.Duration(reply.GetMaxTimeoutMs()) * time.Millisecond,
		keep:    time.Duration(reply.GetMaxKeepSeconds()) * time.Second,
	}, err
}

// upload sends the blobs that the coordinator lacks.
func (g *Client) upload(ctx context.Context, to blobs.Peer, job jobs.JobID, missing []*gridv1.Blob, files map[jobs.Blob]Source) (err error) {
	list := make([]jobs.Blob, len(missing))
	for i, p := range missing {
		if list[i], err = record.BlobFromProto(p); err != nil {
			return err
		}
		if _, ok := files[list[i]]; !ok {
			return jobs.Errorf(jobs.Internal, "the coordinator asks for blob %s, which the job does not name", list[i])
		}
	}
	transfers := make(map[jobs.Blob]*Transfer, len(list))
	for _, b := range list {
		transfers[b] = g.Uploads.Expect(b.Size)
		defer transfers[b].End()
	}
	_, err = batch.Transfer(ctx, list, func(ctx context.Context, b jobs.Blob) error {
		return g.retryBusy(ctx, peer.Coordinator, uploadBusyTimeout, func() error {
			return g.uploadSource(ctx, files[b], to, job, b, transfers[b].restart())
		})
	})
	return err
}

func (g *Client) uploadSource(ctx context.Context, s Source, to blobs.Peer, job jobs.JobID, b jobs.Blob, sent io.Writer) error {
	open := s.OpenUnverified
	if open == nil {
		open = s.Open
	}
	r, err := open()
	if err != nil {
		return err
	}
	_, err = g.transfers.Send(ctx, to, job, b, io.TeeReader(r, sent))
	if jobs.KindOf(err) == jobs.Corrupt {
		err = cmp.Or(s.verify(), err)
	}
	if ctx.Err() != nil && err != nil {
		err = jobs.WithHint(err, "nothing was submitted: submit again to continue the upload")
	} else if jobs.KindOf(err) == jobs.Unavailable {
		err = jobs.WithHint(err, "nothing was submitted: submit again when the coordinator runs")
	}
	if err := errors.Join(err, r.Close()); err != nil {
		return fmt.Errorf("upload %s to the coordinator: %w", s.Name, err)
	}
	return nil
}

// verify reads the source to its end, where a file reports that it has changed.
func (s Source) verify() error {
	r, err := s.Open()
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, r)
	return errors.Join(err, r.Close())
}
