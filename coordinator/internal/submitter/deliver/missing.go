package deliver

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"

	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/unsent"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
)

const (
	combineSubject = "the combine step"
	combineUnit    = math.MaxUint64 // stands for that step among the units
	// maxReportingUnits bounds the units whose reports of missing files are kept.
	maxReportingUnits = 1000
)

// reviewer passes results to the job's review, and reports each file that the units lack once.
type reviewer struct {
	notify func(unsent.Missing)

	mu       sync.Mutex // guards the fields below
	review   *unsent.Review
	lacking  unsent.Lacking
	reported map[uint64][]unsent.Missing // by unit; see unsent.ReportedMissing
	readErr  error                       // of a unit's standard error
}

// newReviewer returns nil if the job was not read from a folder of this user.
func newReviewer(label results.Job, h Hooks, acceptRisks []string) *reviewer {
	r, saved := &reviewer{notify: h.Adviser.WarnOfObserved, review: h.Review, reported: map[uint64][]unsent.Missing{}}, new(unsent.Review)
	switch isSaved := h.Written.LoadReview(label.ID, saved); {
	case h.Adviser == nil || !isSaved && r.review == nil:
		return nil
	case r.review == nil:
		r.review = saved
	default:
		r.review.Continue(saved)
	}
	r.review.Accept(acceptRisks)
	return r
}

// reviewed returns a sink that also passes its results to the reviewer.
func (d *delivery) reviewed(sink collect.Sink) collect.Sink {
	if d.reviewer == nil {
		return sink
	}
	return collect.Tee{Sink: sink, Storing: func(unit uint64, r *results.Result) {
		d.reviewer.add(fmt.Sprint("unit ", unit), r)
		stderr, err := r.Data().Stderr.Bytes()
		d.reviewer.addStderr(unit, stderr, err)
		// The folder does not keep observations, and a later download skips the units that it has. Few units are observed.
		if r.Observation != "" && !d.description.Label.Local {
			d.saveReview()
		}
	}}
}

// finishReview completes the report, and saves the review for a later download.
func (d *delivery) finishReview() {
	if d.Stage > Filling {
		d.Lacking = d.reviewer.finish(d.Report)
	}
	if !d.options.Temporary || !d.Complete() {
		d.saveReview()
	}
}

func (d *delivery) saveReview() {
	d.reviewer.mu.Lock()
	defer d.reviewer.mu.Unlock()
	if err := d.hooks.Written.SaveReview(d.description.Label.ID, d.reviewer.review); err != nil && d.hooks.Notify != nil {
		d.hooks.Notify(notice.Infof("%v", err))
	}
}

