package delivery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/jobview"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/pending"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/coordinator/internal/submitter/rlibrary"
	"idlegrid/coordinator/internal/submitter/verify"
	"idlegrid/coordinator/internal/submitter/warnings"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
)

// Request describes a delivery. Only the options are required.
type Request struct {
	Options  Options
	Combiner deliver.Combiner // for a job on the grid, it replaces the submitted combine step
	Draft    *draft.Draft     // if this command has read the job
	Adviser  *draft.Adviser   // for a job without a draft; by default one for a job.yaml
	Claim    *pending.Claim   // if the command can be resumed
	// RerunHint returns the command that reruns a unit which has failed on this machine.
	RerunHint func(unit uint64) string
}

// delivery prints the messages for one call of deliver.Run. That package makes all decisions about the results.
type delivery struct {
	con *console.Console
	Request
	*deliver.Report
	manifest *manifest.Manifest

	// These are nil unless the results come from the grid.
	login        *logins.Login
	job          *job.Job
	waiting      *jobview.WaitDisplay
	sealArgument string // as the user gave it
}

func newDelivery(con *console.Console, r Request, m *manifest.Manifest) *delivery {
	if r.Draft != nil {
		r.Adviser = r.Draft.Adviser
	} else if r.Adviser == nil {
		r.Adviser = &draft.Adviser{Form: draft.FileForm}
	}
	r.Adviser.Group = m.Group.NameOrEmpty()
	return &delivery{con: con, Request: r, manifest: m}
}

// FromThisMachine delivers results that are on this machine, or that it computes. It returns the stage at which it has ended.
func FromThisMachine(ctx context.Context, con *console.Console, source deliver.Source, m *manifest.Manifest, r Request, hooks deliver.Hooks) (deliver.Stage, error) {
	d := newDelivery(con, r, m)
	err := d.run(ctx, source, hooks)
	return d.Stage, err
}

// FromGrid delivers the results of a submitted job. It cancels a job with a temporary folder if no PC has its command. Other jobs
// keep waiting, because the operator may install the command.
func FromGrid(ctx context.Context, con *console.Console, login *logins.Login, j *job.Job, r Request) error {
	if err := j.CheckReadable(); err != nil {
		return err
	}
	d := newDelivery(con, r, j.Manifest())
	d.login, d.job, d.sealArgument = login, j, r.Options.sealArgument()
	d.Options.Dir = cmp.Or(d.Options.Dir, deliver.DefaultDir(j.Manifest()))
	if d.Options.Seal == deliver.SealAsk && !con.MayAsk() {
		d.Options.Seal = deliver.SealNever
	}
	if d.Combiner == nil {
		d.Combiner = deliver.CombineSubmitted(j)
	}
	waitCtx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	if d.waiting = jobview.NewWaitDisplay(con, d.waitOptions(stop)); !d.Options.Wait {
		d.waiting.ShowDownload()
	}
	defer d.waiting.Close()
	err := d.run(waitCtx, deliver.Grid{Job: j}, deliver.Hooks{OnStatus: d.waiting.Update, OnFilled: d.waiting.Close, OnUnit: d.printFollowed})
	if missing, gaveUp := errors.AsType[*missingCommandError](context.Cause(waitCtx)); gaveUp && err != nil {
		return d.cancelForMissingCommand(ctx, missing)
	}
	return err
}

// waitOptions configures the display of the wait. stop ends that wait.
func (d *delivery) waitOptions(stop context.CancelCauseFunc) jobview.WaitOptions {
	o := jobview.WaitOptions{Downloads: &d.job.Client().Files.Downloads, Quiet: d.Options.Follow, KeyNote: d.Adviser.KeyNote}
	if d.Claim != nil {
		o.ResumeCommand = d.continueCommand()
	}
	if replay := d.Options.Replay; replay != nil {
		o.ReplaysErrors, o.UnitName = true, func(unit uint64) string { return console.Brief(replay.Units.Command(unit)) }
	}
	o.GiveUp = func(s progress.Status) bool {
		hopeless := (d.Options.Temporary && s.CommandMissing || s.RegionMissing) && s.Done() == 0 // Cancelling would delete the finished units.
		if hopeless {
			stop(&missingCommandError{s.Waiting, s.RegionMissing})
		}
		return hopeless
	}
	return o
}

