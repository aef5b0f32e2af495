package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/coordinator/internal/submitter/gridclient/download"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/reuse"
	"idlegrid/jobs"
	"idlegrid/jobs/confidential"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

const (
	// parallelPacks is how many packs are fetched at the same time.
	parallelPacks = 4
	// packSpace bounds the temporary copies of packs, in bytes. A larger pack is fetched alone.
	packSpace = 256 << 20
	// parallelUnits is how many units are delivered at the same time. Most of that time goes into creating files.
	parallelUnits = 4
)

// Receiver receives the results of one call of Fetch. Only Put is required.
type Receiver struct {
	// Put stores a verified result, whose data can be read only during the call. It is called concurrently.
	Put func(unit uint64, r *results.Result) error
	// Has returns the digest of a successful outcome that the receiver already has, which is then not fetched.
	Has func(unit uint64) (jobs.Digest, bool)
	// WantsFailure reports whether to fetch the output of a unit whose last attempt has failed. The unit may still be open.
	WantsFailure func(unit uint64, status ledger.Status) bool
	// Fallback is a results folder of the job that supplies the outcomes which no peer does, even without their reports.
	Fallback *results.Folder
	// DefersUnconfirmed leaves a unit open if only Fallback has its result, because the grid may still accept another one.
	DefersUnconfirmed bool
}

// refusedError is an error of Receiver.Put.
type refusedError struct{ error }

func (e refusedError) Unwrap() error { return e.error }

// AllFailures is a Receiver.WantsFailure.
func AllFailures(uint64, ledger.Status) bool { return true }

// fetcher is one call of Fetch. Its methods take indexes into the window. No two of its goroutines touch the same unit.
type fetcher struct {
	*Window
	job   *Job
	key   *confidential.Key // of all runs; nil unless the job is confidential
	to    Receiver
	rows  []results.Row
	tried map[int][]ledger.ReportRef // the reports whose pack did not supply a unit

	ended   string       // see Job.Ended
	voided  []jobs.KeyID // see connection.Conn.Voided
	rulings Rulings

	space, deliveries *semaphore.Weighted

	mu       sync.Mutex // guards lineages
	lineages lineages
}

// Fetch delivers the finished units of a window and returns a row for each of its units. A unit that no peer supplies, or whose file
// names this system cannot store, stays open with the reason in its row.
//
// An error means that ctx ended, that this machine failed, or that this login cannot decrypt the job; the rows are valid even then.
// Fetch updates the window where it used another run of a unit.
func (j *Job) Fetch(ctx context.Context, w *Window, to Receiver) ([]results.Row, error) {
	f := &fetcher{
		Window: w, job: j, to: to, rows: make([]results.Row, len(w.Units)), tried: map[int][]ledger.ReportRef{}, lineages: lineages{},
		space: semaphore.NewWeighted(packSpace), deliveries: semaphore.NewWeighted(parallelUnits),
		ended: j.Ended(), voided: j.client.Voided(), rulings: j.Rulings(),
	}
	var wanted []int
	var err error
	f.key, err = j.client.Jobs.KeyOf(j.original)
	for i := range w.Units {
		if w.Units[i].Run == nil {
			err = f.restore(ctx, i, err)
			continue
		}
		if w.Units[i].Status != ledger.Accepted {
			if err = cmp.Or(err, f.keepSaved(ctx, i)); w.Units[i].Unconfirmed {
				continue
			}
		}
		present, checkErr := f.presentDigest(i)
		if err = cmp.Or(err, checkErr); !f.startRow(i, present) {
			continue
		}
		keep, keepErr := f.hasIrreplaceableSuccess(i)
		if err = cmp.Or(err, keepErr); !keep {
			wanted = append(wanted, i)
		}
	}
	for err == nil && len(wanted) > 0 {
		if err = f.fetchUnits(ctx, wanted); err == nil && to.Fallback != nil {
			err = f.readFallback(wanted)
		}
		if err == nil {
			wanted, err = f.switchToOtherRuns(wanted)
		}
	}
	if err = cmp.Or(err, f.keepSavedIfUnfetched(ctx)); err == nil && len(f.tried) > 0 {
		f.reportLost(ctx)
	}
	return f.rows, cmp.Or(err, context.Cause(ctx))
}

func (f *fetcher) number(i int) uint64 { return f.First + uint64(i) }

