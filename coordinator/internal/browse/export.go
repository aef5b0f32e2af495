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
	return r.withOutput(ctx, id, "", nil, func(o output) error { return table.WriteCSV(to(o.partial), o.rows, o.parameters, o.spool) })
}

// DoubtfulHeaderError means that the first line of a unit's output looks like data. Header is that line, and is untrusted.
type DoubtfulHeaderError struct{ Header string }

func (e DoubtfulHeaderError) Error() string {
	return fmt.Sprintf("the header %.60q looks like data", e.Header)
}

// RowsError means that the units' output cannot be joined. Files has names and globs of result files, which the user may choose
// instead.
type RowsError struct {
	table.JoinError
	Files []string
}

// RowsOptions select what Rows joins.
type RowsOptions struct {
	// From is the name or glob of a result file. Without it, Rows joins the standard output. If no unit has printed anything and
	// none has several result files, it joins those.
	From string
	// TrustHeader accepts a header for which gridctl would warn. Otherwise that is a DoubtfulHeaderError.
	TrustHeader bool
}

// Rows writes the same CSV as gridctl results --table --rows. After a RowsError or a DoubtfulHeaderError, it has written nothing.
func (r *Reader) Rows(ctx context.Context, id jobs.JobID, options RowsOptions, to Destination) error {
	join := func(from string, seen *contents) error {
		err := r.withOutput(ctx, id, from, seen, func(o output) error { return o.writeRows(options.TrustHeader, to) })
		if cause, ok := errors.AsType[table.JoinError](err); ok {
			return RowsError{JoinError: cause}
		}
		return err
	}
	if options.From != "" {
		return join(options.From, nil)
	}
	var seen contents
	err := join("", &seen)
	refusal, refused := errors.AsType[RowsError](err)
	if refused && !seen.printed && seen.mostFiles == 1 {
		err = join("**", nil) // If that is refused too, the user chooses the file by name, and then gets its error.
	}
	if errors.As(err, new(RowsError)) {
		return RowsError{refusal.JoinError, seen.choices()}
	}
	return err
}

// output is the standard output, or one result file, of all units of a job.
type output struct {
	rows       *results.Rows
	parameters results.Parameters
	spool      *table.Spool
	partial    bool
}

func (o output) writeRows(trustHeader bool, to Destination) error {
	if !trustHeader {
		changes, err := table.WriteRowsCSV(io.Discard, o.rows, o.parameters, o.spool)
		if err != nil {
			return err
		} else if changes.DoubtfulHeader != "" {
			return DoubtfulHeaderError{changes.DoubtfulHeader}
		}
	}
	// Unlike the table, the joined rows have no column that shows a failed unit.
	partial := o.partial || o.rows.Any(func(r results.Row) bool { return r.Status != ledger.Accepted })
	_, err := table.WriteRowsCSV(to(partial), o.rows, o.parameters, o.spool)
	return err
}

// withOutput collects the output in a temporary file, because a table's first bytes depend on all of it. seen is optional.
func (r *Reader) withOutput(ctx context.Context, id jobs.JobID, from string, seen *contents, write func(output) error) error {
	return r.withJob(ctx, id, func(s *session) (err error) {
		if s.job.Units() > maxTableUnits {
			return errTableTooLarge()
		}
		parameters, partial, err := s.prepareExport(ctx)
		if err != nil {
			return err
		}
		spool, err := table.NewSpool(s.job.Units(), from)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, spool.Close()) }()
		var size atomic.Int64
		rows, err := s.fetchAll(ctx, false, func(unit uint64, r *results.Result) error {
			if seen != nil {
				seen.add(r.Data())
			}
			if chosen, err := spool.Choose(unit, r.Data()); err != nil {
				return err
			} else if size.Add(chosen.Size) > maxTableBytes {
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
