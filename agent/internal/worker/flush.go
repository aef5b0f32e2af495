package worker

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/failpoint"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

const (
	// flushAfter and flushParts: everything that finished within it goes into one report.
	flushAfter = time.Second
	flushParts = 256
	// maxFlushAfter replaces flushAfter in the middle of a long job; see flushDelay.
	maxFlushAfter = 5 * time.Second
	// partAfter is how long units that ended wait for the rest of their bundle: a kill loses no more of them than of a unit
	// that is saved.
	partAfter = manifest.DefaultCheckpoint
	// flushBytes bounds a pack, unless one part alone is larger: by less than an outcome.
	flushBytes = 8 << 20
	// reportBytes bounds a report, in bytes as counted by unitBytes: below record.MaxPayload, and above what
	// the largest bundle takes without texts.
	reportBytes = 3 << 19
	// unitBytes is what a unit takes in a report, without a failure's text, at most.
	unitBytes = 64
	// originBytes is what it takes more for each run before from whose checkpoint it went on, at most.
	originBytes = 48
	// fullTexts is for how many bytes this agent tells of one shard in full why units failed; then it cuts texts to
	// shortText. They take of what it may say of the shard, and its results must have room.
	fullTexts = 128 << 10
	shortText = 128
	// maxFlushes bounds the packs on their way to holders: one slow holder makes a pack take seconds.
	maxFlushes = 4
	// flushRetry spaces attempts after a pack or a report could not be stored.
	flushRetry = 2 * time.Second
	// flushPatience is how long attempts may fail. Then a report does without holders that do not answer, as at a stop; where
	// it is this agent that cannot store it, the units had better run on another.
	flushPatience = time.Minute
)

// errUnfit says that this agent's own store refuses a report: trying again would not help.
var errUnfit = errors.New("own report refused")

// ended takes a unit's result into its bundle.
func (w *Worker) ended(b *bundle, u record.UnitReport, outcome encodedOutcome, now time.Time) {
	p := &b.ended
	if len(p.units) == 0 {
		p.since = now
	}
	u.Failure.Text = b.shard.text(u.Failure.Text)
	if p.size+len(u.Failure.Text) > reportBytes-manifest.MaxBundle*unitBytes {
		u.Failure.Text = "" // so many units of this bundle failed that their texts do not fit into one report
	}
	p.units = append(p.units, u)
	p.packed = append(p.packed, record.UnitContent{Unit: u.Unit, Digest: outcome.digest, Encoded: outcome.content})
	p.files = append(p.files, outcome.file)
	p.bytes += outcome.size()
	p.size += unitBytes + len(u.Failure.Text)
	p.size += len(u.Lineage) * originBytes
	b.open--
	w.backlog += outcome.size()
	if b.open == 0 || p.bytes >= flushBytes {
		w.finish(b, now)
	}
}

// text returns as much of why a unit failed as is told.
func (s *shard) text(why string) string {
	if s.texts += len(why); s.texts <= fullTexts || len(why) <= shortText {
		return why
	}
	return strings.ToValidUTF8(why[:shortText], "") + "…"
}

// finish queues what ended of a bundle for the next pack.
func (w *Worker) finish(b *bundle, now time.Time) {
	p := b.ended
	p.bundle, b.ended = b, part{}
	b.parts++
	slices.SortFunc(p.units, func(x, y record.UnitReport) int { return cmp.Compare(x.Unit, y.Unit) })
	if len(w.finished) == 0 {
		w.oldest = now
	}
	w.finished = append(w.finished, &p)
	w.bytes += p.bytes
}

// finishAll queues what ended of all bundles, finished or not, if its first unit did before a time.
func (w *Worker) finishAll(before, now time.Time) {
	for _, s := range w.actives() {
		for _, b := range s.bundles {
			if len(b.ended.units) > 0 && !b.ended.since.After(before) {
				w.finish(b, now)
			}
		}
	}
}

func (w *Worker) flushDue(now time.Time) bool {
	return len(w.finished) > 0 && w.flushes < maxFlushes && !now.Before(w.flushTime())
}