// restore delivers a reused result. After the fetch has failed, it only lists a result that the receiver already has.
func (f *fetcher) restore(ctx context.Context, i int, failed error) (err error) {
	to := reuse.Destination{Put: f.to.Put, Has: f.to.Has, Fallback: f.to.Fallback}
	if failed != nil {
		to.Put = nil
	}
	f.rows[i], err = f.job.reuse.Restore(f.number(i), to)
	return cmp.Or(failed, f.skip(ctx, err, i), context.Cause(ctx))
}

// reported returns the digest under which reports name an outcome of a unit.
func (f *fetcher) reported(u *Unit, outcome jobs.Digest) jobs.Digest {
	return f.key.ReportedDigest(jobs.UnitID{Job: u.Run.ID, Unit: u.Index}, outcome)
}

// presentDigest returns the digest of the unit's accepted outcome if the receiver has it, or else zero. If a differing run was
// reported after the receiver got its outcome, the one that the submitter has seen is kept.
func (f *fetcher) presentDigest(i int) (none jobs.Digest, _ error) {
	u := &f.Units[i]
	if f.to.Has == nil || u.From.Pack.IsZero() || u.Failure.Failed() {
		return none, nil
	}
	have, ok := f.to.Has(f.number(i))
	reported := f.reported(u, have)
	switch {
	case ok && reported == u.Outcome:
		return have, nil
	case !ok || !u.Differs || u.Ruled:
		return none, nil
	}
	t, ok, err := f.job.findSuccess(u, func(t ledger.Try) bool { return t.Outcome == reported })
	if !ok {
		return none, err
	}
	u.Outcome, u.From = t.Outcome, t.From
	return have, err
}

// startRow sets a unit's row from the ledger and reports whether its outcome has to be fetched.
func (f *fetcher) startRow(i int, present jobs.Digest) bool {
	u, row := &f.Units[i], &f.rows[i]
	*row = results.Row{Unit: f.number(i), Status: u.Status}
	switch {
	case !present.IsZero():
		row.Digest = present
	case u.Failure.Failed():
		if u.Status != ledger.Open {
			*row = row.WithFailure(u.Failure)
		}
		if u.Status == ledger.Failed && f.job.reuse != nil {
			f.job.reuse.RecordFailure(row.Unit)
		}
		return !u.From.Pack.IsZero() && f.to.WantsFailure != nil && f.to.WantsFailure(row.Unit, u.Status)
	case !u.From.Pack.IsZero():
		row.Status, row.Reason = ledger.Open, "not fetched"
		return true
	case u.Status == ledger.Dead:
		row.Reason = "it did not get done before the job ended"
	case f.ended == progress.StateSealed:
		row.Status, row.Reason = ledger.Sealed, sealedReason
	}
	return false
}

func (f *fetcher) fetchUnits(ctx context.Context, wanted []int) error {
	packs := map[Pack][]int{}
	for _, i := range wanted {
		p := f.Units[i].Pack()
		packs[p] = append(packs[p], i)
	}
	transfers := make(map[Pack]*connection.Transfer, len(packs))
	for p := range packs {
		transfers[p] = f.job.client.Files.Downloads.Expect(p.Blob.Size)
		defer transfers[p].End()
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelPacks)
	for p, units := range packs {
		group.Go(func() error { return f.fetchPack(ctx, units, transfers[p]) })
	}
	return group.Wait()
}

// fetchPack delivers units that are in the same pack.
func (f *fetcher) fetchPack(ctx context.Context, wanted []int, counted *connection.Transfer) error {
	first := f.Units[wanted[0]]
	weight := min(first.From.Pack.Size, packSpace)
	if err := f.space.Acquire(ctx, weight); err != nil {
		return err
	}
	defer f.space.Release(weight)
	err := f.job.client.Files.WithPack(ctx, *first.Run, first.From, counted, func(pack *download.ResultPack) error { return f.putAll(ctx, pack, wanted) })
	return f.skip(ctx, err, wanted...)
}

