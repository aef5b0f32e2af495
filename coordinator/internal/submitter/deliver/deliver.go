package deliver

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/draft/unsent"
	"idlegrid/coordinator/internal/submitter/flush"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/coordinator/internal/submitter/results/table"
	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/coordinator/internal/submitter/warnings"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
)

// Source supplies the results of a job.
type Source interface {
	Describe() Description
	// Fill puts the finished units into a sink. Only the grid uses the options.
	Fill(ctx context.Context, sink collect.Sink, o collect.Options) (collect.Result, error)
	// Inputs returns the list of the job's input files.
	Inputs(ctx context.Context) ([]manifest.Input, error)
}

// Hooks connect a delivery to its caller. All are optional, except the writers for exports that print.
type Hooks struct {
	Stdout, Stderr io.Writer // for the units' own output
	// OutputFiles are the files behind Stdout and Stderr. Those that are regular files are flushed before a seal.
	OutputFiles []*os.File
	// Flush replaces this system's calls for flushing.
	Flush flush.Method

	Notify func(notice.Notice)
	// OnStatus is that of collect.Options, and OnFilled is called when the wait and the download have ended in any way.
	OnStatus func(context.Context, job.Status)
	OnFilled func()
	// OnUnit receives each unit with Options.Follow.
	OnUnit func(unit uint64, p results.Parameters, r *results.Result) error
	// Replay, if set, writes a unit's output in place of results.Folder.CopyOutput; see Exports.Temporary.
	Replay func(folder *results.Folder, unit uint64, stdout, stderr io.Writer) error
	// OnChecks is job.VerifyOptions.Progress.
	OnChecks func(progress.Poll)
	// Combine runs the job's combine step. It is nil if there is none, or if the caller wants none.
	Combine Combiner
	// AskToReplace asks whether complete results may overwrite the files that a text describes.
	AskToReplace func(clashes string) (bool, error)
	// Backups saves the user's files before they are replaced. By default, it reports their folder to Notify.
	Backups *undo.Backups
	// Written remembers which files gridctl has written. The zero value remembers none.
	Written provenance.Store
	// Adviser words the remedies for the files that units lacked. Without it, no missing file is found. Review is that of
	// a job.yaml that was just read. Without it, the job's review comes from Written.
	Adviser *draft.Adviser
	Review  *unsent.Review
	// Warnings words the units' other risks and notes.
	Warnings warnings.Job
}

// Stage is a step of the sequence.
type Stage int

// The stages.
const (
	Planning Stage = iota
	Filling
	Withholding // The results have risks that the user has not accepted. A later stage may find one too.
	Verifying
	Replacing
	Exporting
	Combining
	Finished
)

// Report describes what Run has done, also after an error.
type Report struct {
	Steps Steps
	// Stage is the one that failed, or Finished.
	Stage Stage
	// Result is valid after the stage Filling.
	collect.Result
	// Dir is where the results are. If Staged, that is a folder inside Options.Dir, whose old results stay.
	Dir    string
	Staged bool
	// CollectDir is the folder into which the files go; see Exports.InRootOf.
	CollectDir string
	// Replaced is set if the results have replaced those of another job.
	Replaced bool

	Parameters   results.Parameters // nil if they are unavailable
	Notices      results.Notices
	Notes        []notice.Notice   // about the units, without their risks
	FailureTail  []byte            // the end of the standard error of the first failed unit
	Verification *job.Verification // nil if none has ended
	Exported
	Combined *Combined // nil if no combine step has ended
}

// Complete reports whether every unit is accepted and here.
func (r *Report) Complete() bool {
	return r.Rows != nil && !r.Rows.Any(func(row results.Row) bool { return row.Status != ledger.Accepted })
}

// IsFinal reports whether running the same delivery again would give the same result. err is that of Run. Failed units, a verdict
// and unsuitable output are final. An unreachable PC, a full disk or a risk that the user may accept is not.
func (r *Report) IsFinal(err error) bool {
	lacksResults := r.Undelivered != nil || r.FailuresWithoutOutput > 0
	switch {
	case r.Stage <= Withholding, lacksResults && !(&progress.Status{State: r.State}).Ended():
		return false
	case r.Stage == Combining:
		return r.Combined != nil || jobs.KindOf(err) == jobs.Unsupported
	}
	return err == nil || errors.Is(err, ErrNotVerified) || errors.Is(err, ErrWithheld) || jobs.KindOf(err) == jobs.Invalid
}

// Inspect looks at the user's files for Plan. label may be zero if the job is not known yet.
func Inspect(o Options, label results.Job, written provenance.Store) Destination {
	at := Destination{HoldsJob: results.Holds(o.Dir, label.ID)}
	at.DirProtected = !at.HoldsJob && o.Protection.CoversResults(o.Dir)
	if _, err := os.Lstat(o.Table); err == nil {
		at.TableExists, at.TableProtected = true, o.Protection.Covers(o.Table)
		if record, ours := written.Table(o.Table); ours {
			at.Table = &record
		}
	}
	return at
}

