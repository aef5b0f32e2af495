package gridclient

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

// KeyOf returns the key of a confidential job, or nil for another job. The error is confidential.ErrNoKey unless this login has
// submitted the job.
func (g *Client) KeyOf(job records.Job) (key *confidential.Key, _ error) {
	if !job.Manifest.IsEncrypted() {
		return key, nil
	}
	return confidential.SubmitterKey(job.Manifest, g.Identity().Key)
}

// CheckReadable returns confidential.ErrNoKey for a confidential job of another login.
func (g *Client) CheckReadable(job records.Job) error {
	_, err := g.KeyOf(job)
	return err
}

// Contents returns a job's real manifest, and the function with which package plan reads its input list and unit table.
func (g *Client) Contents(ctx context.Context, job records.Job) (*manifest.Manifest, plan.ReadBlob, error) {
	read := g.BlobReader(ctx, job.ID)
	if !job.Manifest.IsEncrypted() {
		return job.Manifest, read, nil
	}
	if err := g.CheckReadable(job); err != nil {
		return nil, nil, err
	}
	opened, err := confidential.Open(job.Manifest, g.Identity().Key, read)
	if err != nil {
		return nil, nil, err
	}
	return opened.Manifest, opened.Reader(read), nil
}

// Stage returns a job's plan, and the source of its files on this machine, which stay until the client is closed. stored must
// put a blob of the job into g.Blobs.
func (g *Client) Stage(ctx context.Context, job records.Job, stored stage.Fetch) (*plan.Plan, stage.Fetch, error) {
	if !job.Manifest.IsEncrypted() {
		p, err := stage.OpenPlan(ctx, job.Manifest, stored)
		return p, stage.Unpacking(p, g.Blobs, job.ID, stored), err
	}
	c, err := stage.OpenConfidential(ctx, stage.ConfidentialOptions{
		ID: job.ID, Public: job.Manifest, Reader: g.Identity().Key, Dir: g.Blobs, Fetch: stored, Scratch: g.temp.Path,
	})
	return c.Plan, c.NewDecrypted().Fetch, err
}

// explain fills in the messages of failures. Those of a confidential job are decrypted, or replaced if this login has no key.
func (g *Client) explain(job records.Job, failures []records.Why) error {
	if err := g.Store.Explain(failures); err != nil || len(failures) == 0 || !job.Manifest.IsEncrypted() {
		return err
	}
	key, _ := g.KeyOf(job) // An operator still sees which units failed, and how.
	for _, f := range failures {
		f.Failure.Text = key.DecryptText(f.Failure.Text)
	}
	return nil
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
