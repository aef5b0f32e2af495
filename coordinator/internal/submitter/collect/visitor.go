package collect

import (
	"os"

	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// Visitor is a sink that passes each unit to a callback once, as soon as the unit is accepted or has failed permanently.
type Visitor struct {
	// Visit receives the results, one call at a time. Their data can be read only during the call. An error ends the collection.
	Visit func(unit uint64, r *results.Result) error
	// Folder, if set, receives each result before Visit does, and supplies those that no agent has.
	Folder *results.Folder
	// Parameters are set before the first visit.
	Parameters results.Parameters

	visited *results.Rows // a unit is open there until it is visited

	// turn is a lock that serializes Visit and guards err. It is a channel because Visit may block, and synctest's clock stands
	// still while a goroutine waits for a mutex.
	turn chan struct{}
	err  error // of Visit
}

// Begin implements Sink.
func (v *Visitor) Begin(r Round) (err error) {
	if v.visited != nil {
		return nil
	}
	if v.Parameters, err = r.parametersOr(v.Folder); err != nil {
		return err
	}
	if v.Folder != nil {
		v.Folder.SetParameters(v.Parameters)
	}
	v.visited, v.turn = results.NewRows(r.Rows.Len()), make(chan struct{}, 1)
	return nil
}

func (v *Visitor) isVisited(unit uint64) bool { return v.visited.At(unit).Status != ledger.Open }

// Has implements Sink. The units in Folder are visited too.
func (*Visitor) Has(uint64) (jobs.Digest, bool) { return jobs.Digest{}, false }

// WantsFailure implements Sink.
func (v *Visitor) WantsFailure(_ Round, unit uint64, status ledger.Status) bool {
	return status != ledger.Open && !v.isVisited(unit)
}

// WantsUnconfirmed implements Sink. Each unit is visited only once, so an unconfirmed result waits for the last round.
func (*Visitor) WantsUnconfirmed(r Round) bool { return r.Last }

// Put implements Sink.
func (v *Visitor) Put(unit uint64, r *results.Result) error {
	if v.isVisited(unit) {
		return nil
	}
	if r.Failure.Failed() {
		r.Status = ledger.Failed // also in a job that was cancelled
	}
	if err := v.store(unit, r); err != nil {
		return err
	}
	v.turn <- struct{}{}
	defer func() { <-v.turn }()
	if v.err != nil {
		return v.err
	}
	v.visited.Set(results.Row{Unit: unit, Status: r.Status, Digest: r.Digest})
	if err := v.Visit(unit, r); err != nil {
		v.err = sinkError{err}
	}
	return v.err
}

func (v *Visitor) store(unit uint64, r *results.Result) error {
	if v.Folder == nil {
		return nil
	}
	if digest, ok := v.Folder.Verified(unit); ok && digest == r.Digest {
		v.Folder.Note(results.Row{Unit: unit, Status: r.Status, Digest: digest})
		return nil
	}
	if r.Stream == nil { // A failure without its output must not replace the output that an earlier download has saved.
		if _, err := os.Stat(v.Folder.UnitDir(unit)); err == nil {
			return nil
		}
	}
	return v.Folder.Put(unit, r)
}

// Superseded returns the units whose visited result is no longer the accepted one in rows, as after a revocation.
func (v *Visitor) Superseded(rows *results.Rows) (units []uint64) {
	if v.visited == nil {
		return nil
	}
	for seen := range v.visited.All() {
		now := rows.At(seen.Unit)
		if seen.Status == ledger.Accepted && !seen.Digest.IsZero() && now.Digest != seen.Digest && !now.Unavailable() {
			units = append(units, seen.Unit)
		}
	}
	return units
}

// Fallback implements Sink.
func (v *Visitor) Fallback() *results.Folder { return v.Folder }

// End implements Sink.
func (*Visitor) End(Round) error { return nil }