// CheckDestination reports, before any unit runs, what would keep the results from their table. With newJob it also checks that
// Dir can take the results of a job that is not submitted yet.
func CheckDestination(o Options, written provenance.Store, newJob bool) error {
	if err := cmp.Or(o.Check(), o.checkTable(Description{}, Inspect(o, results.Job{}, written))); err != nil {
		return err
	}
	if o.Table != "" {
		file, err := table.Create(o.Table)
		if err != nil {
			return err
		}
		if err := file.Close(); err != nil {
			return err
		}
	}
	switch {
	case !newJob:
		return nil
	case o.Replace:
		return results.Replaceable(o.Dir)
	}
	return results.Free(o.Dir)
}

// delivery is one call of Run.
type delivery struct {
	*Report
	source      Source
	description Description
	options     Options
	hooks       Hooks
	reviewer    *reviewer       // optional
	superseded  []notice.Notice // the risk of printed output
	combineErr  error           // see combine
}

// Run delivers a job's results, and does everything but seal it. Results that are not complete are no error; see Report. A
// verification that does not pass gives ErrNotVerified, and a risk that is not accepted gives a *risk.Error.
func Run(ctx context.Context, source Source, o Options, h Hooks) (_ *Report, err error) {
	h.Backups = cmp.Or(h.Backups, &undo.Backups{Notify: h.Notify})
	d := &delivery{Report: &Report{Dir: o.Dir}, source: source, description: source.Describe(), options: o, hooks: h}
	if d.Steps, err = Plan(o, d.description, Inspect(o, d.description.Label, h.Written)); err != nil {
		return d.Report, err
	}
	if err := undo.Prune(); err != nil && h.Notify != nil {
		h.Notify(notice.Warningf("cannot delete old backups: %v", err))
	}
	d.description.Label.Backups = h.Backups
	finish := d.preventMail(ctx)
	defer func() { finish(err) }()
	if d.reviewer = newReviewer(d.description.Label, h, o.AcceptRisks); d.reviewer != nil {
		defer d.finishReview()
		d.options.Exports = o.InRootOf(d.reviewer.review)
	}
	if d.CollectDir = d.options.Collect; o.NoFolder {
		err = d.withoutFolder(ctx)
	} else {
		err = d.throughFolder(ctx)
	}
	if err == nil {
		d.Stage = Finished
	}
	return d.Report, err
}

// throughFolder is the sequence with a results folder.
func (d *delivery) throughFolder(ctx context.Context) (err error) {
	sink := &collect.Folder{Dir: d.Dir, Label: d.description.Label, Notify: d.hooks.Notify}
	sink.Flusher.Method = d.hooks.Flush
	if d.options.Replace {
		if sink.Dir, err = results.Staging(d.Dir, jobs.JobID(sink.Label.ID)); err != nil {
			return err
		}
	}
	if d.Staged = sink.Dir != d.Dir; d.Staged {
		d.Dir = filepath.Join(d.Dir, filepath.Base(sink.Dir))
	}
	defer func() { err = errors.Join(err, sink.Close()) }()
	if err := d.fill(ctx, sink); err != nil {
		return err
	}
	folder, err := sink.Open()
	if err != nil {
		return err
	}
	defer d.warnOfRenames(folder) // The combine step may add some, and they matter after a failed step too.
	steps := []func(context.Context, *results.Folder) error{d.reviewFolder, d.verify, d.combine, d.previewTable, d.replace, d.export, d.sync}
	for _, step := range steps {
		if err := step(ctx, folder); d.Stage == Withholding {
			return errors.Join(err, d.explainWithheld(folder))
		} else if err != nil {
			return err
		}
	}
	return nil
}

// withoutFolder is the sequence for a table or the concatenated output alone.
func (d *delivery) withoutFolder(ctx context.Context) (err error) {
	spool, err := table.NewSpool(d.description.Label.Units, d.options.From)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, spool.Close()) }()
	sink := &collect.Func{Store: spool.Put, SkipRefused: true} // A unit may lack the file of From.
	if results.Holds(d.Dir, d.description.Label.ID) {
		if saved, err := results.Open(d.Dir, d.description.Label); err == nil { // It is only a fallback, and may be in use.
			sink.Saved = saved
		}
	}
	if sink.Saved != nil {
		defer func() { err = errors.Join(err, sink.Saved.Close()) }()
	}
	if err := d.fill(ctx, sink); err != nil {
		return err
	}
	d.Notices = spool.Notices(d.Rows)
	d.Parameters, _ = sink.Parameters() // A table reports that error.
	if err := d.reviewUnits(ctx); err != nil {
		return err
	}
	if err := d.verify(ctx, nil); err != nil {
		return err
	}
	d.Stage = Exporting
	return d.exportOutput(spool, sink.Parameters, table.Create)
}

