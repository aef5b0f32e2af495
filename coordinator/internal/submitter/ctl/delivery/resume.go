package delivery

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"time"

	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/logins"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/pending"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/results/userfolder"
	"idlegrid/jobs"
)

func (d *delivery) isResumed() bool { return d.Claim != nil && d.Claim.Resumed }

// conclude decides whether the command stays resumable if it fails. err is that of deliver.Run.
func (d *delivery) conclude(ctx context.Context, err error) {
	if d.Claim != nil {
		d.Claim.Concluded = ctx.Err() == nil && !d.staysResumable(err)
	}
}

// staysResumable reports whether a resume could deliver more. A closed pipe, as with head, concludes the original command. A resumed
// command stays resumable, so that the user can still get the rest of its output.
func (d *delivery) staysResumable(err error) bool {
	switch {
	case d.Claim == nil:
		return false
	case d.Claim.Resumed:
		return !d.IsFinal(err) || d.awaitsReplace() || d.TableKept || errors.Is(err, deliver.ErrNotVerified)
	case results.IsClosedOutput(err):
		return !d.IsFinal(nil)
	}
	return !d.IsFinal(err)
}

// awaitsReplace reports whether resume --replace would deliver more files than this resume. A command that was never interrupted
// does not stay resumable for that, because most users run it again, and the records would pile up.
func (d *delivery) awaitsReplace() bool {
	return d.isResumed() && d.hasReplaceable() && (d.Complete() || d.Steps.ReplaceIfIncomplete)
}

func (d *delivery) hasReplaceable() bool {
	return d.Collected != nil && slices.ContainsFunc(d.Collected.Withheld, func(w userfolder.Withheld) bool { return w.Replaceable })
}

// continueCommand returns the command that completes a delivery which is not final.
func (d *delivery) continueCommand() string {
	if d.Claim != nil {
		return d.login.ResumeCommand(d.job.ID())
	}
	return d.Options.FetchCommand(d.job)
}

// failureAdvice explains the first failure if it can. A resumed command gets the list of sent files from the grid.
func (d *delivery) failureAdvice(ctx context.Context) draft.Advice {
	if d.Draft != nil {
		return draft.ExplainFailure(d.Draft.Spec, d.FailureTail)
	}
	m, _, err := d.job.Client().Files.Contents(ctx, d.job.Selected())
	inputs, inputsErr := d.job.Inputs(ctx)
	if err := cmp.Or(err, inputsErr); err != nil {
		d.con.Infof("cannot check whether the failed unit lacked a file: %v", err)
		return draft.Advice{}
	}
	spec := &jobfile.Spec{Dir: d.Claim.JobFolder, Job: *m}
	for _, in := range inputs {
		spec.Inputs = append(spec.Inputs, in.Path)
	}
	return draft.ExplainFailure(spec, d.FailureTail)
}

// KeepOutput lets resume repeat the output and the error of a command that has ended, and that cannot be resumed.
func KeepOutput(con *console.Console, err error) {
	if con.Kept.Time = time.Now(); err != nil {
		con.Kept.Failure, con.Kept.Incomplete = err.Error(), cmdline.IsIncomplete(err)
	}
	if err := con.Kept.Close(); err != nil {
		con.Infof("gridctl resume cannot print this output again: %v", err)
	}
}

// End ends a command whose delivery has returned err, and returns the error for the user. claim may be nil. A temporary
// results folder is deleted if everything in it was delivered.
func End(con *console.Console, login *logins.Login, claim *pending.Claim, o *Options, err error) error {
	if o.Replay == nil {
		return endWait(con, login, claim, err)
	}
	if err = errors.Join(err, o.Replay.saveLog(&o.Options)); err == nil {
		err = results.SaveChanges(o.Dir, &o.Replay.backups)
	}
	if err = endWait(con, login, claim, err); err == nil {
		return os.RemoveAll(o.Dir)
	}
	if _, missing := os.Stat(o.Dir); missing == nil && !cmdline.IsIncomplete(err) { // The count of failed units names it.
		con.Infof("the units' results stay in %s", o.Dir)
	}
	return err
}

// endWait deletes the command's record, unless resuming can overcome its error. It returns the error for the user.
func endWait(con *console.Console, login *logins.Login, claim *pending.Claim, err error) error {
	if claim == nil {
		return err
	}
	end := func() error { return errors.Join(claim.Release(), con.Kept.Discard()) }
	switch {
	case err == nil:
		KeepOutput(con, err)
		end = claim.Finish
	case time.Now().After(claim.Expires): // This computer's date may be wrong.
	case claim.Concluded && !errors.As(err, &joblogError{}):
		con.Kept.Options, _ = json.Marshal(claim.Options) // The claim has already stored them as JSON.
		KeepOutput(con, err)
		end = claim.Discard
	default:
		err = hintAtResume(login, claim, err)
	}
	if err := end(); err != nil {
		con.Warn("cannot clean up: " + err.Error())
	}
	return err
}

// hintAtResume adds the next step to the error of a command that can be resumed.
func hintAtResume(login *logins.Login, claim *pending.Claim, err error) error {
	switch command := login.ResumeCommand(claim.Job); {
	case errors.Is(err, deliver.ErrProtected):
		return jobs.WithHint(err, "move it away and resume again, or overwrite it: %s --replace", command)
	case jobs.HintOf(err) == "":
		return jobs.WithHint(err, "to continue: %s", command)
	}
	return err
}
