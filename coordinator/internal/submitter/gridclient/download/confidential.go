package download

import (
	"bytes"
	"context"
	"io"

	"idlegrid/agent/peer/records"
	"idlegrid/agent/stage"
	"idlegrid/jobs"
	"idlegrid/jobs/confidential"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/record"
)

// The Manifest of a records.Job is always the public one, so a manifest that is derived from it can be submitted. This file has
// the only ways to a confidential job's content.

// Contents returns a job's real manifest, and the function with which package plan reads its input list and unit table.
func (d *Downloader) Contents(ctx context.Context, job records.Job) (*manifest.Manifest, plan.ReadBlob, error) {
	read := d.BlobReader(ctx, job.ID)
	if !job.Manifest.IsEncrypted() {
		return job.Manifest, read, nil
	}
	if err := d.jobs.CheckReadable(job); err != nil {
		return nil, nil, err
	}
	opened, err := confidential.Open(job.Manifest, d.conn.Identity().Key, read)
	if err != nil {
		return nil, nil, err
	}
	return opened.Manifest, opened.Reader(read), nil
}

// Stage returns a job's plan, and the source of its files on this machine, which stay until the client is closed. stored must
// put a blob of the job into d.Blobs.
func (d *Downloader) Stage(ctx context.Context, job records.Job, stored stage.Fetch) (*plan.Plan, stage.Fetch, error) {
	if !job.Manifest.IsEncrypted() {
		p, err := stage.OpenPlan(ctx, job.Manifest, stored)
		return p, stage.Unpacking(p, d.Blobs, job.ID, stored), err
	}
	c, err := stage.OpenConfidential(ctx, stage.ConfidentialOptions{
		ID: job.ID, Public: job.Manifest, Reader: d.conn.Identity().Key, Dir: d.Blobs, Fetch: stored, Scratch: d.tempDir,
	})
	return c.Plan, c.NewDecrypted().Fetch, err
}

// ResultPack is an opened pack of results. Each outcome is verified by the digest in its signed report, so the pack's own digest
// matters only after an error: it distinguishes a damaged copy from a pack that its author made wrong.
type ResultPack struct {
	unverified *record.Pack
	verified   func() (*record.Pack, error) // it replaces a damaged copy
	job        jobs.JobID
	key        *confidential.Key // nil: the job is not confidential
}

func openPack(key *confidential.Key, stored io.ReaderAt, size int64) (*record.Pack, error) {
	if key != nil {
		plaintext, err := key.Decrypt(stored, size)
		if err != nil {
			return nil, err
		}
		stored, size = plaintext, plaintext.Size()
		if size <= smallPack { // Many small reads would each decrypt a whole chunk.
			data, err := record.SectionContent(plaintext, 0, size).Bytes()
			if err != nil {
				return nil, err
			}
			stored = bytes.NewReader(data)
		}
	}
	return record.OpenPack(stored, size)
}

// Outcome verifies and opens the outcome that a report names. It also returns the outcome's own digest, which differs from the
// reported one in a confidential job.
func (p *ResultPack) Outcome(unit uint64, reported jobs.Digest) (*record.OutcomeStream, jobs.Digest, error) {
	if s, digest, err := p.outcomeIn(p.unverified, unit, reported); err == nil {
		return s, digest, nil
	}
	pack, err := p.verified()
	if err != nil {
		return nil, jobs.Digest{}, err
	}
	return p.outcomeIn(pack, unit, reported)
}

func (p *ResultPack) outcomeIn(pack *record.Pack, unit uint64, reported jobs.Digest) (*record.OutcomeStream, jobs.Digest, error) {
	for _, digest := range pack.Digests(unit) {
		if p.key.ReportedDigest(jobs.UnitID{Job: p.job, Unit: unit}, digest) == reported {
			s, err := pack.OpenOutcome(unit, digest)
			return s, digest, err
		}
	}
	return nil, jobs.Digest{}, jobs.Errorf(jobs.NotFound, "pack: no outcome %s of unit %d", reported, unit)
}