// run delivers the results, reports on them, and seals the job if that is wanted.
func (d *delivery) run(ctx context.Context, source deliver.Source, hooks deliver.Hooks) (err error) {
	checks := checkProgress{con: d.con}
	hooks.Stdout, hooks.Stderr, hooks.Notify = d.con.Wrap(d.con.Stdout), d.con.Wrap(d.con.Stderr), d.con.Notify
	for _, output := range []io.Writer{d.con.Stdout, d.con.Stderr} {
		if file, ok := output.(*os.File); ok {
			hooks.OutputFiles = append(hooks.OutputFiles, file)
		}
	}
	hooks.OnChecks, hooks.Combine, hooks.Written = checks.update, d.Combiner, provenance.UserStore()
	hooks.AskToReplace = func(clashes string) (bool, error) { return d.Options.askToReplace(ctx, d.con, clashes) }
	if hooks.Adviser = d.Adviser; d.Draft != nil {
		hooks.Review = d.Draft.Review
	}
	remedyForR := func(packages []string) string { return d.Draft.SoftwareRemedy(ctx, packages) }
	hooks.Warnings = warnings.Job{Caller: d.Adviser.Caller, Reuses: d.manifest.Reuses(), RemedyForR: remedyForR}
	if replay := d.Options.Replay; replay != nil {
		replay.backups.Notify = d.con.Notify
		hooks.Replay, hooks.Backups = replay.writeUnit, &replay.backups
		if console.IsTerminal(d.con.Stderr) { // A file or a pipe gets all that a direct run would write.
			replay.shownErrors = map[jobs.Digest]bool{}
		}
	}
	d.Report, err = deliver.Run(ctx, source, d.Options.Options, hooks)
	checks.close()
	defer d.conclude(ctx, err)
	if errors.Is(err, deliver.ErrUnverifiable) {
		err = jobs.WithHint(err, "fetch them into another folder or table, or use them anyway%s: %s", d.Options.overwriteCaveat(), d.unverifiedCommand())
	}
	if d.Stage <= deliver.Filling {
		return d.explainFill(err)
	}
	return d.showOutcome(ctx, err)
}

// showOutcome reports a delivery that has the units' results, and seals the job if that is wanted. err is that of deliver.Run.
func (d *delivery) showOutcome(ctx context.Context, err error) error {
	incomplete := d.showUnits(ctx)
	needsChange := d.showReview(ctx)
	if d.Stage == deliver.Withholding {
		return d.explainRisks(err, incomplete)
	}
	if d.Stage == deliver.Verifying || d.Verification != nil {
		if err := d.showVerification(d.Verification, err); d.Stage == deliver.Verifying {
			return err
		}
	}
	if d.showExports(); d.Stage == deliver.Exporting {
		return d.explainExport(err)
	}
	if err := d.showCombined(ctx, err); err != nil || d.job == nil {
		return cmp.Or(err, incomplete)
	}
	if incomplete == nil {
		return d.seal(ctx)
	}
	d.showUnsealed(ctx, needsChange)
	return incomplete
}

// explainFill adds the hint that keeps a user of submit --wait from submitting the job again.
func (d *delivery) explainFill(err error) error {
	switch {
	case d.job == nil || d.Stage == deliver.Planning:
		return err
	case errors.As(err, &collect.FolderError{}):
		elsewhere := d.Options
		elsewhere.Dir = "FOLDER"
		hint := "get the results into another folder: " + elsewhere.FetchCommand(d.job)
		if replacing := d.Options; d.job.PartialError() == nil && !results.Holds(d.Dir, d.job.Label().ID) && results.Replaceable(d.Dir) == nil {
			replacing.Replace = true
			hint += "\nor replace those in " + d.Dir + ": " + replacing.FetchCommand(d.job)
		}
		return jobs.WithHint(err, "%s", hint)
	case jobs.KindOf(err) == jobs.Invalid, progress.IsRefusal(err), errors.Is(err, progress.ErrKeepersOff): // The same command would fail again.
		return err
	case d.isHeld() && !d.waiting.Stranded:
		return jobs.WithHint(err, "the job is held, so continue it with: %s", d.afterRelease(d.continueCommand()))
	case d.Options.Wait && !d.waiting.Over:
		return jobs.WithHint(err, "the job keeps running, so get its results with: %s", d.continueCommand())
	}
	return jobs.WithHint(err, "fetch the missing results with: %s", d.continueCommand())
}

func (d *delivery) afterRelease(command string) string {
	return "gridctl release " + d.job.ID().Short() + andThen + command
}

