package deliver

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/draft/unsent"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/results/userfolder"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
)

const combineSubject = "the combine step"

// reviewer passes results to the job's review, and collects the files that the units report as missing.
type reviewer struct {
	mu       sync.Mutex // guards the fields below
	review   *unsent.Review
	reported map[complaint]unsent.Missing // the first of each kind; see addStderr
	readErr  error                        // of a unit's standard error
}

// newReviewer returns nil if the job was not read from a folder of this user.
func newReviewer(label results.Job, h Hooks, acceptRisks []string) *reviewer {
	r, saved := &reviewer{review: h.Review, reported: map[complaint]unsent.Missing{}}, new(unsent.Review)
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
		d.reviewer.add(r)
		stderr, err := r.Data().Stderr.Bytes()
		d.reviewer.addStderr(fmt.Sprint("unit ", unit), r.Status, stderr, err)
	}}
}

// finishReview prepares the adviser for the hints about failures, and saves the review for a later download.
func (d *delivery) finishReview() {
	review := d.reviewer.review
	if d.Stage > Filling {
		d.hooks.Adviser.Consider(review, d.hasUnit(ledger.Accepted))
	}
	if d.options.Temporary && d.Complete() {
		return
	}
	if err := d.hooks.Written.SaveReview(d.description.Label.ID, review); err != nil && d.hooks.Notify != nil {
		d.hooks.Notify(notice.Infof("%v", err))
	}
}

func (d *delivery) hasUnit(status ledger.Status) bool {
	return d.Rows.Any(func(row results.Row) bool { return row.Status == status })
}

func (r *reviewer) add(result *results.Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.review.Add(result.Paths())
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
		found = r.review.ReportedMissing(stderr)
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
	names, err := userfolder.FileNames(folder)
	r.review.Add(names)
	for row := range folder.Rows().All() {
		stderr, err := folder.Stderr(row.Unit)
		r.addStderr(fmt.Sprint("unit ", row.Unit), row.Status, stderr, err)
	}
	return err
}

// reportedMissing returns the files that accepted runs have reported as missing, by name. A file that the job sends counts only if some
// units lack it, and the message is the system's. It then stands for its whole folder, because other units need its neighbours.
func (r *reviewer) reportedMissing(inputs func() map[string]manifest.Role) (missing []unsent.Missing) {
	for key, m := range r.reported {
		if role, isSent := inputs()[m.Name]; !isSent {
			missing = append(missing, m)
		} else if role == manifest.RolePerUnit && !r.review.SharesUnitFiles && key.isSystem {
			missing = append(missing, unsent.Missing{Kind: m.Kind, Name: unsent.GroupOf(m.Name), Reason: m.Reason})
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

// unsettledMentions returns the files that scripts mention, once no further result can show that they are outputs.
func (d *delivery) unsettledMentions() []unsent.Missing {
	if !d.hasUnit(ledger.Accepted) || d.hasUnit(ledger.Open) {
		return nil
	}
	review := d.reviewer.review
	if d.Combined == nil || d.Combined.Failure.Failed() {
		return slices.DeleteFunc(slices.Clone(review.Mentioned), review.IsOfCombine)
	}
	return review.Mentioned
}
