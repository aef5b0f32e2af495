package results

import (
	"iter"
	"sync"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// chunkUnits is how many units' rows are allocated together.
const chunkUnits = 1024

// Rows holds the Row of every unit of a job in about 37 bytes each. A unit is open until its row is set. The methods may be called
// concurrently.
type Rows struct {
	units uint64

	mu      sync.Mutex           // guards everything below
	chunks  []*rowChunk          // nil until one of its rows is set
	reasons []rowReason          // each distinct reason once; the first is empty
	indexOf map[rowReason]uint32 // in reasons
}

type rowReason struct {
	text    string
	failure jobs.Failure
	absence Absence
}

type rowChunk struct {
	digest [chunkUnits]jobs.Digest
	reason [chunkUnits]uint32
	status [chunkUnits]ledger.Status // zero: not set
}

// NewRows returns the rows of so many open units.
func NewRows(units uint64) *Rows {
	return &Rows{units: units, chunks: make([]*rowChunk, units/chunkUnits+1), reasons: []rowReason{{}}, indexOf: map[rowReason]uint32{{}: 0}}
}

// Len returns the number of units.
func (r *Rows) Len() uint64 { return r.units }

// Set replaces the rows of some units.
func (r *Rows) Set(rows ...Row) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, row := range rows {
		why := rowReason{row.Reason, row.Failure, row.Absence}
		reason, known := r.indexOf[why]
		if !known {
			reason = uint32(len(r.reasons))
			r.reasons, r.indexOf[why] = append(r.reasons, why), reason
		}
		if r.chunks[row.Unit/chunkUnits] == nil {
			r.chunks[row.Unit/chunkUnits] = &rowChunk{}
		}
		c, i := r.chunks[row.Unit/chunkUnits], row.Unit%chunkUnits
		c.status[i], c.reason[i], c.digest[i] = row.Status, reason, row.Digest
	}
}

// Clear makes all units open again.
func (r *Rows) Clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.chunks)
	r.reasons, r.indexOf = []rowReason{{}}, map[rowReason]uint32{{}: 0}
}

// At returns the row of a unit.
func (r *Rows) At(unit uint64) Row {
	r.mu.Lock()
	defer r.mu.Unlock()
	c, i := r.chunks[unit/chunkUnits], unit%chunkUnits
	if c == nil || c.status[i] == 0 {
		return Row{Unit: unit, Status: ledger.Open}
	}
	why := r.reasons[c.reason[i]]
	return Row{Unit: unit, Status: c.status[i], Reason: why.text, Digest: c.digest[i], Failure: why.failure, Absence: why.absence}
}

// All iterates over the rows in unit order.
func (r *Rows) All() iter.Seq[Row] {
	return func(yield func(Row) bool) {
		for unit := range r.units {
			if !yield(r.At(unit)) {
				return
			}
		}
	}
}

// Find returns the first row that matches.
func (r *Rows) Find(match func(Row) bool) (Row, bool) {
	for row := range r.All() {
		if match(row) {
			return row, true
		}
	}
	return Row{}, false
}

// Any reports whether a row matches.
func (r *Rows) Any(match func(Row) bool) bool {
	_, found := r.Find(match)
	return found
}
