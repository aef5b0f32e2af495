package browse

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/gridclient/sleepers"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
	"idlegrid/jobs/tempdir"
)

// Summary is what a job's records contain about one unit. A unit that was retried has the state of its retry.
type Summary struct {
	Number   uint64
	Status   ledger.Status
	Failure  jobs.Failure // the last one, unless the unit is accepted
	Attempts uint32
	Times    jobs.Times
	Values   []string // of its parameters
	Preview  Preview  // set only by Units and RecentUnits
}

// List describes some units of a job.
type List struct {
	Columns []string // the names of the parameters
	Units   []Summary
	// NoParameters is why Columns and the units' Values are missing, if they could not be fetched.
	NoParameters error
}

// Unit is one unit with its output.
type Unit struct {
	List // of this unit alone
	// Outcome is nil if the unit has none yet, or if it could not be fetched. In the latter case NoOutcome is the reason.
	Outcome   *record.OutcomeStream
	NoOutcome error

	file *tempdir.File // holds the data of Outcome
}

// Close deletes the unit's temporary file. The Reader calls it.
func (u *Unit) Close() error {
	if u.file == nil {
		return nil
	}
	return u.file.Close()
}

// numberedUnit is a unit with its number in the original.
type numberedUnit struct {
	number uint64
	job.Unit
}

func numbered(window *job.Window) (units []numberedUnit) {
	for i, u := range window.Units {
		units = append(units, numberedUnit{window.First + uint64(i), u})
	}
	return units
}

func (s *session) list(ctx context.Context, units []numberedUnit) (list List) {
	parameters, err := s.loadParameters(sleepers.WithoutWaking(ctx)) // The page is useful without them.
	if err != nil {
		parameters, list.NoParameters = results.NoParameters{}, err
	}
	list.Columns = parameters.Columns()
	for _, u := range units {
		list.Units = append(list.Units, Summary{
			Number: u.number, Status: u.Status, Failure: u.Failure, Attempts: u.Attempts, Times: u.From.Times, Values: parameters.Values(u.number),
		})
	}
	return list
}

// WithUnit calls use with a unit, whose data can be read only during the call and must not be modified.
func (r *Reader) WithUnit(ctx context.Context, id jobs.JobID, number uint64, use func(*Unit) error) error {
	open := func() (*Unit, error) {
		u := &Unit{}
		if err := r.withJob(ctx, id, func(s *session) error { return s.loadUnit(ctx, number, u) }); err != nil {
			return nil, errors.Join(err, u.Close())
		}
		return u, nil
	}
	return r.units.with(ctx, jobs.UnitID{Job: id, Unit: number}, open, use)
}

func (s *session) loadUnit(ctx context.Context, number uint64, u *Unit) error {
	window, err := s.window(ctx, number, number+1)
	if err != nil {
		return err
	}
	var storeErr error // After some kinds of error, Fetch would only skip the unit.
	rows, err := s.job.Fetch(ctx, window, job.Receiver{WantsFailure: job.AllFailures, Put: func(_ uint64, r *results.Result) error {
		storeErr = u.store(r.Data())
		return storeErr
	}})
	if err := cmp.Or(storeErr, err); err != nil {
		return err
	}
	if unit := &window.Units[0]; !unit.Outcome.IsZero() && !unit.From.Pack.IsZero() && rows[0].Digest.IsZero() {
		u.NoOutcome = s.unavailable(ctx, fmt.Sprint("the output of unit ", number), errors.New(rows[0].Reason))
	}
	u.List = s.list(ctx, numbered(window))
	if state := s.ended(); state == progress.StateSealed && u.Units[0].Status == ledger.Open {
		u.NoOutcome = errGone(fmt.Sprint("a result of unit ", number), state) // Agents have deleted the reports too.
	}
	return context.Cause(ctx) // A cancelled request must not leave an incomplete unit in the cache.
}

// store copies an outcome to a temporary file, because its pack can be read only during the fetch.
func (u *Unit) store(outcome *record.OutcomeStream) (err error) {
	if u.file, err = tempdir.NewFile("unit"); err != nil {
		return err
	}
	size, err := outcome.Encoded().WriteTo(u.file)
	if err == nil {
		u.Outcome, err = record.OpenOutcome(u.file, size)
	}
	return err
}
