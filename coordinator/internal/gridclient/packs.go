package gridclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"syscall"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

const (
	// parallelPacks is how many packs are fetched at the same time.
	parallelPacks = 4
	// maxSources bounds the agents that are asked for one blob.
	maxSources = 64
	// packMemory bounds the packs in memory, in bytes. One that is larger is read while no other is.
	packMemory = 256 << 20
	// maxPack bounds a pack, in bytes. Agents make them of 8 MiB, or with one outcome that is larger.
	maxPack = 2 * record.MaxOutcome
)

// fetcher fetches the packs of a job and writes the outcomes in them.
type fetcher struct {
	g      *Client
	job    records.Job
	folder *results.Folder
	units  []ledger.Unit
	memory *semaphore.Weighted
	tried  map[jobs.Digest]bool // reports
}

// FetchPacks fetches the packs that hold what the folder lacks, and writes their outcomes. A unit whose
// Outcome nobody gives, or that cannot be written here as it is, stays open with the reason in its row: one
// agent's fault costs no other unit. An error means that this machine cannot go on.
func (g *Client) FetchPacks(ctx context.Context, job records.Job, folder *results.Folder, units []ledger.Unit) error {
	packs := map[jobs.Blob][]uint64{}
	for i := range units {
		u, n := &units[i], uint64(i)
		have, whole := folder.Verified(n)
		if whole && u.Differs && !u.Ruled && have != u.Outcome {
			// It was accepted before the other one came: what the submitter has seen stays, and gets a ruling.
			t, ok, err := g.reported(job, n, func(t ledger.Try) bool { return t.Outcome == have })
			if err != nil {
				return err
			}
			if ok {
				u.Outcome, u.From = t.Outcome, t.From
			}
		}
		switch {
		case u.From.Pack.IsZero():
			row := results.Row{Unit: n, Status: u.Status}
			if u.Status == ledger.Dead {
				row.Reason = "it did not get done before the job ended"
			}
			folder.Note(row)
		case whole && have == u.Outcome && !u.Failure.Failed():
			folder.Note(results.Row{Unit: n, Status: u.Status, Digest: have})
		default:
			folder.Note(results.Row{Unit: n, Status: ledger.Open, Reason: "not fetched"})
			packs[u.From.Pack] = append(packs[u.From.Pack], n)
		}
	}
	f := &fetcher{
		g: g, job: job, folder: folder, units: units, memory: semaphore.NewWeighted(packMemory), tried: map[jobs.Digest]bool{},
	}
	for len(packs) > 0 {
		group, ctx := errgroup.WithContext(ctx)
		group.SetLimit(parallelPacks)
		for pack, wanted := range packs {
			group.Go(func() error { return f.pack(ctx, pack, wanted) })
		}
		if err := group.Wait(); err != nil {
			return err
		}
		var err error
		if packs, err = f.others(packs); err != nil {
			return err
		}
	}
	return nil
}

// others returns where else to look for what the packs did not give: of a unit that ran more than once the packs of all
// reports with that outcome have it.
func (f *fetcher) others(packs map[jobs.Blob][]uint64) (map[jobs.Blob][]uint64, error) {
	next := map[jobs.Blob][]uint64{}
	rows := f.folder.Rows()
	for _, n := range slices.Concat(slices.Collect(maps.Values(packs))...) {
		u := &f.units[n]
		if rows[n].Status != ledger.Open || u.Failure.Failed() {
			continue
		}
		f.tried[u.From.ID] = true
		t, ok, err := f.g.reported(f.job, n, func(t ledger.Try) bool { return t.Outcome == u.Outcome && !f.tried[t.From.ID] })
		if err != nil {
			return nil, err
		}
		if ok {
			u.From = t.From
			next[u.From.Pack] = append(next[u.From.Pack], n)
		}
	}
	return next, nil
}

// reported returns the first report of a unit's success that is like that.
func (g *Client) reported(job records.Job, n uint64, is func(ledger.Try) bool) (t ledger.Try, ok bool, err error) {
	m := job.Manifest
	err = g.Store.WithLedger(jobs.ShardID{Job: job.ID, Shard: m.ShardOf(m.BundleOf(n))}, func(l *ledger.Ledger) {
		for _, try := range l.Tries(n) {
			if !ok && !try.Failure.Failed() && is(try) {
				t, ok = try, true
			}
		}
	})
	return t, ok, err
}

// pack gets one pack and writes the wanted units of it.
func (f *fetcher) pack(ctx context.Context, blob jobs.Blob, wanted []uint64) error {
	if err := f.g.copyPack(ctx, f.job.ID, f.units[wanted[0]].From); err != nil {
		return f.skip(ctx, err, wanted)
	}
	weight := min(blob.Size, packMemory)
	if err := f.memory.Acquire(ctx, weight); err != nil {
		return err
	}
	defer f.memory.Release(weight)
	pack, err := f.g.readPack(blob)
	if err != nil {
		return f.skip(ctx, err, wanted)
	}
	for _, n := range wanted {
		if err := f.put(pack, n); err != nil {
			if err := f.skip(ctx, err, []uint64{n}); err != nil {
				return err
			}
		}
	}
	return nil
}

