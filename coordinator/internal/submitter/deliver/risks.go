package deliver

import (
	"context"
	"errors"
	"io"
	"path"
	"slices"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/results/table"
	"idlegrid/coordinator/internal/submitter/results/userfolder"
	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/coordinator/internal/submitter/warnings"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/notice"
)

// accepted returns the risks that the user has accepted for the job, in this command or an earlier one.
func (d *delivery) accepted() risk.Accepted {
	if d.reviewer == nil {
		return risk.Accepted{Names: d.options.AcceptRisks}
	}
	return risk.Accepted{Names: d.reviewer.review.Accepted}
}

// withhold returns a *risk.Error if some of the notices are risks that are not accepted.
func (d *delivery) withhold(found ...notice.Notice) error {
	open := d.accepted().Open(found)
	if len(open) == 0 {
		return nil
	}
	d.Stage = Withholding
	return &risk.Error{Consequence: "nothing was delivered", Risks: open}
}

func withoutRisks(notices []notice.Notice) []notice.Notice {
	return slices.DeleteFunc(slices.Clone(notices), func(n notice.Notice) bool { return n.Kind == notice.Risk })
}

// explainWithheld reports the messages that may explain a risk: a failure of the combine step, and those of a one-line job's units.
func (d *delivery) explainWithheld(folder *results.Folder) error {
	if d.combineErr != nil {
		d.Notes = append(d.Notes, notice.Warningf("%v", d.combineErr))
	}
	if !d.options.Temporary {
		return nil
	}
	return d.replay(folder, io.Discard)
}

// reviewFolder is reviewUnits for a results folder.
func (d *delivery) reviewFolder(ctx context.Context, folder *results.Folder) (err error) {
	d.Parameters, _ = folder.Parameters() // The download has reported that error.
	if d.Notices, err = folder.Notices(); err != nil {
		return err
	}
	if row, found := d.Rows.Find(func(r results.Row) bool { return r.Status == ledger.Failed }); found {
		if d.FailureTail, err = folder.StderrTail(row.Unit); err != nil {
			return err
		}
	}
	repeated, repeatedErr := d.repeatedFiles(folder)
	skipped, skippedErr := d.skippedUnits(folder)
	if err := errors.Join(repeatedErr, skippedErr); err != nil {
		return err
	}
	return d.reviewUnits(ctx, slices.Concat(repeated, skipped)...)
}

// reviewUnits sets Notes, and withholds the results if the units have risks. others are those that the caller has found.
func (d *delivery) reviewUnits(ctx context.Context, others ...notice.Notice) error {
	found := slices.Concat(others, d.superseded)
	for _, w := range d.hooks.Warnings.OfUnits(d.Notices, d.Rows) {
		found = append(found, w.Notice)
	}
	d.Notes = withoutRisks(found)
	// A file that a script mentions may be an output of the combine step.
	return d.withhold(slices.Concat(d.missingFiles(ctx, !d.willCombine()), found)...)
}

// missingFiles returns the risks of the files that units have reported as missing, and optionally of those that their scripts mention.
func (d *delivery) missingFiles(ctx context.Context, withMentions bool) []notice.Notice {
	if d.reviewer == nil {
		return nil
	}
	missing := d.reviewer.reportedMissing(d.inputRoles(ctx))
	if withMentions {
		missing = append(missing, d.unsettledMentions()...)
	}
	d.hooks.Adviser.Offered = d.reviewer.review.Offered
	return d.hooks.Adviser.RisksOf("the units did not have", missing, d.accepted())
}

// reviewCombined withholds the results if the combine step has risks, or has not settled a mention.
func (d *delivery) reviewCombined(ctx context.Context) error {
	var found []notice.Notice
	if d.Combined != nil {
		stderr, err := d.Combined.Data().Stderr.Bytes()
		if err != nil {
			return err
		}
		for _, w := range (warnings.Job{Subject: combineSubject}).Of(results.NoticesOf(0, d.Combined.Status, stderr)) {
			found = append(found, w.Notice)
		}
		if d.reviewer != nil {
			d.reviewer.add(d.Combined.Result)
			d.reviewer.addStderr(combineSubject, d.Combined.Status, stderr, nil)
		}
		d.Notes = append(d.Notes, withoutRisks(found)...)
	}
	return d.withhold(slices.Concat(d.missingFiles(ctx, true), found)...)
}

// repeatedFiles returns the risks of the files of which a collection would deliver only one copy.
func (d *delivery) repeatedFiles(folder *results.Folder) (risks []notice.Notice, _ error) {
	if d.options.Collect == "" {
		return nil, nil
	}
	names, err := userfolder.Repeated(folder, d.options.uncollected())
	for _, name := range names {
		risks = append(risks, notice.RepeatedFile.About(name).Newf("several units wrote the same contents to %.200q, and only one copy would count", name).
			WithHint("if units append to a file, print the data instead, or give each unit a file of its own"))
	}
	return risks, err
}

// skippedUnits returns a risk if a unit may have skipped its work because it had its earlier output. The combine step would not see that.
func (d *delivery) skippedUnits(folder *results.Folder) ([]notice.Notice, error) {
	if d.reviewer == nil || !d.willCombine() {
		return nil, nil
	}
	earlier := d.reviewer.review.EarlierOutput()
	if earlier == "" {
		return nil, nil
	}
	unit, found, err := folder.FirstWithout(path.Ext(earlier))
	if !found {
		return nil, err
	}
	return []notice.Notice{
		notice.SkippedUnits.Newf("unit %d had earlier outputs, such as %s, and returned none, so the combine step would lack its result", unit, earlier).
			WithHint("move the earlier outputs out of the job's folder; reuse: true skips the units that have not changed"),
	}, err
}

// errPreviewed discards the table of previewTable.
var errPreviewed = errors.New("the table was only checked")

// previewTable finds the risks of a table before its results replace others. The export reports any other error.
func (d *delivery) previewTable(_ context.Context, folder *results.Folder) error {
	if d.Staged && d.Complete() && d.options.Table != "" {
		if err := d.exportOutputOf(folder); d.Stage == Withholding {
			return err
		}
	}
	return nil
}

// checkTableChanges is table.File.Check.
func (d *delivery) checkTableChanges(c table.Changes) error {
	var found []notice.Notice
	if c.DoubtfulHeader != "" {
		found = append(found, notice.TableHeader.Newf("the first line of the units' output would be the header, but it looks like data: %.80q", c.DoubtfulHeader).
			WithHint("if the output has no header, name its columns with --columns a,b"))
	}
	if c.Binary > 0 {
		found = append(found, notice.TableBytes.Newf("%s would lack some bytes of the units' output, because that is not UTF-8 text", d.options.Table).
			WithHint("a .jsonl table has the exact output"))
	}
	if err := d.withhold(found...); err != nil || !d.Staged {
		return err
	}
	return errPreviewed
}

// supersededRisk describes the units whose output was printed, and is no longer accepted.
func supersededRisk(units []uint64) []notice.Notice {
	if len(units) == 0 {
		return nil
	}
	return []notice.Notice{
		notice.OutdatedOutput.Newf("the output of %s is no longer accepted, although it was printed; the first is unit %d", program.Count(len(units), "unit"), units[0]).
			WithHint("get the results of this job again, for the accepted output"),
	}
}
