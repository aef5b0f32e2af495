// Package download fetches and verifies a job's files and the packs of its results, and decrypts those of a confidential job.
package download

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"golang.org/x/sync/semaphore"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/gridclient/catalog"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/gridclient/sleepers"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/record"
)

// smallPack is the size up to which a pack is always read in memory.
const smallPack = 4 << 20

// Downloader fetches blobs from their holders.
type Downloader struct {
	// Blobs has the temporary copies that FetchFile makes.
	Blobs *blobs.Dir
	// Downloads counts the packs of results.
	Downloads connection.Meter

	conn       *connection.Conn
	jobs       *catalog.Catalog
	progress   *progress.Tracker
	waker      *sleepers.Waker
	tempDir    string
	packBudget *semaphore.Weighted
}

// New returns a downloader. copies is the store of conn.Transfers, and packMemory is usually PackMemory.
func New(conn *connection.Conn, jobs *catalog.Catalog, tracker *progress.Tracker, waker *sleepers.Waker, copies *blobs.Dir, tempDir string, packMemory int64) *Downloader {
	return &Downloader{Blobs: copies, conn: conn, jobs: jobs, progress: tracker, waker: waker, tempDir: tempDir, packBudget: semaphore.NewWeighted(packMemory)}
}

// FetchFile copies a program, input or package of a job into d.Blobs. It asks the coordinator if no agent supplies it.
func (d *Downloader) FetchFile(ctx context.Context, job jobs.JobID, b jobs.Blob) error {
	return d.waker.Fetch(ctx, job, noHolders, func() error {
		return d.conn.Transfers.Fetch(ctx, blobs.Claim{Job: job, Kind: blobs.Cached}, b, d.sourcesOfFile(b))
	})
}

func noHolders() []jobs.AgentID { return nil }

// sourcesOfFile ends with the coordinator, whose copy of a job's file saves waking PCs for it.
func (d *Downloader) sourcesOfFile(b jobs.Blob) []peer.Member {
	return peer.Sources(d.conn.ID(), b.Digest, d.conn.Members())
}

// BlobReader returns the function with which package plan reads a job's input list and unit table.
func (d *Downloader) BlobReader(ctx context.Context, job jobs.JobID) plan.ReadBlob {
	return func(b jobs.Blob) (data []byte, err error) {
		err = d.waker.Fetch(ctx, job, noHolders, func() (err error) {
			var buffer bytes.Buffer
			err = d.conn.Transfers.FetchTo(ctx, job, b, d.sourcesOfFile(b), func() (io.Writer, error) {
				buffer.Reset()
				buffer.Grow(int(min(b.Size, smallPack)))
				return &buffer, nil
			})
			data = buffer.Bytes()
			return err
		})
		return data, err
	}
}

// UnfetchedError means that no peer supplied a pack. Unlike a fault in the pack's content, that may change.
type UnfetchedError struct{ error }

func (e UnfetchedError) Unwrap() error { return e.error }

// WithPack fetches a report's pack and calls use with it. The pack can be read only until use returns.
func (d *Downloader) WithPack(ctx context.Context, of records.Job, report ledger.ReportRef, counted *connection.Transfer, use func(*ResultPack) error) (err error) {
	defer counted.End()
	key, err := d.jobs.KeyOf(of)
	if err != nil {
		return err
	}
	job, b := of.ID, report.Pack
	if b.Size > manifest.MaxFile {
		return jobs.Errorf(jobs.Invalid, "pack of %d bytes, expected at most %d", b.Size, manifest.MaxFile)
	}
	var copies []packCopy
	defer func() {
		for _, c := range copies {
			err = errors.Join(err, c.Close())
		}
	}()
	download := func(fetch fetchTo) (packCopy, error) {
		content, err := newPackCopy(b.Size, d.packBudget, d.tempDir)
		if err != nil {
			return nil, err
		}
		copies = append(copies, content)
		if err := d.waker.Fetch(ctx, job, func() []jobs.AgentID { return d.receiptsOf(report.ID) }, func() error {
			return fetch(ctx, job, b, d.sourcesOf(b, report), func() (io.Writer, error) {
				return io.MultiWriter(io.NewOffsetWriter(content, 0), counted.Restart()), nil
			})
		}); err != nil {
			return nil, UnfetchedError{d.explainMissingPack(of, report, err)}
		}
		return content, nil
	}
	content, err := download(d.conn.Transfers.FetchUnverified)
	if err != nil {
		return err
	}
	pack := &ResultPack{job: job, key: key, verified: sync.OnceValues(func() (_ *record.Pack, err error) {
		found, err := record.SectionContent(content, 0, b.Size).Blob()
		if err == nil && found != b {
			content, err = download(d.conn.Transfers.FetchTo)
		}
		if err != nil {
			return nil, err
		}
		return openPack(key, content, b.Size)
	})}
	if pack.unverified, err = openPack(key, content, b.Size); err != nil {
		if pack.unverified, err = pack.verified(); err != nil {
			return err
		}
	}
	return use(pack)
}