// putAll delivers the units of a pack. One pack may hold thousands, so several goroutines share them.
func (f *fetcher) putAll(ctx context.Context, pack *download.ResultPack, wanted []int) error {
	var group errgroup.Group
	for units := range slices.Chunk(wanted, (len(wanted)+parallelUnits-1)/parallelUnits) {
		group.Go(func() error {
			if err := f.deliveries.Acquire(ctx, 1); err != nil {
				return err
			}
			defer f.deliveries.Release(1)
			for _, i := range units {
				if err := f.skip(ctx, f.put(pack, i), i); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
}

func (f *fetcher) put(pack *download.ResultPack, i int) error {
	u := &f.Units[i]
	outcome, digest, err := pack.Outcome(u.Index, u.Outcome)
	if err != nil {
		return fmt.Errorf("by agent %s: %w", u.From.Author.Short(), err)
	}
	return f.deliver(i, outcome, digest)
}

func (f *fetcher) readFallback(wanted []int) error {
	for _, i := range wanted {
		if !f.rows[i].Digest.IsZero() {
			continue
		}
		u := &f.Units[i]
		if outcome, digest, ok := f.to.Fallback.ReadUnit(f.number(i)); ok && f.reported(u, digest) == u.Outcome {
			if err := f.deliver(i, outcome, digest); err != nil {
				return err
			}
		}
	}
	return nil
}

func (f *fetcher) deliver(i int, outcome *record.OutcomeStream, digest jobs.Digest) error {
	u := &f.Units[i]
	result := &results.Result{
		Status: u.Status, Stream: outcome, Digest: digest, Failure: u.Failure, Times: u.From.Times, Attempt: u.From.Attempt,
		Agent: u.From.Author, Runtime: u.From.Runtime, Platform: u.From.Platform, Stopped: u.Stopped,
	}
	if err := f.to.Put(f.number(i), result); err != nil {
		return refusedError{err}
	}
	f.rows[i] = results.Row{Unit: f.number(i), Status: u.Status, Digest: digest}.WithFailure(u.Failure)
	return f.saveForReuse(i, result)
}

func (f *fetcher) saveForReuse(i int, result *results.Result) error {
	if f.job.reuse == nil {
		return nil
	}
	f.mu.Lock()
	pcs, err := f.job.computedBy(&f.Units[i], f.lineages)
	f.mu.Unlock()
	if err == nil {
		f.job.reuse.Save(f.number(i), result, pcs[1:]...)
	}
	return err
}

// skip records why units were not delivered. It returns the error if that has to end the whole fetch.
func (f *fetcher) skip(ctx context.Context, err error, units ...int) error {
	if err == nil || ctx.Err() != nil || connection.IsLocalError(err) {
		return err
	}
	unfetched := errors.As(err, &download.UnfetchedError{})
	for _, i := range units {
		u := &f.Units[i]
		u.refused = u.refused || errors.As(err, &refusedError{})
		if u.Unfetched = u.Unfetched || unfetched; !u.Failure.Failed() { // A failure is known without its output.
			f.rows[i].Reason, f.rows[i].Absence = err.Error(), absenceOf(err)
		}
	}
	return nil
}

// absenceOf classifies the error of a pack that could not be read.
func absenceOf(err error) results.Absence {
	switch {
	case errors.Is(err, download.ErrEvicted) && jobs.KindOf(err) == jobs.NotFound:
		return results.Evicted
	case errors.Is(err, download.ErrEvicted):
		return results.MaybeEvicted
	case errors.Is(err, download.ErrHoldersOff):
		return results.Offline
	}
	return 0
}

// switchToOtherRuns points the units that are still missing to a run that was not tried yet, and returns them. It prefers the
// same outcome. A lost result that was recomputed may differ, which is acceptable unless a ruling has fixed the outcome.
func (f *fetcher) switchToOtherRuns(wanted []int) (next []int, err error) {
	for _, i := range wanted {
		u := &f.Units[i]
		if f.rows[i].Status != ledger.Open || u.Failure.Failed() {
			continue
		}
		f.tried[i] = append(f.tried[i], u.From)
		untried := func(t ledger.Try) bool {
			return !slices.ContainsFunc(f.tried[i], func(r ledger.ReportRef) bool { return r.ID == t.From.ID })
		}
		t, ok, err := f.job.findSuccess(u, func(t ledger.Try) bool { return untried(t) && t.Outcome == u.Outcome })
		if err == nil && !ok && !u.Ruled {
			t, ok, err = f.job.findSuccess(u, untried)
		}
		if err != nil {
			return nil, err
		}
		if ok {
			u.Outcome, u.From = t.Outcome, t.From
			next = append(next, i)
		}
	}
	return next, nil
}

// ReadReused passes the result of a reused unit to use, which may read its data until it returns.
func (j *Job) ReadReused(unit uint64, use func(*results.Result) error) error {
	row, err := j.reuse.Restore(unit, reuse.Destination{Put: func(_ uint64, r *results.Result) error { return use(r) }})
	if err == nil && row.Unavailable() {
		return jobs.Errorf(jobs.NotFound, "unit %d: %s", unit, row.Reason)
	}
	return err
}