// flushTime is when what is finished shall be packed: at once where nothing is at hand that could go with it.
func (w *Worker) flushTime() time.Time {
	at := w.oldest.Add(w.flushDelay())
	if len(w.finished) >= flushParts || w.bytes >= flushBytes || w.outOfWork() {
		at = w.oldest
	}
	return later(at, w.flushRest)
}

// flushDelay is how long results wait to share a report. Each report is signed, synced and replicated, which is most of an
// agent's overhead. The delay is short while a job is new or has no units queued here, because its submitter may be waiting.
func (w *Worker) flushDelay() time.Duration {
	delay := maxFlushAfter
	var last *shard
	for _, finished := range w.finished {
		s := finished.bundle.shard
		if s == last {
			continue
		}
		p := w.programs[s.id.Job]
		if p == nil || len(s.queue) == 0 || s.failed > 0 && s.failuresAreUrgent() {
			return flushAfter
		}
		delay, last = min(delay, w.oldest.Sub(p.since)/2), s
	}
	return max(flushAfter, delay)
}

// outOfWork reports whether nothing runs, waits for a slot, or is on its way from a steward.
func (w *Worker) outOfWork() bool {
	for _, s := range w.actives() {
		if len(s.queue) > 0 || s.asking && s.wanting {
			return false
		}
	}
	return len(w.running) == 0
}

// take removes finished parts of one shard, at most a report's worth.
func (w *Worker) take() []*part {
	s := w.finished[0].bundle.shard
	var batch, rest []*part
	packed, size, units := 0, 0, 0
	for _, p := range w.finished {
		fits := len(batch) < flushParts && packed+p.bytes <= flushBytes && size+p.size <= reportBytes &&
			units+len(p.units) <= record.MaxReportUnits
		if p.bundle.shard == s && (fits || len(batch) == 0) {
			batch = append(batch, p)
			packed += p.bytes
			size += p.size
			units += len(p.units)
		} else {
			rest = append(rest, p)
		}
	}
	w.finished = rest
	w.bytes -= packed
	return batch
}

// draft is what a report is to say.
type draft struct {
	shard   *shard
	parts   []*part // none: the agent leaves the shard
	spend   spend
	counter uint64
	late    bool // holders have had their time to answer
}

func (w *Worker) draft(s *shard, parts []*part) draft {
	late := slices.ContainsFunc(parts, func(p *part) bool { return !p.failed.IsZero() && time.Since(p.failed) >= flushPatience })
	return draft{shard: s, parts: parts, spend: s.spend.take(), counter: w.nextCounter(), late: late}
}

// flush packs and journals one report's worth of finished parts.
func (w *Worker) flush(ctx context.Context) {
	batch := w.take()
	w.report(ctx, batch[0].bundle.shard, batch)
}

// report packs and journals finished parts of a shard, and what was spent on it.
func (w *Worker) report(ctx context.Context, s *shard, parts []*part) {
	d := w.draft(s, parts)
	w.flushes++
	w.spawn(func() event {
		p, err := w.journal(ctx, d)
		return func(now time.Time) {
			w.flushes--
			if err != nil {
				w.unflushed(d, err, now)
				return
			}
			w.journalled(p)
		}
	})
}

// nextCounter numbers this agent's reports. The store counts the starts.
func (w *Worker) nextCounter() uint64 {
	w.counter++
	return w.o.Store.Boot()<<32 | uint64(w.counter)
}

// journalled takes a report that is in the journal. The outcomes' bytes lie in its pack now.
func (w *Worker) journalled(p *pending) {
	for _, part := range p.parts {
		part.releaseOutcomes()
	}
	w.reports[p.offer.Envelope.ID()] = p
	w.pushAt = time.Time{}
}

// unflushed puts parts back whose pack or report could not be stored, behind what else is finished, to try
// again a little later. After a while they are discarded, so that their leases do not keep the units from
// running elsewhere.
func (w *Worker) unflushed(d draft, err error, now time.Time) {
	w.unsaid(d, err, now)
	s, batch := d.shard, d.parts
	switch {
	case len(batch) == 0:
	case w.shards[s.id] != s:
		// The job has ended meanwhile.
	case errors.Is(err, errUnfit):
		w.fault(s.id.Job, "cannot report units", err, now)
	case !w.stopping && w.failedFor(batch, now) >= flushPatience && (d.late || jobs.KindOf(err) != jobs.Unavailable):
		if jobs.KindOf(err) == jobs.Exhausted {
			for _, p := range batch {
				s.lacks = max(s.lacks, int64(p.bytes))
			}
		}
		w.fault(s.id.Job, "cannot store a pack", err, now)
	default:
		w.log.Debug("cannot store a pack, trying again", "shard", s.id, "parts", len(batch), "err", err)
		w.finished = append(w.finished, batch...)
		for _, p := range batch {
			w.bytes += p.bytes
		}
		w.flushRest = now.Add(flushRetry)
		return
	}
	for _, p := range batch {
		p.lose(p.bundle)
		w.settle(p)
	}
}