func (d *delivery) fill(ctx context.Context, sink collect.Sink) (err error) {
	d.Stage = Filling
	if d.hooks.OnFilled != nil {
		defer d.hooks.OnFilled()
	}
	o := d.Steps.Collect
	o.Notify, o.OnStatus = d.hooks.Notify, d.hooks.OnStatus
	folder, hasFolder := sink.(*collect.Folder)
	continues := hasFolder && results.Holds(folder.Dir, folder.Label.ID)
	var printed collect.Visitor
	if hasFolder && d.options.Follow {
		if err := d.follow(ctx, folder, &printed, o); err != nil {
			return err
		}
	}
	if d.Result, err = d.source.Fill(ctx, d.reviewed(sink), o); errors.Is(err, progress.ErrKeepersOff) {
		return d.fillFromFolder(ctx, sink, err)
	}
	if err == nil {
		d.superseded = supersededRisk(printed.Superseded(d.Rows))
		err = d.reportUnconfirmed()
	}
	if err != nil || d.reviewer == nil {
		return err
	}
	if continues {
		err = d.reviewer.addSaved(folder)
	}
	return cmp.Or(err, d.reviewer.readErr)
}

// follow writes units into the folder and passes them to OnUnit as they finish. It keeps the folder locked.
func (d *delivery) follow(ctx context.Context, sink *collect.Folder, visitor *collect.Visitor, o collect.Options) error {
	folder, err := sink.Open()
	if err != nil {
		return err
	}
	visitor.Folder = folder
	visitor.Visit = func(unit uint64, r *results.Result) error { return d.hooks.OnUnit(unit, visitor.Parameters, r) }
	o.Until = collect.Delivered
	if _, err = d.source.Fill(ctx, d.reviewed(visitor), o); err != nil && visitor.Parameters != nil { // Otherwise nothing was written.
		err = errors.Join(err, folder.SaveUnfinished())
	}
	return err
}

func (d *delivery) warnOfRenames(folder *results.Folder) {
	if d.hooks.Notify == nil {
		return
	}
	if warning, err := folder.RenameWarning(); err != nil {
		d.hooks.Notify(notice.Warningf("cannot check for renamed result files: %v", err))
	} else if warning != "" {
		d.hooks.Notify(notice.Harmless.Newf("%s", warning))
	}
}

func (d *delivery) verify(ctx context.Context, _ *results.Folder) (err error) {
	d.Stage = Verifying
	grid, ok := d.source.(Grid)
	switch {
	case !ok || !d.Steps.Verify || !d.Complete():
	case grid.Job.Ended() == "" && d.Unconfirmed > 0: // A sample could not include them.
		err = jobs.Errorf(jobs.Unavailable, "the job cannot be verified until the grid has a result of every unit again")
	case grid.Job.Ended() == "":
		d.Verification, err = verifyAsWritten(ctx, grid.Job, d.hooks.OnChecks)
	default: // The job has ended during the wait, so the plan may no longer allow these results.
		_, err = Plan(d.options, grid.Describe(), Inspect(d.options, d.description.Label, d.hooks.Written))
	}
	return err
}

// replace lets complete results in a staging folder replace the old ones.
func (d *delivery) replace(_ context.Context, folder *results.Folder) error {
	if d.Stage = Replacing; !d.Staged || !d.Complete() {
		return nil
	}
	if Inspect(d.options, d.description.Label, provenance.Store{}).DirProtected { // Another job may have arrived during the wait.
		return ProtectedError(d.options.Dir)
	}
	if err := folder.ReplaceParent(); err != nil {
		return err
	}
	if d.Dir, d.Staged, d.Replaced = d.options.Dir, false, true; d.Combined != nil { // It has moved too.
		d.Combined, d.combineErr = describeCombined(folder, d.Combined.Result)
	}
	return nil
}

func (d *delivery) willCombine() bool {
	return d.hooks.Combine != nil && !d.options.NoFolder && (d.Complete() || d.options.Partial)
}

// combine comes before anything is replaced or exported, because only its result shows whether the job has further risks. Its own
// failure does not keep the units' results from their user, so export returns that.
func (d *delivery) combine(ctx context.Context, folder *results.Folder) error {
	if !d.willCombine() {
		return nil
	}
	d.Stage = Combining
	if d.Combined, d.combineErr = d.hooks.Combine(ctx, folder); ctx.Err() != nil {
		return cmp.Or(d.combineErr, context.Cause(ctx))
	}
	err := d.reviewCombined(ctx)
	if d.Stage == Withholding && !d.description.Sealed { // The grid may have deleted the program of a sealed job.
		return errors.Join(err, folder.DropCombined())
	}
	return err
}

func (d *delivery) export(ctx context.Context, folder *results.Folder) error {
	if err := d.exportFolder(ctx, folder); err != nil {
		return errors.Join(err, d.combineErr)
	}
	d.Stage = Combining
	return d.combineErr
}
