package outbox

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"time"

	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/internal/worker/loop"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/failpoint"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/confidential"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
	"idlegrid/jobs/when"
)

const (
	// maxParts bounds the parts of one report.
	maxParts = 256
	// maxFlushes bounds the packs on their way to holders. One slow holder makes a pack take seconds.
	maxFlushes = 4
	// flushRetryDelay spaces the attempts to store a pack or a report.
	flushRetryDelay = 2 * time.Second
	// flushTimeout is how long those attempts may fail before the last one, which does without holders.
	flushTimeout = time.Minute
)

// errRefusedLocally means that this agent's own store refuses a report. A retry would not help.
var errRefusedLocally = errors.New("own report refused")

// batch is the content of one report.
type batch struct {
	shard   *Shard
	parts   []*part // none: the report has only costs
	costs   costs
	counter uint64
	key     *confidential.Key // of the shard
	// lastAttempt means that the report is journalled even if the pack has too few holders.
	lastAttempt bool
}

// flushAt returns when the next batch of ready parts should be packed.
func (o *Outbox) flushAt() time.Time {
	if len(o.ready) == 0 || o.flushes >= maxFlushes {
		return when.Never()
	}
	at, bytes := when.Never(), 0
	var previous *Shard
	for i, p := range o.ready {
		if bytes += p.bytes; bytes >= PackBytes || i+1 >= maxParts {
			return o.retryAt
		}
		if p.shard != previous {
			at, previous = when.Earlier(at, o.readySince.Add(o.o.Delay(p.shard.ID, o.readySince))), p.shard
		}
	}
	return when.Later(at, o.retryAt)
}

// takeBatch removes the first ready part, and as many others of its shard as fit into the same report.
func (o *Outbox) takeBatch(now time.Time) batch {
	b := o.newBatch(o.ready[0].shard)
	var rest []*part
	bytes, reportBytes, units := 0, 0, 0
	leases := map[uint64]*lease.Bundle{} // A report must not name a unit twice, as two leases of one bundle could.
	for _, p := range o.ready {
		fits := len(b.parts) == 0 || len(b.parts) < maxParts && bytes+p.bytes <= PackBytes &&
			reportBytes+p.reportBytes <= maxReportBytes && units+len(p.results) <= record.MaxReportUnits
		if other := leases[p.bundle.Number]; p.shard != b.shard || !fits || other != nil && other != p.bundle {
			rest = append(rest, p)
			continue
		}
		b.parts, leases[p.bundle.Number] = append(b.parts, p), p.bundle
		bytes, reportBytes, units = bytes+p.bytes, reportBytes+p.reportBytes, units+len(p.results)
		b.lastAttempt = b.lastAttempt || !p.firstFailedAt.IsZero() && now.Sub(p.firstFailedAt) >= flushTimeout
	}
	o.ready = rest
	return b
}

func (o *Outbox) newBatch(s *Shard) batch {
	o.counter++
	s.costsDue = false
	return batch{shard: s, key: s.Key, costs: s.costs.take(), counter: o.o.Store.Boot()<<32 | uint64(o.counter)}
}

// flush packs and journals a batch in the background.
func (o *Outbox) flush(ctx context.Context, b batch) {
	o.flushes++
	o.o.Loop.Go(func() loop.Event {
		offer, err := o.journal(ctx, b)
		return func(now time.Time) {
			o.flushes--
			if err != nil {
				o.flushFailed(b, err, now)
				return
			}
			o.journalled(b, offer)
		}
	})
}

// flushFailed schedules a retry, or discards the batch so that its leases do not keep the units from running elsewhere.
func (o *Outbox) flushFailed(b batch, err error, now time.Time) {
	refused := errors.Is(err, errRefusedLocally)
	if refused {
		o.o.Log.Warn("cannot report lost CPU time", "shard", b.shard.ID, "runs", len(b.costs.runs), "cpu", b.costs.lost, "err", err)
	} else {
		o.addCosts(b.shard, b.costs, now)
	}
	if givesUp := refused || b.lastAttempt && !o.stopping; !givesUp && !b.shard.closed || len(b.parts) == 0 {
		o.o.Log.Debug("cannot store a report; will retry", "shard", b.shard.ID, "parts", len(b.parts), "err", err)
		for _, p := range b.parts {
			if p.firstFailedAt.IsZero() {
				p.firstFailedAt = now
			}
		}
		o.ready, o.retryAt = append(o.ready, b.parts...), now.Add(flushRetryDelay)
		return
	}
	largest := 0
	for _, p := range b.parts {
		largest = max(largest, p.bytes)
		o.discard(p, now)
	}
	if !b.shard.closed {
		o.o.OnDiscard(b.shard.ID, largest, err, now)
	}
}