// showReview prints what the user should know about the units beyond their status. It reports whether the failures need a change of
// the job.
func (d *delivery) showReview(ctx context.Context) (needsChange bool) {
	for _, n := range d.Notes {
		d.con.Notify(n.WithHint(d.Adviser.WithFileName(n.Hint)))
	}
	if d.FailuresWithoutOutput > 0 {
		d.con.Warnf("the output of %s could not be fetched", program.Count(d.FailuresWithoutOutput, "failed unit"))
		if d.job.Ended() == "" {
			d.con.Hint("its PCs may be off, so try to fetch it later: " + d.continueCommand())
		}
	}
	if allQuiet := d.hintAtSuccessCodes(); (d.Draft == nil && d.Claim == nil) || len(d.FailureTail) == 0 {
		return allQuiet
	}
	if len(d.Notices.MissingRPackages) > 0 && len(rlibrary.MissingIn(d.FailureTail)) > 0 {
		return true
	}
	advice := d.failureAdvice(ctx)
	d.con.Hint(d.Adviser.FailureHint(advice))
	return advice.Cause != ""
}

// showVerification prints a verification, which is nil if none has ended. It returns the error for the user.
func (d *delivery) showVerification(result *job.Verification, err error) error {
	again, faulty := d.Options.FetchCommand(d.job), false
	if d.isResumed() && d.staysResumable(err) { // Only resume protects edited files.
		again = d.continueCommand()
	}
	if result != nil {
		v := newVerifyView(d.job, result)
		d.con.Infof("%s", strings.Join(v.lines(), "\n"))
		failure := v.failure(again)
		if failure == nil {
			return err
		}
		err, faulty = failure, v.Verdict == verify.Faulty
	}
	switch {
	case d.Options.NoFolder:
		d.con.Infof("nothing was written, because the results are not verified")
	case d.Stage == deliver.Verifying && (d.Staged || d.Options.Any() || d.Combiner != nil):
		d.con.Infof("nothing was replaced, exported or combined")
		fallthrough
	default:
		d.con.Infof("not sealed: the results in %s are not verified", d.Dir)
	}
	if !faulty && d.job.Ended() == "" {
		d.con.Infof("to verify again: %s", again)
		d.con.Infof("to use the results anyway%s: %s", d.Options.overwriteCaveat(), d.unverifiedCommand())
	}
	return err
}

// unverifiedCommand returns the command that delivers the results without verifying them.
func (d *delivery) unverifiedCommand() string {
	unverified := d.Options
	unverified.SkipVerify = true
	return unverified.FetchCommand(d.job)
}

// showCombined prints the output of the combine step. err is that of the delivery.
func (d *delivery) showCombined(ctx context.Context, err error) error {
	if c := d.Combined; c != nil {
		if d.con.IsDocument() {
			c.Outcome.Stdout = nil
		}
		err = errors.Join(err, jobview.PrintOutput(d.con, c.Result, jobview.Streams{}))
	}
	switch {
	case err != nil && d.Stage == deliver.Combining && d.job != nil && d.Options.Combine == "" && ctx.Err() == nil:
		d.con.Infof("to run a corrected combine step on these results: gridctl results %s%s%s",
			d.job.ID().Short(), d.Options.folderArguments(d.job), d.Options.combineArguments(d.Adviser.FileName()))
	case err != nil:
	case d.Combined != nil:
		for _, file := range d.Combined.Files[:min(len(d.Combined.Files), console.MaxListed)] {
			d.con.Infof("wrote %s", file)
		}
		if more := len(d.Combined.Files) - console.MaxListed; more > 0 {
			d.con.Infof("and %d more files", more)
		}
		d.con.Infof("combined: %s", d.Combined.Dir)
	case d.Combiner != nil && !d.Options.NoFolder:
		d.con.Infof("not combined: pass --partial to combine the results that exist")
	}
	return err
}

// seal seals a job whose results are all here, if that is wanted.
func (d *delivery) seal(ctx context.Context) (err error) {
	var seal bool
	switch d.Steps.Seal {
	case deliver.SealNever:
	case deliver.SealSoon, deliver.SealNow:
		seal = true
	case deliver.SealAsk:
		if seal, err = d.con.Ask(ctx, fmt.Sprintf("everything is in %s. Seal the job, so that the agents may delete their copies?", d.Dir), false); err != nil {
			return err
		}
	}
	if d.Verification == nil && (!seal || !d.Steps.VerifyBeforeSeal) {
		noteUnverified(d.con, d.job)
	}
	switch {
	case d.job.Ended() != "" || d.Options.NoFolder:
		return nil
	case seal:
		return d.publishSeal(ctx)
	case d.Options.Partial && d.Options.Seal == deliver.SealSoon:
		d.con.Infof("not sealed: --partial never seals a job")
	}
	return nil
}

