package browse

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/results/table"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

const (
	// maxTableUnits bounds the memory for a table, whose rows take about 55 bytes each.
	maxTableUnits = 2_000_000
	// maxTableBytes bounds the temporary file that holds the standard output for a table.
	maxTableBytes = 1 << 30
)

// Destination returns the writer for a job's download. partial reports that some units have not finished, or that their results
// are reused and exist only on the submitter's PC. If the export then returns an error, the bytes written so far are incomplete and
// must not be presented as a file.
type Destination func(partial bool) io.Writer

// Table writes the same CSV as gridctl results --table.
func (r *Reader) Table(ctx context.Context, id jobs.JobID, to Destination) error {
	return r.withOutput(ctx, id, func(o output) error { return table.WriteCSV(to(o.partial), o.rows, o.parameters, o.spool) })
}

// DoubtfulHeaderError means that the first line of a unit's output looks like data. Header is that line, and is untrusted.
type DoubtfulHeaderError struct{ Header string }

func (e DoubtfulHeaderError) Error() string {
	return fmt.Sprintf("the header %.60q looks like data", e.Header)
}

// Rows writes the same CSV as gridctl results --table --rows. Unless trustHeader is set, it writes nothing and returns a
// DoubtfulHeaderError where gridctl would warn.
func (r *Reader) Rows(ctx context.Context, id jobs.JobID, trustHeader bool, to Destination) error {
	return r.withOutput(ctx, id, func(o output) error { return o.writeRows(id, trustHeader, to) })
}

// output is the standard output of all units of a job.
type output struct {
	rows       *results.Rows
	parameters results.Parameters
	spool      *table.Spool
	partial    bool
}

func (o output) writeRows(id jobs.JobID, trustHeader bool, to Destination) (err error) {
	if !trustHeader {
		var changes table.Changes
		if changes, err = table.WriteRowsCSV(io.Discard, o.rows, o.parameters, o.spool); err == nil && changes.DoubtfulHeader != "" {
			return DoubtfulHeaderError{changes.DoubtfulHeader}
		}
	}
	if err == nil {
		// Unlike the table, the joined rows have no column that shows a failed unit.
		partial := o.partial || o.rows.Any(func(r results.Row) bool { return r.Status != ledger.Accepted })
		_, err = table.WriteRowsCSV(to(partial), o.rows, o.parameters, o.spool)
	}
	if jobs.KindOf(err) != jobs.Invalid {
		return err
	}
	if cause, ok := errors.AsType[table.JoinError](err); ok {
		err = cause
	}
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "the rows cannot be joined: %w", err),
		"Each unit must print CSV with a header, or JSON objects, and nothing else. Download the table instead, or use "+
			"gridctl results %s --table rows.csv --rows, with --columns for CSV without a header or --from for a result file.", id.Short())
}

// withOutput collects the output in a temporary file, because a table's first bytes depend on all of it.
func (r *Reader) withOutput(ctx context.Context, id jobs.JobID, write func(output) error) error {
	return r.withJob(ctx, id, func(s *session) (err error) {
		if s.job.Units() > maxTableUnits {
			return errTableTooLarge()
		}
		parameters, partial, err := s.prepareExport(ctx)
		if err != nil {
			return err
		}
		spool, err := table.NewSpool(s.job.Units(), "")
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, spool.Close()) }()
		var size atomic.Int64
		rows, err := s.fetchAll(ctx, false, func(unit uint64, r *results.Result) error {
			if size.Add(r.Data().Stdout.Size) > maxTableBytes {
				return errTableTooLarge()
			}
			return spool.Put(unit, r)
		})
		if err != nil {
			return err
		}
		err = write(output{rows, parameters, spool, partial})
		if jobs.KindOf(err) == jobs.Exhausted { // A unit's output is too long for a table.
			return jobs.WithHint(err, "Download all files instead.")
		}
		return err
	})
}

func errTableTooLarge() error {
	return jobs.WithHint(jobs.Errorf(jobs.Exhausted, "the web UI makes tables of at most %d units and %d GiB", maxTableUnits, maxTableBytes>>30),
		"Fetch this one with gridctl results --table.")
}

// Archive writes a job's results folder as a zip file, while the results arrive from the agents.
func (r *Reader) Archive(ctx context.Context, id jobs.JobID, to Destination) error {
	return r.withJob(ctx, id, func(s *session) error {
		if err := results.FitsArchive(s.job.Units()); err != nil {
			return err
		}
		parameters, partial, err := s.prepareExport(ctx)
		if err != nil {
			return err
		}
		archive := results.NewArchive(to(partial), s.job.Label(), parameters)
		rows, err := s.fetchAll(ctx, true, archive.Put)
		if err != nil {
			return err
		}
		return archive.Finish(rows)
	})
}

// prepareExport pulls all reports of the job and its parameters, and reports whether the download will be partial.
func (s *session) prepareExport(ctx context.Context) (parameters results.Parameters, partial bool, err error) {
	if err := s.job.Pull(ctx); err != nil {
		return nil, false, s.unavailable(ctx, "the job's records", err)
	}
	var unfinished uint64
	err = s.job.EachWindow(func(window *job.Window) error {
		for i := range window.Units {
			if status := window.Units[i].Status; status == ledger.Open || status == ledger.Dead {
				unfinished++
			}
		}
		return nil
	})
	if err != nil {
		return nil, false, err
	}
	if state := s.ended(); state != "" && unfinished == s.job.Units() {
		return nil, false, errGone("any results of this job", state)
	}
	parameters, err = s.loadParameters(ctx)
	return parameters, unfinished > 0 || s.job.Partial(), err
}

// fetchAll passes all results to put, with failures also the output of failed units. A missing output is an error.
func (s *session) fetchAll(ctx context.Context, failures bool, put func(uint64, *results.Result) error) (*results.Rows, error) {
	sink := &collect.Func{Failures: failures, Store: func(unit uint64, r *results.Result) error {
		switch {
		case r.Stream != nil:
			return put(unit, r)
		case !r.OutputMissing: // The unit wrote nothing.
			return nil
		}
		return s.unavailable(ctx, fmt.Sprint("the output of unit ", unit), errors.New("no peer supplied its pack"))
	}}
	result, err := collect.Run(ctx, s.job, sink, collect.Options{})
	if err != nil {
		return nil, err
	}
	if row, missing := result.Rows.Find(results.Row.Unavailable); missing {
		return nil, s.unavailable(ctx, fmt.Sprint("the output of unit ", row.Unit), result.Undelivered)
	}
	return result.Rows, nil
}
