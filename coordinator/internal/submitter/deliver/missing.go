package deliver

import (
	"cmp"
	"context"
	"fmt"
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

const combineSubject = "the combine step"

// reviewer passes results to the job's review, and reports each file that the units lack once.
type reviewer struct {
	notify func(unsent.Missing)

	mu       sync.Mutex // guards the fields below
	review   *unsent.Review
	lacking  unsent.Lacking
	reported map[complaint]unsent.Missing // the first of each kind; see addStderr
	readErr  error                        // of a unit's standard error
}

// newReviewer returns nil if the job was not read from a folder of this user.
func newReviewer(label results.Job, h Hooks, acceptRisks []string) *reviewer {
	r, saved := &reviewer{notify: h.Adviser.WarnOfObserved, review: h.Review, reported: map[complaint]unsent.Missing{}}, new(unsent.Review)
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
		d.reviewer.addStderr(fmt.Sprint("unit ", unit), r.Status, stderr, err)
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

// complaint is a kind of message about a missing file.
type complaint struct {
	name     string
	isSystem bool // It has the system's own words, so it cannot be about the file's contents, as in "pattern not found in a.txt".
}

// addStderr records the missing files that the standard error of an accepted run names. err is from reading it.
func (r *reviewer) addStderr(subject string, status ledger.Status, stderr []byte, err error) {
	var found []unsent.Missing
	if status == ledger.Accepted {
		found = unsent.ReportedMissing(r.review.Dir, stderr)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.readErr = cmp.Or(r.readErr, err)
	for _, m := range slices.DeleteFunc(found, r.review.HadFolder) {
		if key := (complaint{m.Name, strings.Contains(m.Reason, "No such file")}); r.reported[key].Name == "" {
			m.Reason = fmt.Sprintf("%s printed %.200q", subject, m.Reason)
			r.reported[key] = m
		}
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
		r.addStderr(fmt.Sprint("unit ", row.Unit), row.Status, stderr, err)
	}
	return err
}

// reportedMissing returns the files that accepted runs have reported as missing, by name. A file that the job sends counts only if some
// units lack it, and the message is the system's.
func (r *reviewer) reportedMissing(inputs func() map[string]manifest.Role) (missing []unsent.Missing) {
	for key, m := range r.reported {
		if role, isSent := inputs()[m.Name]; !isSent || role == manifest.RolePerUnit && key.isSystem {
			missing = append(missing, m)
		}
	}
	slices.SortFunc(missing, func(a, b unsent.Missing) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Reason, b.Reason))
	})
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
	if report.Combined == nil || report.Combined.Failure.Failed() {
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