func (d *delivery) publishSeal(ctx context.Context) error {
	checks, id := checkProgress{con: d.con}, d.job.ID().Short()
	sealed, err := deliver.Seal(ctx, d.job, d.Steps.VerifyBeforeSeal, checks.update)
	if checks.close(); sealed.Verifying || sealed.Verification != nil {
		d.Options.Seal = deliver.SealNow // for the hints
		if err := d.showVerification(sealed.Verification, err); sealed.Verifying {
			return err
		}
	}
	switch {
	case err == nil:
		if d.Claim == nil { // Otherwise the record is this command's own.
			d.login.MarkEnded(d.job.ID())
		}
		if d.Steps.Seal != deliver.SealSoon { // The user has asked for it.
			d.con.Infof("sealed job %s: %s, and the agents delete its files in an hour", id, sealed.Delivery)
		}
		return nil
	case !d.job.IsOwn():
		return jobs.WithHint(err, "the results are in %s", d.Dir)
	}
	err = jobs.WithHint(err, "the results are in %s, so only repeat the seal: gridctl results %s --seal -d %s", d.Dir, id, wording.QuotePath(d.Options.pathFromShell(d.Dir)))
	if d.Steps.Seal == deliver.SealNow || ctx.Err() != nil {
		return err
	}
	d.con.Infof("not sealed: %s", err.Error())
	d.con.Hint(jobs.HintOf(err))
	return nil
}

// showUnsealed prints the next steps for a job that is not complete.
func (d *delivery) showUnsealed(ctx context.Context, needsChange bool) {
	if noteUnverified(d.con, d.job); d.job.Ended() != "" {
		return
	}
	if !d.Options.NoFolder && d.Options.Seal == deliver.SealNow {
		d.con.Infof("not sealed: not every unit is accepted and written here")
	}
	hasFailed := func(r results.Row) bool { return r.Status == ledger.Failed }
	switch {
	case d.job.IsStranded() && d.Rows.Any(func(r results.Row) bool { return r.Status != ledger.Accepted }):
		if !d.waiting.Stranded { // Otherwise the wait has printed this.
			d.con.Notify(jobview.StrandedNotice(d.job.ID(), d.job.Manifest().Name))
		}
	case !needsChange && d.job.IsOwn() && d.Rows.Any(hasFailed):
		d.con.Infof("to rerun the failed units%s: %s", d.Options.overwriteCaveat(), d.unlessHeld(ctx, d.retryCommand()))
	}
}

func (d *delivery) isHeld() bool { return d.waiting != nil && d.waiting.State == progress.StateHeld }

// unlessHeld puts the release of a held job before a command that needs its units to run.
func (d *delivery) unlessHeld(ctx context.Context, command string) string {
	if d.job.Status(ctx).State == progress.StateHeld || d.job.IsHeld() {
		return d.afterRelease(command)
	}
	return command
}

// AfterSubmission prints the ID of a job that was just submitted, and calls FromGrid if the command waits.
func AfterSubmission(ctx context.Context, con *console.Console, login *logins.Login, j *job.Job, r Request) error {
	if !r.Options.Temporary { // Otherwise standard output is for the units' output.
		if err := con.Show(SubmittedData(j.ID(), j.Manifest())); err != nil || !r.Options.Wait {
			return err
		}
	}
	return FromGrid(ctx, con, login, j, r)
}

// SubmittedView is a job in JSON.
type SubmittedView struct {
	ID      string    `json:"id"`
	Name    string    `json:"name"`
	Units   uint64    `json:"units"`
	Expires time.Time `json:"expires"`
}

// SubmittedData returns the output of a command that has submitted a job.
func SubmittedData(id jobs.JobID, m *manifest.Manifest) console.Data {
	return console.Data{
		Value:  SubmittedView{ID: id.String(), Name: m.Name, Units: m.Units, Expires: m.Expires},
		Rows:   [][]string{{id.Short(), m.Name, program.Count(m.Units, "unit"), "kept until " + console.Until(m.Expires)}},
		Narrow: 1,
		Names:  []string{id.String()},
	}
}