// fetchTo is blobs.Client.FetchTo or FetchUnverified.
type fetchTo func(context.Context, jobs.JobID, jobs.Blob, []peer.Member, func() (io.Writer, error)) error

func (d *Downloader) sourcesOf(b jobs.Blob, report ledger.ReportRef) []peer.Member {
	return packSources(d.conn.ID(), b.Digest, d.conn.Members(), append(d.receiptsOf(report.ID), report.Author))
}

// packSources is peer.Sources without the coordinator, which keeps no packs: its silence must not look like a holder that is off.
// A known holder that other peers cannot reach comes last, because a call to it is likely to time out.
func packSources(self jobs.AgentID, d jobs.Digest, members []peer.Member, known []jobs.AgentID) []peer.Member {
	var reachable, unreachable []peer.Member
	for _, m := range members {
		switch {
		case m.Role == peer.Coordinator:
		case m.Reachable:
			reachable = append(reachable, m)
		case slices.Contains(known, m.ID):
			unreachable = append(unreachable, m)
		}
	}
	return append(peer.Sources(self, d, reachable, known...), unreachable...)
}

// receiptsOf returns who signed for a report's pack. A report that is not kept here has no receipts.
func (d *Downloader) receiptsOf(report jobs.Digest) []jobs.AgentID {
	offer, err := d.jobs.Store.Get(report)
	if err != nil {
		return nil
	}
	var ids []jobs.AgentID
	for _, r := range offer.Receipts {
		for _, s := range r.Signatures {
			ids = append(ids, s.Signer())
		}
	}
	return ids
}

// ErrEvicted is the error for a pack that no agent supplied after the submitter had released it.
var ErrEvicted = errors.New("it is in the folder of an earlier download, which allowed the agents to delete it")

// ErrHoldersOff is the error for a pack that an absent agent may have.
var ErrHoldersOff = errors.New("it is finished, but its result is on PCs that are asleep, off or out of reach")

// explainMissingPack returns the error for a pack that could not be fetched.
func (d *Downloader) explainMissingPack(job records.Job, report ledger.ReportRef, err error) error {
	released, readErr := d.jobs.Store.Query().Fetched(job.ID, report.Pack.Digest)
	switch kind := jobs.KindOf(err); {
	case readErr != nil:
		return errors.Join(readErr, err)
	case connection.IsLocalError(err):
	case released && kind == jobs.NotFound:
		return jobs.Errorf(kind, "%w", ErrEvicted)
	case released:
		return fmt.Errorf("%w; unreachable agents may still have it: %w", ErrEvicted, err)
	case d.progress.Ended(job.ID, job.Manifest.Expires) == "" && (d.hasAbsentHolder(report) || hasSilentSource(err)):
		return jobs.Errorf(kind, "%w", ErrHoldersOff)
	case kind == jobs.NotFound:
		return jobs.Errorf(kind, "fetch its pack: no agent that is online has it")
	}
	return fmt.Errorf("fetch its pack: %w", err)
}

// hasAbsentHolder reports whether an agent that has stored a report's pack is not in the pool, and may return.
func (d *Downloader) hasAbsentHolder(report ledger.ReportRef) bool {
	return slices.ContainsFunc(append(d.receiptsOf(report.ID), report.Author), func(id jobs.AgentID) bool {
		return d.conn.Revoked().Check(id) == nil && !slices.ContainsFunc(d.conn.Members(), func(m peer.Member) bool { return m.ID == id })
	})
}

// hasSilentSource reports whether an agent did not answer during a failed download. The pool lists a PC for a while after it has
// lost power. The kind of the whole error does not show this, because it is also Unavailable if all copies are damaged.
func hasSilentSource(err error) bool {
	var perSource interface{ Unwrap() []error }
	return errors.As(err, &perSource) && slices.ContainsFunc(perSource.Unwrap(), func(err error) bool { return jobs.KindOf(err) == jobs.Unavailable })
}

// Outcome fetches the exit code, standard output and standard error of one run of a unit, without its files. A run that
// ended before it wrote anything may have no outcome.
func (d *Downloader) Outcome(ctx context.Context, job records.Job, unit uint64, t ledger.Try) (o record.Outcome, err error) {
	if t.Outcome.IsZero() || t.From.Pack.IsZero() {
		return o, nil
	}
	err = d.WithPack(ctx, job, t.From, d.Downloads.Expect(t.From.Pack.Size), func(pack *ResultPack) error {
		s, _, err := pack.Outcome(unit, t.Outcome)
		if err == nil {
			s.Files = nil
			o, err = s.Load()
		}
		return err
	})
	if err != nil {
		return o, d.ExplainLoss(job, err)
	}
	return o, nil
}

// ExplainLoss explains an error that may come from the job's end.
func (d *Downloader) ExplainLoss(job records.Job, err error) error {
	if state := d.progress.Ended(job.ID, job.Manifest.Expires); state != "" {
		return fmt.Errorf("the job is %s, and agents delete its results an hour later: %w", state, err)
	}
	return err
}
