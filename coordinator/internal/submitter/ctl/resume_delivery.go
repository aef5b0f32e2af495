package ctl

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs/manifest"
)

func (d *delivery) isResumed() bool { return d.claim != nil && d.claim.resumed }

// conclude decides whether the command stays resumable if it fails. err is that of deliver.Run.
func (d *delivery) conclude(ctx context.Context, err error) {
	if d.claim != nil {
		d.claim.concluded = ctx.Err() == nil && !d.staysResumable(err)
	}
}

// staysResumable reports whether a resume could deliver more. A closed pipe, as with head, concludes the original command. A resumed
// command stays resumable, so that the user can still get the rest of its output.
func (d *delivery) staysResumable(err error) bool {
	switch {
	case d.claim == nil:
		return false
	case d.claim.resumed:
		return !d.IsFinal(err) || d.awaitsReplace() || d.TableKept || errors.Is(err, deliver.ErrNotVerified)
	case isClosedOutput(err):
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
	return d.Collected != nil && slices.ContainsFunc(d.Collected.Withheld, func(w results.Withheld) bool { return w.Replaceable })
}

// continueCommand returns the command that completes a delivery which is not final.
func (d *delivery) continueCommand() string {
	if d.claim != nil {
		return d.resumeCommand(d.job.ID())
	}
	return d.options.fetchCommand(d.job)
}

// failureAdvice explains the first failure if it can. A resumed command gets the list of sent files from the grid.
func (d *delivery) failureAdvice(ctx context.Context) draft.Advice {
	if d.loaded != nil {
		return draft.ExplainFailure(d.loaded.Spec, d.FailureTail)
	}
	m, _, err := d.job.Client().Contents(ctx, d.job.Selected())
	inputs, inputsErr := d.job.Inputs(ctx)
	if err := cmp.Or(err, inputsErr); err != nil {
		d.say("cannot check whether the failed unit lacked a file: %v", err)
		return draft.Advice{}
	}
	spec := &manifest.Spec{Dir: d.claim.JobFolder, Job: *m}
	for _, in := range inputs {
		spec.Inputs = append(spec.Inputs, in.Path)
	}
	return draft.ExplainFailure(spec, d.FailureTail)
}
