// Package submitting submits a job: it packs and encrypts its files, signs its manifest, and sends the coordinator the files that it lacks.
package submitting

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/rpc"
	"idlegrid/coordinator/internal/batch"
	"idlegrid/coordinator/internal/grace"
	"idlegrid/coordinator/internal/submitter/gridclient/catalog"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/submitter/gridclient/download"
	"idlegrid/coordinator/internal/submitter/gridclient/publish"
	"idlegrid/jobs"
	"idlegrid/jobs/confidential"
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
	// uploadBusyTimeout replaces connection.BusyTimeout, because a submission may have to wait for the large uploads of others.
	uploadBusyTimeout = 30 * time.Minute
)

// Submitter submits jobs.
type Submitter struct {
	// Uploads counts the files of submitted jobs.
	Uploads connection.Meter

	conn      *connection.Conn
	jobs      *catalog.Catalog
	publisher *publish.Publisher
	tempDir   string
}

// New returns a submitter that adds the submitted jobs to a catalog, and keeps encrypted files in tempDir.
func New(conn *connection.Conn, jobs *catalog.Catalog, publisher *publish.Publisher, tempDir string) *Submitter {
	return &Submitter{conn: conn, jobs: jobs, publisher: publisher, tempDir: tempDir}
}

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
func SourcesInPool(ctx context.Context, pool *download.Downloader, job records.Job) (map[jobs.Blob]Source, error) {
	contents, err := plan.List(job.Manifest, pool.BlobReader(ctx, job.ID))
	if err != nil {
		return nil, err
	}
	files := map[jobs.Blob]Source{}
	for _, b := range contents.AllBlobs() {
		files[b] = Source{Name: "a file of job " + job.ID.Short(), Open: func() (io.ReadCloser, error) {
			if err := pool.FetchFile(ctx, job.ID, b); err != nil {
				return nil, err
			}
			r, _, err := pool.Blobs.Open(b.Digest)
			return r, err
		}}
	}
	return files, nil
}

// Options are the less common options of a submission.
type Options struct {
	// KnownRuns are the manifests that a retry is based on: see SubmitRequest.known_runs.
	KnownRuns []records.Job
	// Withdraw cancels the job if its submission fails after the coordinator may have admitted it. If that is impossible, the
	// error is a *MayRunError. The caller must expect success even after ctx has ended.
	Withdraw bool
}

// Submit uploads the files of an encoded manifest that the coordinator lacks, and returns its reply once it has admitted the job.
func (s *Submitter) Submit(ctx context.Context, payload []byte, files map[jobs.Blob]Source, o Options) (*gridv1.SubmitReply, error) {
	// The coordinator would refuse it too, but only after it has seen the command. It explains a malformed manifest.
	if m, err := manifest.Decode(payload); err == nil && m.CheckSubmittable() != nil {
		return nil, m.CheckSubmittable()
	}
	to, err := s.conn.Coordinator(ctx)
	if err != nil {
		return nil, connection.NeedsCoordinator("submit", err)
	}
	ctx, cancel := blobs.WithStallTimeout(ctx, submitTimeout)
	defer cancel()
	env := record.Sign(record.TypeManifest, payload, s.conn.Identity().Key)
	req := &gridv1.SubmitRequest{Manifest: env.ToProto(), Chain: &gridv1.Chain{Certificates: s.conn.Identity().Chain}}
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
		err := s.conn.RetryBusy(ctx, peer.Coordinator, uploadBusyTimeout, func() (err error) {
			reply, err = gridv1.NewCoordinatorClient(to.Conn).Submit(calls, req)
			mayBeAdmitted = mayBeAdmitted || jobs.KindOf(err) == jobs.Unavailable && !errors.Is(err, rpc.ErrDropped)
			return err
		})
		if err == nil && len(reply.GetMissing()) == 0 {
			mayBeAdmitted = true
			err = s.conn.RetryBusy(calls, peer.Coordinator, connection.BusyTimeout, func() error { return s.jobs.LoadSubmitted(calls, to.Conn, id) })
		}
		if err != nil && mayBeAdmitted {
			if o.Withdraw {
				return nil, s.withdraw(ctx, id, err)
			}
			return nil, jobs.WithHint(&MayRunError{err}, "the coordinator may have admitted it anyway: check with `gridctl status %s`, "+
				"and if so continue with `gridctl results %s --wait`", id, id.Short())
		}
		if err != nil || len(reply.GetMissing()) == 0 {
			return reply, err
		}
		if err := s.upload(ctx, to, id, reply.GetMissing(), files); err != nil {
			return nil, err
		}
	}
	return nil, jobs.Errorf(jobs.Internal, "the coordinator keeps asking for blobs that were already uploaded")
}

