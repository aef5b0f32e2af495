package draft

import (
	"slices"

	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

// holdRisks returns a notify that keeps the risks for checkRisks, and passes the other notices on.
func (d *Draft) holdRisks(notify func(notice.Notice)) func(notice.Notice) {
	return func(n notice.Notice) {
		if n.Hint = d.Adviser.WithFileName(n.Hint); n.Kind == notice.Risk {
			d.risks = append(d.risks, n)
		} else if n.Text != "" {
			notify(n)
		}
	}
}

// acceptedForResults adds the names in job.yaml to those of the caller.
func (d *Draft) acceptedForResults() risk.Accepted {
	return risk.Accepted{Names: slices.Concat(d.accepted.Names, d.Spec.AcceptRisks)}
}

// checkRisks refuses a job that is about to run with risks which the user has not accepted. For another purpose, it gives a warning.
func (d *Draft) checkRisks(o *Options) error {
	accepted := d.acceptedForResults()
	certain, _ := d.Missing()
	open := slices.Concat(d.Adviser.RisksOf("the units will not have", certain, accepted), accepted.Open(d.risks))
	if err := d.refuseRisks(open, o); err != nil {
		return err
	}
	if d.Review != nil {
		d.Review.Accept(slices.Concat(accepted.Names, risk.Names(open)))
	}
	return nil
}

func (d *Draft) refuseRisks(open []notice.Notice, o *Options) error {
	if len(open) == 0 {
		return nil
	}
	override := "to run the job anyway, " + d.accepted.Remedy(open)
	if d.line == nil && d.accepted.Option == "" {
		override += ", or list such a name under accept_risks in the job's file"
	}
	refusal := (&risk.Error{Consequence: consequences[o.Purpose], Risks: open}).WithOverride(override)
	if o.downloads() && o.Ask != nil {
		question := notice.Infof("%s", risk.Describe(open)).WithHint(risk.Repairs(open)).String() + "\nrun the job anyway?"
		if agreed, err := o.Ask(question); agreed || err != nil {
			return err
		}
	}
	return o.stopOrWarn(refusal)
}

// stopOrWarn returns the refusal of a job that is about to run. For another purpose, it gives a warning instead.
func (o *Options) stopOrWarn(refusal error) error {
	if o.downloads() {
		return refusal
	}
	o.Notify(notice.Warningf("%v", refusal).WithHint(jobs.HintOf(refusal)))
	return nil
}

var consequences = map[Purpose]string{
	Submit: "nothing was submitted", RunHere: "nothing was run", Check: "a submission would ask or stop", Save: "a submission would ask or stop",
}