func (r *reviewer) add(subject string, result *results.Result) {
	var files []string
	for _, f := range result.Data().Files {
		files = append(files, f.Path)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report(r.review.Add(subject, result.Observation, files))
}

// addStderr records the missing files that a unit's standard error names, in place of those of an earlier result. err is from reading it.
func (r *reviewer) addStderr(unit uint64, stderr []byte, err error) {
	found := unsent.ReportedMissing(r.review.Dir, stderr)
	r.mu.Lock()
	defer r.mu.Unlock()
	found = slices.DeleteFunc(found, r.review.HadFolder)
	r.readErr = cmp.Or(r.readErr, err)
	if delete(r.reported, unit); len(found) > 0 && len(r.reported) < maxReportingUnits {
		r.reported[unit] = found
	}
}

// addSaved adds the units that an earlier download has saved. If that was killed, its review lacks their files.
func (r *reviewer) addSaved(sink *collect.Folder) error {
	folder, err := sink.Open()
	if err != nil {
		return err
	}
	names, err := folder.FileNames()
	r.review.Add("", "", names)
	for row := range folder.Rows().All() {
		stderr, err := folder.Stderr(row.Unit)
		r.addStderr(row.Unit, stderr, err)
	}
	return err
}

// reportedMissing returns the files that accepted units have reported as missing. A message may name an input for another reason, as in
// "pattern not found in a.txt". So a file that the job sends counts only if it is another unit's, and the message is the system's.
func (r *reviewer) reportedMissing(rows *results.Rows, inputs func() map[string]manifest.Role) (missing []unsent.Missing) {
	for _, unit := range slices.Sorted(maps.Keys(r.reported)) {
		subject := fmt.Sprint("unit ", unit)
		if unit == combineUnit {
			subject = combineSubject
		} else if rows.At(unit).Status != ledger.Accepted {
			continue
		}
		for _, m := range r.reported[unit] {
			if role, isSent := inputs()[m.Name]; !isSent || role == manifest.RolePerUnit && strings.Contains(m.Reason, "No such file") {
				m.Reason = fmt.Sprintf("%s printed %.200q", subject, m.Reason)
				missing = append(missing, m)
			}
		}
	}
	return missing
}

// inputRoles returns a function that fetches the job's list of inputs once. If that fails, every file counts as unsent.
func (d *delivery) inputRoles(ctx context.Context) func() map[string]manifest.Role {
	return sync.OnceValue(func() map[string]manifest.Role {
		inputs, err := d.source.Inputs(ctx)
		if err != nil && d.hooks.Notify != nil {
			d.hooks.Notify(notice.Warningf("cannot check which files the units had: %v", err))
		}
		roles := map[string]manifest.Role{}
		for _, in := range inputs {
			roles[in.Path] = in.Role
		}
		return roles
	})
}

func (r *reviewer) report(found []unsent.Missing) {
	for _, m := range found {
		if !r.isReported(m) {
			r.lacking.Observed = append(r.lacking.Observed, m)
			r.notify(m)
		}
	}
}

func (r *reviewer) isReported(m unsent.Missing) bool {
	return slices.ContainsFunc(r.lacking.Observed, func(earlier unsent.Missing) bool { return earlier.Name == m.Name })
}

// finishUnits compares all observations with the folder again. That includes those of an earlier download, so it must happen before
// the results are collected into the folder.
func (r *reviewer) finishUnits(hasAll bool) {
	delete(r.review.Observations, combineSubject)
	found, complete := r.review.Observed(hasAll)
	r.lacking.ObservedUnits = complete
	r.report(found)
}

// finish returns what the units lacked. The mentions count once no further result can show that they are outputs.
func (r *reviewer) finish(report *Report) *unsent.Lacking {
	allObserved := r.lacking.ObservedUnits >= report.Rows.Len()
	if c := report.Combined; c != nil {
		r.add(combineSubject, c.Result)
		o, ok := jobs.DecodeObservation(c.Observation)
		allObserved = allObserved && ok && !o.Partial
	}
	has := func(status ledger.Status) bool {
		return report.Rows.Any(func(row results.Row) bool { return row.Status == status })
	}
	if has(ledger.Accepted) && !has(ledger.Open) {
		if r.lacking.Mentioned, r.lacking.Similar = r.review.Unsettled(allObserved, r.lacking.Observed...), nil; !allObserved {
			r.lacking.Similar = slices.DeleteFunc(r.review.FilesOfOtherUnits(), r.isReported)
		}
	} else if !has(ledger.Accepted) {
		r.lacking.Untested = slices.DeleteFunc(slices.Clone(r.review.Mentioned), r.isReported)
	}
	if report.Combined == nil {
		r.lacking.Mentioned = slices.DeleteFunc(r.lacking.Mentioned, r.review.IsOfCombine)
	}
	r.lacking.Offered = r.review.Offered
	return &r.lacking
}

// ObservedUnits counts the downloaded units of a job that trial runs observed to their end. Only the submitter's computer knows that.
func ObservedUnits(written results.Written, job jobs.Digest) (units uint64, isKnown bool) {
	var review unsent.Review
	if !written.LoadReview(job, &review) {
		return 0, false
	}
	delete(review.Observations, combineSubject)
	_, units = review.Observed(false)
	return units, true
}

// ReviewUnit returns what a unit lacked that ran by itself.
func ReviewUnit(review *unsent.Review, unit uint64, result *results.Result, onMissing func(unsent.Missing)) *unsent.Lacking {
	r, rows := &reviewer{notify: onMissing, review: review}, results.NewRows(1)
	r.add(fmt.Sprint("unit ", unit), result)
	r.finishUnits(false)
	rows.Set(results.Row{Status: result.Status})
	return r.finish(&Report{Result: collect.Result{Rows: rows}})
}