// journal stores a batch's pack here and at its holders, and writes the signed report into the journal. It runs in the background.
func (o *Outbox) journal(ctx context.Context, b batch) (records.WithChains, error) {
	author := o.o.Author
	report := &record.Report{
		Job: b.shard.ID.Job, Shard: b.shard.ID.Shard, Author: author.ID, Counter: b.counter,
		Runtime: b.shard.Runtime, Platform: author.Platform, Hour: record.HourOf(time.Now()),
		LostRuns: b.costs.runs, Lost: b.costs.lost, Overhead: b.costs.overhead, Awake: b.costs.awake,
	}
	receipts, err := o.storePack(ctx, b, report)
	if err != nil {
		return records.WithChains{}, err
	}
	if b.lastAttempt {
		ctx = context.WithoutCancel(ctx)
	}
	offer := records.WithChains{
		Record: records.Record{Envelope: record.Sign(record.TypeReport, report.Encode(), author.Key), Receipts: receipts},
		Chains: [][][]byte{author.Chain()},
	}
	_, refusals, err := o.o.Store.Add(ctx, []records.WithChains{offer}, false)
	if err != nil {
		return records.WithChains{}, err
	}
	if len(refusals) > 0 {
		return records.WithChains{}, jobs.Errorf(jobs.Internal, "%w: %s", errRefusedLocally, refusals[0].Reason)
	}
	failpoint.Hit("worker.journalled")
	return offer, nil
}

// storePack adds a batch's results to the report, stores their outcomes in one blob, and returns the receipts of its holders.
func (o *Outbox) storePack(ctx context.Context, b batch, report *record.Report) ([]record.Envelope, error) {
	var contents []record.UnitContent
	for _, p := range b.parts {
		bundle := record.BundleReport{Bundle: p.bundle.Number, Attempt: p.bundle.Attempt}
		for _, r := range p.results {
			if !r.Outcome.digest.IsZero() {
				r.Report.Outcome = b.key.ReportedDigest(jobs.UnitID{Job: report.Job, Unit: r.Report.Unit}, r.Outcome.digest)
				contents = append(contents, record.UnitContent{Unit: r.Report.Unit, Digest: r.Outcome.digest, Encoded: r.Outcome.content})
			}
			bundle.Units = append(bundle.Units, r.Report)
		}
		report.Bundles = append(report.Bundles, bundle)
	}
	ledger.MakeStopsFinal(report, b.shard.Job.Manifest)
	if len(contents) == 0 {
		return nil, nil
	}
	var err error
	if report.Pack, err = o.storeLocally(b, contents); err != nil {
		return nil, err
	}
	failpoint.Hit("worker.packed")
	receipts, err := o.o.Replicator.Place(ctx, blobs.Claim{Job: report.Job, Kind: blobs.Pack}, report.Pack, o.o.Stewards.Members())
	if err != nil && !b.lastAttempt {
		return nil, err
	}
	if err != nil {
		o.o.Log.Info("reporting without enough holders", "shard", b.shard.ID, "err", err)
	}
	failpoint.Hit("worker.placed")
	return receipts, nil
}

// storedPack remembers a pack in the local store, so that a retry does not write it again. An encrypted one would even have other
// bytes each time.
type storedPack struct {
	outcomes jobs.Digest // identifies the pack's content
	blob     jobs.Blob
}

// storeLocally puts a batch's pack into this agent's store, encrypted if the job is confidential. It hashes the pack as it writes it.
func (o *Outbox) storeLocally(b batch, contents []record.UnitContent) (blob jobs.Blob, err error) {
	var list []byte
	for _, c := range contents {
		list = append(binary.BigEndian.AppendUint64(list, c.Unit), c.Digest[:]...)
	}
	claim := blobs.Claim{Job: b.shard.ID.Job, Kind: blobs.Own}
	earlier, outcomes := &b.parts[0].pack, jobs.DigestOf(list)
	if earlier.outcomes == outcomes && o.o.Dir.Keep(claim, earlier.blob) == nil {
		return earlier.blob, nil
	}
	pack := record.StreamPack(contents)
	plaintext := pack.Reader()
	defer plaintext.Close() // It is only read.
	data, maxSize := io.Reader(plaintext), pack.Size
	if b.key != nil {
		if data, err = b.key.Encrypt(plaintext); err != nil {
			return blob, err
		}
		maxSize = confidential.MaxEncryptedSize(pack.Size)
	}
	if blob, err = o.o.Dir.PutNew(claim, maxSize, data); err == nil {
		*earlier = storedPack{outcomes, blob}
	}
	return blob, err
}