// copyPack brings a report's pack here.
func (g *Client) copyPack(ctx context.Context, job jobs.JobID, report ledger.ReportRef) error {
	if size := report.Pack.Size; size < 0 || size > maxPack {
		return jobs.Errorf(jobs.Invalid, "pack of %d bytes, expected at most %d", size, maxPack)
	}
	if err := g.FetchBlob(ctx, job, report.Pack, report); err != nil {
		return fmt.Errorf("fetch its pack: %w", err)
	}
	return nil
}

// readPack opens a pack that was brought here, and removes the working copy.
func (g *Client) readPack(blob jobs.Blob) (*record.Pack, error) {
	data, err := g.ReadBlob(blob)
	if err != nil {
		return nil, err
	}
	return record.DecodePack(data)
}

// fetchPack is both.
func (g *Client) fetchPack(ctx context.Context, job jobs.JobID, report ledger.ReportRef) (*record.Pack, error) {
	if err := g.copyPack(ctx, job, report); err != nil {
		return nil, err
	}
	return g.readPack(report.Pack)
}

// ReadBlob returns a blob that was fetched, and removes the working copy.
func (g *Client) ReadBlob(blob jobs.Blob) ([]byte, error) {
	r, size, err := g.Blobs.Open(blob.Digest)
	if err != nil {
		return nil, err
	}
	data := make([]byte, size)
	_, err = io.ReadFull(r, data)
	return data, errors.Join(err, r.Close(), g.Blobs.Delete(blob.Digest))
}

func (f *fetcher) put(pack *record.Pack, n uint64) error {
	u := f.units[n]
	outcome, err := pack.Outcome(n, u.Outcome)
	if err != nil {
		return fmt.Errorf("by agent %s: %w", u.From.Author.Short(), err)
	}
	return f.folder.Put(n, &results.Result{
		Status: u.Status, Outcome: outcome, Failure: u.Failure, Times: u.From.Times, Attempt: u.From.Attempt,
		Agent: u.From.Author, Runtime: u.From.Runtime, Platform: u.From.Platform,
	})
}

// skip notes why units are not written. It returns the error if it is not about them: this machine's, or that
// the work is to end.
func (f *fetcher) skip(ctx context.Context, err error, units []uint64) error {
	if ctx.Err() != nil || IsLocalError(err) {
		return err
	}
	for _, n := range units {
		row, u := results.Row{Unit: n, Status: ledger.Open, Reason: err.Error()}, &f.units[n]
		switch {
		case !u.Failure.Failed():
		case u.Status == ledger.Open: // it is tried again
			row.Reason = ""
		default: // that it failed is known without what it wrote
			row.Status, row.Reason = u.Status, u.Failure.String()
		}
		f.folder.Note(row)
	}
	return nil
}

// IsLocalError reports whether an error is this machine's, such as a full disk. Peers' errors have a kind; a name
// that the file system does not take is the fault of whoever gave it.
func IsLocalError(err error) bool {
	if errors.Is(err, syscall.ENAMETOOLONG) || errors.Is(err, syscall.EILSEQ) || errors.Is(err, syscall.EINVAL) {
		return false
	}
	kind := jobs.KindOf(err)
	return kind == jobs.Internal || kind == jobs.Exhausted
}

// FetchBlob gets a blob from whoever has it. The zero report is for blobs that are no packs.
func (g *Client) FetchBlob(ctx context.Context, job jobs.JobID, b jobs.Blob, report ledger.ReportRef) error {
	likely := append(g.receiptsOf(report.ID), report.Author)
	return g.transfers.Fetch(ctx, blobs.Claim{Job: job, Kind: blobs.Cached}, b, sources(b.Digest, g.Members(), likely))
}

// sources returns whom to ask for a blob: first the agents that placement names, then those likely to have it,
// who reported it or signed for it, and then, for the pool may have changed since, all others within a bound.
func sources(d jobs.Digest, members []peer.Member, likely []jobs.AgentID) []peer.Member {
	ranked := peer.Holders(d, members, len(members))
	n := min(2*peer.Copies, len(ranked))
	from := slices.Clone(ranked[:n])
	for _, m := range members {
		if slices.Contains(likely, m.ID) && !slices.ContainsFunc(from, func(o peer.Member) bool { return o.ID == m.ID }) {
			from = append(from, m)
		}
	}
	for _, m := range ranked[n:] {
		if len(from) >= maxSources {
			break
		}
		if !slices.Contains(likely, m.ID) {
			from = append(from, m)
		}
	}
	return from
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
