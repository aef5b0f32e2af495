package collect

import (
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// Sink receives a job's results. Has, WantsFailure and Put are called concurrently, between Begin and End.
type Sink interface {
	// Begin starts a round. After an error, End is not called.
	Begin(Round) error
	// Has returns the digest of an accepted result that the sink had before the first round.
	Has(unit uint64) (jobs.Digest, bool)
	// WantsFailure reports whether to put a unit whose last attempt has failed. The unit may still be open.
	WantsFailure(r Round, unit uint64, status ledger.Status) bool
	// WantsUnconfirmed reports whether to put a result that only the Fallback has. A new run of the unit may still replace it.
	WantsUnconfirmed(Round) bool
	// Put stores a result, whose data can be read only during the call. A failure whose output cannot be fetched has no Stream.
	// A unit is put again if its result changes, as after a revocation.
	Put(unit uint64, r *results.Result) error
	// Fallback returns a results folder of the job that supplies the outcomes which no peer does, or nil.
	Fallback() *results.Folder
	// End ends a round, also one that has failed.
	End(Round) error
}

// Round is what a sink knows of a round.
type Round struct {
	// Rows has a row for every unit, and is the same in all rounds. A unit that is accepted there is not put again.
	Rows *results.Rows
	// Parameters is nil if ParametersErr is not.
	Parameters    results.Parameters
	ParametersErr error
	// Last is set if no more units will run, as far as is known.
	Last bool
	// Failed is set for Sink.End if the round was interrupted or had an error. Rows may then lack units that the sink has.
	Failed bool
}

// parametersOr returns the round's parameters or else those that an earlier download has saved in a folder, which may be nil.
func (r Round) parametersOr(folder *results.Folder) (results.Parameters, error) {
	if r.ParametersErr != nil && folder != nil {
		if saved, err := folder.SavedParameters(); err == nil {
			return saved, nil
		}
	}
	return r.Parameters, r.ParametersErr
}

// sinkError is an error with which a sink ends the collection. After any other error of Put, only that unit is left out, unless
// the error is this machine's.
type sinkError struct{ error }

func (e sinkError) Unwrap() error { return e.error }

// Func is a sink that passes results to a function, for example to that of a spool or an archive.
type Func struct {
	// Store receives the results concurrently. An error ends the collection.
	Store func(unit uint64, r *results.Result) error
	// SkipRefused lets an error of Store leave out only its unit, unless the error is this machine's.
	SkipRefused bool
	// Failures also requests the failed units, in the last round.
	Failures bool
	// Saved is the Fallback, and may be nil.
	Saved *results.Folder

	round Round
}

// Parameters returns the units' parameters, after a round.
func (f *Func) Parameters() (results.Parameters, error) { return f.round.parametersOr(f.Saved) }

// Begin implements Sink.
func (f *Func) Begin(r Round) error {
	f.round = r
	return nil
}

// Has implements Sink.
func (*Func) Has(uint64) (jobs.Digest, bool) { return jobs.Digest{}, false }

// WantsFailure implements Sink.
func (f *Func) WantsFailure(r Round, _ uint64, _ ledger.Status) bool { return f.Failures && r.Last }

// WantsUnconfirmed implements Sink.
func (*Func) WantsUnconfirmed(Round) bool { return true }

// Put implements Sink.
func (f *Func) Put(unit uint64, r *results.Result) error {
	err := f.Store(unit, r)
	if err == nil || f.SkipRefused {
		return err
	}
	return sinkError{err}
}

// Fallback implements Sink.
func (f *Func) Fallback() *results.Folder { return f.Saved }

// End implements Sink.
func (*Func) End(Round) error { return nil }

// Tee is a sink that also shows a function each result, before it stores it.
type Tee struct {
	Sink
	Storing func(unit uint64, r *results.Result)
}

// Put implements Sink.
func (t Tee) Put(unit uint64, r *results.Result) error {
	t.Storing(unit, r)
	return t.Sink.Put(unit, r)
}