// failedFor notes that a batch could not be stored, and returns for how long one of it could not.
func (w *Worker) failedFor(batch []*part, now time.Time) time.Duration {
	longest := time.Duration(0)
	for _, p := range batch {
		if p.failed.IsZero() {
			p.failed = now
		}
		longest = max(longest, now.Sub(p.failed))
	}
	return longest
}

// journal packs outcomes, stores the pack at its holders, signs a report and writes it into the journal. A report that is
// late does without their receipts: what it lacks is mended before a steward takes it.
func (w *Worker) journal(ctx context.Context, d draft) (*pending, error) {
	report, err := w.pack(d)
	if err != nil {
		return nil, err
	}
	var receipts []record.Envelope
	if len(d.parts) > 0 {
		failpoint.Hit("worker.packed")
		if receipts, err = w.o.Blobs.Place(ctx, packOf(report), report.Pack, w.o.Members()); err != nil && !d.late {
			return nil, err
		}
		if err != nil {
			w.log.Info("reporting without enough holders", "shard", d.shard.id, "err", err)
		}
		failpoint.Hit("worker.placed")
	}
	if d.late {
		ctx = context.WithoutCancel(ctx)
	}
	return w.write(ctx, report, receipts, d.parts)
}

// pack stores the outcomes of parts, if there are any, in one local blob and returns the report.
func (w *Worker) pack(d draft) (*record.Report, error) {
	s := d.shard
	report := &record.Report{
		Job: s.id.Job, Shard: s.id.Shard, Author: w.o.Self, Counter: d.counter,
		Runtime: w.runtime(s.job.Manifest), Platform: w.o.Platform,
		LostRuns: d.spend.runs, Lost: d.spend.lost, Overhead: d.spend.overhead, Hour: record.HourOf(time.Now()),
	}
	if len(d.parts) == 0 {
		return report, nil
	}
	var outcomes []record.UnitContent
	for _, p := range d.parts {
		outcomes = append(outcomes, p.packed...)
		report.Bundles = append(report.Bundles, record.BundleReport{
			Bundle: p.bundle.number, Attempt: p.bundle.attempt, Units: p.units,
		})
	}
	pack := record.StreamPack(outcomes)
	var err error
	if report.Pack, err = pack.Blob(); err != nil {
		return nil, err
	}
	data := pack.Reader()
	defer data.Close()
	return report, w.o.Dir.Put(blobs.Claim{Job: report.Job, Kind: blobs.Own}, report.Pack, data)
}

// packOf is why others keep a report's pack.
func packOf(r *record.Report) blobs.Claim { return blobs.Claim{Job: r.Job, Kind: blobs.Pack} }

// write signs a report and writes it into the journal.
func (w *Worker) write(ctx context.Context, r *record.Report, receipts []record.Envelope, batch []*part) (*pending, error) {
	p := &pending{shard: jobs.ShardID{Job: r.Job, Shard: r.Shard}, parts: batch, answers: map[jobs.AgentID]bool{}}
	p.offer = records.Offer{
		Record: records.Record{Envelope: record.Sign(record.TypeReport, r.Encode(), w.o.Key), Receipts: receipts},
		Chains: [][][]byte{w.o.Chain()},
	}
	_, refused, err := w.o.Store.Add(ctx, []records.Offer{p.offer}, false)
	if err != nil {
		return nil, err
	}
	if len(refused) > 0 {
		return nil, jobs.Errorf(jobs.Internal, "%w: %s", errUnfit, refused[0].Reason)
	}
	failpoint.Hit("worker.journalled")
	return p, nil
}
