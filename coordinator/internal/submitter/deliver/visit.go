package deliver

import (
	"context"
	"fmt"

	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/results"
)

// Visit passes each finished unit to Hooks.OnUnit, and stores nothing. A risk that is not accepted gives a *risk.Error at the
// end. Of the report, only Result, Notices and Notes are set.
func Visit(ctx context.Context, source Source, until collect.Until, acceptRisks []string, h Hooks) (_ *Report, err error) {
	d := &delivery{Report: &Report{Stage: Filling}, source: source, description: source.Describe(), options: Options{AcceptRisks: acceptRisks}, hooks: h}
	finish := d.preventMail(ctx)
	defer func() { finish(err) }()
	if d.reviewer = newReviewer(d.description.Label, h, acceptRisks); d.reviewer != nil {
		defer d.finishReview()
	}
	visitor := &collect.Visitor{}
	visitor.Visit = func(unit uint64, r *results.Result) error {
		stderr, err := r.Data().Stderr.Bytes()
		if err != nil {
			return fmt.Errorf("read the standard error of unit %d: %w", unit, err)
		}
		d.Notices.Add(unit, r.Status, stderr)
		return h.OnUnit(unit, visitor.Parameters, r)
	}
	if d.Result, err = source.Fill(ctx, d.reviewed(visitor), collect.Options{Until: until, Notify: h.Notify}); err != nil {
		return d.Report, err
	}
	d.Stage = Finished
	d.superseded = supersededRisk(visitor.Superseded(d.Rows))
	return d.Report, d.reviewUnits(ctx)
}
