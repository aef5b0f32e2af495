package job

import (
	"context"
	"fmt"
	"slices"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

// Window is the state of consecutive units at one moment. Large jobs are read one window at a time, to bound memory.
type Window struct {
	First uint64 // the number of Units[0]
	Units []Unit
}

// Unit is the state of a unit in the run that had it last.
type Unit struct {
	ledger.Unit
	Place
	// Unfetched is set by Fetch if no peer supplied the unit's pack. Unlike a fault in the pack's content, that may change.
	Unfetched bool
	// Unconfirmed is set by Fetch if only Receiver.Fallback has the result, and no report confirms it.
	Unconfirmed bool

	refused bool // Fetch has read the accepted result, but the receiver cannot store it
}

// Place is where on the grid a unit is.
type Place struct {
	Run   *records.Job // the original or a retry; nil if the result is reused
	Index uint64       // the unit's number in Run
}

// Pack names a pack of results. A job and its retry may have packs with equal bytes but different holders.
type Pack struct {
	Run  jobs.JobID
	Blob jobs.Blob
}

// Pack returns the pack with the unit's outcome. Its Blob is zero if there is none.
func (u *Unit) Pack() Pack {
	if u.Run == nil {
		return Pack{}
	}
	return Pack{Run: u.Run.ID, Blob: u.From.Pack}
}

// Pull fetches the reports of all units.
func (j *Job) Pull(ctx context.Context) error { return j.PullRange(ctx, 0, j.Units()) }

// PullAll is Pull, but fails if finished units would appear open because their reports are on absent PCs.
func (j *Job) PullAll(ctx context.Context) error {
	if err := j.client.Progress.RequireRecords(ctx, j.Runs()...); err != nil {
		return err
	}
	return j.Pull(ctx)
}

// PullRange fetches the reports that cover the units in [first, end).
func (j *Job) PullRange(ctx context.Context, first, end uint64) error {
	first, end = j.submittedRange(first, end)
	if err := j.client.Progress.PullUnits(ctx, j.original, first, end); err != nil {
		return err
	}
	for _, retry := range j.Runs()[1:] {
		from, to := indexRange(retry.Manifest.Rerun.Units, first, end)
		if err := j.client.Progress.PullUnits(ctx, retry, from, to); err != nil {
			return err
		}
	}
	return nil
}

// Window returns the units in [first, end). It contacts no peer: pull their reports first.
func (j *Job) Window(first, end uint64) (*Window, error) {
	w := &Window{First: first, Units: make([]Unit, end-first)}
	for i := range w.Units {
		w.Units[i].Status = ledger.Accepted // The units that no run has are reused.
	}
	from, to := j.submittedRange(first, end)
	runs := j.Runs()
	units, err := j.client.Progress.KnownUnits(j.original, from, to)
	if err != nil {
		return nil, err
	}
	for i, u := range units {
		index := from + uint64(i)
		w.Units[j.numberOfSubmitted(index)-first] = Unit{Unit: u, Place: Place{&runs[0], index}}
	}
	for i := range runs[1:] {
		if err := j.applyRetry(w, &runs[1+i], from, to); err != nil {
			return nil, err
		}
	}
	return w, nil
}

// applyRetry gives the original's units in [from, to) their state in a retry, unless they are accepted already.
func (j *Job) applyRetry(w *Window, retry *records.Job, from, to uint64) error {
	from, to = indexRange(retry.Manifest.Rerun.Units, from, to)
	units, err := j.client.Progress.KnownUnits(*retry, from, to)
	if err != nil {
		return err
	}
	ended := j.endOf(*retry) != ""
	for i, u := range units {
		index := from + uint64(i)
		unit := &w.Units[j.NumberOf(*retry, index)-w.First]
		// A retry that was cancelled leaves its unfinished units failed, so that they can be retried again.
		if unit.Status != ledger.Accepted && (!ended || u.Status == ledger.Accepted) {
			*unit = Unit{Unit: u, Place: Place{retry, index}}
		}
	}
	return nil
}

// EachWindow visits all units in order, according to the reports that were already pulled.
func (j *Job) EachWindow(visit func(*Window) error) error {
	for first, units := uint64(0), j.Units(); first < units; first += progress.WindowUnits {
		w, err := j.Window(first, min(first+progress.WindowUnits, units))
		if err == nil {
			err = visit(w)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// EachUnit calls PullAll, and visits all units in order.
func (j *Job) EachUnit(ctx context.Context, visit func(number uint64, u Unit)) error {
	if err := j.PullAll(ctx); err != nil {
		return err
	}
	return j.EachWindow(func(w *Window) error {
		for i, u := range w.Units {
			visit(w.First+uint64(i), u)
		}
		return nil
	})
}

func (j *Job) checkNumber(number uint64) error {
	if number >= j.Units() {
		return jobs.Errorf(jobs.Invalid, "unit %d: job %s has the units 0 to %d", number, j.ID().Short(), j.Units()-1)
	}
	return nil
}

// Locate returns the place of a unit. It needs the unit's reports only if the job has retries.
func (j *Job) Locate(ctx context.Context, number uint64) (Place, error) {
	if err := j.checkNumber(number); err != nil {
		return Place{}, err
	}
	if len(j.Runs()) > 1 {
		if err := j.PullRange(ctx, number, number+1); err != nil {
			return Place{}, err
		}
	}
	w, err := j.Window(number, number+1)
	if err != nil {
		return Place{}, err
	}
	return w.Units[0].Place, nil
}

// findSuccess returns the first successful run of a unit that matches.
func (j *Job) findSuccess(u *Unit, match func(ledger.Try) bool) (t ledger.Try, ok bool, err error) {
	err = j.client.Jobs.Store.WithLedger(progress.ShardOf(*u.Run, u.Index), func(l *ledger.Ledger) {
		for _, try := range l.Tries(u.Index) {
			if !ok && !try.Failure.Failed() && match(try) {
				t, ok = try, true
			}
		}
	})
	return t, ok, err
}

// Rule makes the outcomes that Fetch has delivered final. Where two runs of a unit differ, the submitter signs a ruling for the
// delivered one, so that every later fetch gives the same. It does nothing for anyone else.
func (j *Job) Rule(ctx context.Context, w *Window, rows []results.Row) error {
	if j.options.Observer || !j.IsOwn() {
		return nil
	}
	ruled := map[jobs.JobID][]record.RuledUnit{}
	for i, row := range rows {
		if u := &w.Units[i]; u.Differs && !u.Ruled && row.Status == ledger.Accepted && j.endOf(*u.Run) == "" {
			ruled[u.Run.ID] = append(ruled[u.Run.ID], record.RuledUnit{Unit: u.Index, Outcome: u.Outcome})
		}
	}
	for id, units := range ruled {
		for part := range slices.Chunk(units, record.MaxRulingUnits) {
			if err := j.client.Publisher.PushRuling(ctx, record.Ruling{Job: id, Sequence: uint64(time.Now().UnixMilli()), Units: part}); err != nil {
				return fmt.Errorf("rule on units whose outcomes differ: %w", err)
			}
		}
	}
	return nil
}

func (j *Job) reportOf(u *Unit) (*record.Report, error) {
	offer, err := j.client.Jobs.Store.Get(u.From.ID)
	if err != nil {
		return nil, err
	}
	return record.DecodeReport(offer.Envelope.Payload)
}

// lineages caches, by report, the lineages of the units that resumed from a checkpoint.
type lineages map[jobs.Digest]map[uint64]record.Lineage

// computedBy returns the PC that reported a unit, followed by those from whose checkpoints it resumed.
func (j *Job) computedBy(u *Unit, known lineages) ([]jobs.AgentID, error) {
	from := u.From
	if known[from.ID] == nil {
		report, err := j.reportOf(u)
		if err != nil {
			return nil, err
		}
		known[from.ID] = map[uint64]record.Lineage{}
		for _, b := range report.Bundles {
			for _, reported := range b.Units {
				known[from.ID][reported.Unit] = append(known[from.ID][reported.Unit], reported.Lineage...)
			}
		}
	}
	pcs := []jobs.AgentID{from.Author}
	for _, o := range known[from.ID][u.Index] {
		if !slices.Contains(pcs, o.From) {
			pcs = append(pcs, o.From)
		}
	}
	return pcs, nil
}
