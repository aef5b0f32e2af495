package gridclient

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"syscall"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/record"
)

// smallPack is the size up to which a pack is always read in memory.
const smallPack = 4 << 20

// FetchFile copies a program, input or package of a job into g.Blobs. It asks the coordinator if no agent supplies it.
func (g *Client) FetchFile(ctx context.Context, job jobs.JobID, b jobs.Blob) error {
	return g.fetchWaking(ctx, job, ledger.ReportRef{}, func() error {
		return g.transfers.Fetch(ctx, blobs.Claim{Job: job, Kind: blobs.Cached}, b, g.sourcesOfFile(b))
	})
}

// sourcesOfFile ends with the coordinator, whose copy of a job's file saves waking PCs for it.
func (g *Client) sourcesOfFile(b jobs.Blob) []peer.Member {
	return peer.Sources(g.ID(), b.Digest, g.Members())
}

// BlobReader returns the function with which package plan reads a job's input list and unit table.
func (g *Client) BlobReader(ctx context.Context, job jobs.JobID) plan.ReadBlob {
	return func(b jobs.Blob) (data []byte, err error) {
		err = g.fetchWaking(ctx, job, ledger.ReportRef{}, func() (err error) {
			var buffer bytes.Buffer
			err = g.transfers.FetchTo(ctx, job, b, g.sourcesOfFile(b), func() (io.Writer, error) {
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
func (g *Client) WithPack(ctx context.Context, of records.Job, report ledger.ReportRef, counted *Transfer, use func(*ResultPack) error) (err error) {
	defer counted.End()
	key, err := g.KeyOf(of)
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
		content, err := newPackCopy(b.Size, g.packBudget, g.temp.Path)
		if err != nil {
			return nil, err
		}
		copies = append(copies, content)
		if err := g.fetchWaking(ctx, job, report, func() error {
			return fetch(ctx, job, b, g.sourcesOf(b, report), func() (io.Writer, error) {
				return io.MultiWriter(io.NewOffsetWriter(content, 0), counted.restart()), nil
			})
		}); err != nil {
			return nil, UnfetchedError{g.explainMissingPack(of, report, err)}
		}
		return content, nil
	}
	content, err := download(g.transfers.FetchUnverified)
	if err != nil {
		return err
	}
	pack := &ResultPack{job: job, key: key, verified: sync.OnceValues(func() (_ *record.Pack, err error) {
		found, err := record.SectionContent(content, 0, b.Size).Blob()
		if err == nil && found != b {
			content, err = download(g.transfers.FetchTo)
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

func (g *Client) sourcesOf(b jobs.Blob, report ledger.ReportRef) []peer.Member {
	return packSources(g.ID(), b.Digest, g.Members(), append(g.receiptsOf(report.ID), report.Author))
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
func (g *Client) receiptsOf(report jobs.Digest) []jobs.AgentID {
	offer, err := g.Store.Get(report)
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
func (g *Client) explainMissingPack(job records.Job, report ledger.ReportRef, err error) error {
	released, readErr := g.Store.Query().Fetched(job.ID, report.Pack.Digest)
	switch kind := jobs.KindOf(err); {
	case readErr != nil:
		return errors.Join(readErr, err)
	case IsLocalError(err):
	case released && kind == jobs.NotFound:
		return jobs.Errorf(kind, "%w", ErrEvicted)
	case released:
		return fmt.Errorf("%w; unreachable agents may still have it: %w", ErrEvicted, err)
	case g.Ended(job.ID, job.Manifest.Expires) == "" && (g.hasAbsentHolder(report) || hasSilentSource(err)):
		return jobs.Errorf(kind, "%w", ErrHoldersOff)
	case kind == jobs.NotFound:
		return jobs.Errorf(kind, "fetch its pack: no agent that is online has it")
	}
	return fmt.Errorf("fetch its pack: %w", err)
}

// hasAbsentHolder reports whether an agent that has stored a report's pack is not in the pool, and may return.
func (g *Client) hasAbsentHolder(report ledger.ReportRef) bool {
	return slices.ContainsFunc(append(g.receiptsOf(report.ID), report.Author), func(id jobs.AgentID) bool {
		return g.revoked.check(id) == nil && !slices.ContainsFunc(g.Members(), func(m peer.Member) bool { return m.ID == id })
	})
}

// hasSilentSource reports whether an agent did not answer during a failed download. The pool lists a PC for a while after it has
// lost power. The kind of the whole error does not show this, because it is also Unavailable if all copies are damaged.
func hasSilentSource(err error) bool {
	var perSource interface{ Unwrap() []error }
	return errors.As(err, &perSource) && slices.ContainsFunc(perSource.Unwrap(), func(err error) bool { return jobs.KindOf(err) == jobs.Unavailable })
}

// IsLocalError reports whether an error is this machine's, such as a full disk. Peers' errors have a kind; a name
// that the file system does not take is the fault of the PC that supplied it.
func IsLocalError(err error) bool {
	if errors.Is(err, syscall.ENAMETOOLONG) || errors.Is(err, syscall.EILSEQ) || errors.Is(err, syscall.EINVAL) {
		return false
	}
	kind := jobs.KindOf(err)
	return kind == jobs.Internal || kind == jobs.Exhausted
}
