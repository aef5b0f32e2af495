package delivery

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/draft/offer"
	"idlegrid/coordinator/internal/submitter/keyboard"
	"idlegrid/coordinator/internal/submitter/results/provenance"
)

// CheckClashes is deliver.CheckDestination for a job that is about to run. A terminal asks if --replace would help, now or at the job's end.
func (o *Options) CheckClashes(ctx context.Context, con *console.Console, d *draft.Draft, newJob bool) error {
	replacing := o.Options
	replacing.Replace = true
	if refusal := deliver.CheckDestination(o.Options, provenance.UserStore(), newJob); refusal != nil {
		if deliver.CheckDestination(replacing, provenance.UserStore(), newJob) != nil {
			return refusal
		} else if agreed, err := o.askToReplace(ctx, con, refusal.Error()); agreed || err != nil {
			return err
		}
		return refusal
	}
	if o.Collect == "" {
		return nil
	}
	for _, e := range d.EarlierOutputs(o.InRootOf(d.Review).Collect) {
		if !e.IsUnchanged || !slices.Contains(d.Spec.Inputs, e.Path) && !slices.Contains(d.Spec.UnitInputs, e.Path) {
			_, err := o.askToReplace(ctx, con, fmt.Sprintf("the job may overwrite earlier results that you have changed, or that its units do not get, such as %.200q", e.Path))
			return err
		}
	}
	return nil
}

// askToReplace sets Replace if the user agrees. A command asks only once, and only for a short time, because its user may have left.
func (o *Options) askToReplace(ctx context.Context, con *console.Console, clash string) (agreed bool, _ error) {
	user := con.OpenKeyboard()
	if user == nil {
		return false, nil
	}
	defer user.Close()
	if o.Replace || o.hasAsked || !user.IsFree() {
		return false, nil
	}
	answer, err := offer.NewTerminal(user, con.Stderr).Ask(ctx, console.Clean(clash)+"\ncontinue with --replace, so that the results overwrite any of your files? [y/N] ")
	if errors.Is(err, keyboard.ErrNoAnswer) {
		return false, nil
	}
	o.hasAsked, o.Replace = true, keyboard.IsYes(answer)
	return o.Replace, err
}