// CreationTime returns the time to write into a new job. It is later than that of the submitter's known jobs with that name, because
// a name means the newest job and these times have whole seconds.
func (s *Submitter) CreationTime(name string) time.Time {
	const maxAhead = 30 * time.Second // well within the clock difference that the coordinator allows
	now := time.Now()
	var ahead time.Duration
	for _, job := range s.jobs.Store.UnarchivedJobs() {
		if m := job.Manifest; m.Name == name && m.Submitter == s.conn.ID() {
			ahead = max(ahead, m.Created.Add(time.Second).Sub(now))
		}
	}
	return now.Add(min(ahead, maxAhead))
}

// upload sends the blobs that the coordinator lacks.
func (s *Submitter) upload(ctx context.Context, to blobs.Peer, job jobs.JobID, missing []*gridv1.Blob, files map[jobs.Blob]Source) (err error) {
	list := make([]jobs.Blob, len(missing))
	for i, p := range missing {
		if list[i], err = record.BlobFromProto(p); err != nil {
			return err
		}
		if _, ok := files[list[i]]; !ok {
			return jobs.Errorf(jobs.Internal, "the coordinator asks for blob %s, which the job does not name", list[i])
		}
	}
	transfers := make(map[jobs.Blob]*connection.Transfer, len(list))
	for _, b := range list {
		transfers[b] = s.Uploads.Expect(b.Size)
		defer transfers[b].End()
	}
	_, err = batch.Transfer(ctx, list, func(ctx context.Context, b jobs.Blob) error {
		return s.conn.RetryBusy(ctx, peer.Coordinator, uploadBusyTimeout, func() error {
			return s.uploadSource(ctx, files[b], to, job, b, transfers[b].Restart())
		})
	})
	return err
}

func (s *Submitter) uploadSource(ctx context.Context, source Source, to blobs.Peer, job jobs.JobID, b jobs.Blob, sent io.Writer) error {
	open := source.OpenUnverified
	if open == nil {
		open = source.Open
	}
	r, err := open()
	if err != nil {
		return err
	}
	_, err = s.conn.Transfers.Send(ctx, to, job, b, io.TeeReader(r, sent))
	if jobs.KindOf(err) == jobs.Corrupt {
		err = cmp.Or(source.verify(), err)
	}
	if ctx.Err() != nil && err != nil {
		err = jobs.WithHint(err, "nothing was submitted: submit again to continue the upload")
	} else if jobs.KindOf(err) == jobs.Unavailable {
		err = jobs.WithHint(err, "nothing was submitted: submit again when the coordinator runs")
	}
	if err := errors.Join(err, r.Close()); err != nil {
		return fmt.Errorf("upload %s to the coordinator: %w", source.Name, err)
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

// Submission is a job in the form in which it is submitted.
type Submission struct {
	*upload.Build
	ciphertexts string // the folder with its encrypted files; empty: none
}

// RemoveFiles removes the encrypted copies of the job's files. Closing the client does that too.
func (s Submission) RemoveFiles() error { return os.RemoveAll(s.ciphertexts) }

// ForSubmission packs a job's small files. It encrypts the job for group, which is the result of preflight.GroupOf.
func (s *Submitter) ForSubmission(ctx context.Context, build *upload.Build, group *gridv1.GroupState) (final Submission, err error) {
	if build, err = build.Pack(); err != nil || group == nil {
		return Submission{Build: build}, err
	}
	readers := confidential.Readers{Submitter: s.conn.Identity().Caller().Key}
	for _, m := range group.GetMachines() {
		readers.Machines = append(readers.Machines, m.GetPublicKey())
	}
	if final.ciphertexts, err = os.MkdirTemp(s.tempDir, "upload-"); err != nil {
		return final, err
	}
	if final.Build, err = confidential.Encrypt(ctx, build, readers, final.ciphertexts); err != nil {
		return final, errors.Join(fmt.Errorf("encrypt the job: %w", err), final.RemoveFiles())
	}
	return final, nil
}
