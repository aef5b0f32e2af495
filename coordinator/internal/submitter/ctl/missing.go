package ctl

import (
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/jobfile"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/sent"
	"idlegrid/coordinator/internal/submitter/unsent"
)

// unsendable has the advice for the kinds of missing things for which gridctl offers no flag or key.
var unsendable = map[unsent.Kind]string{
	unsent.Outside:   "a file must be in the job's folder, and be opened by a relative path",
	unsent.Spelling:  "Linux PCs need / between folders, and the exact letter case; such a path also works on Windows",
	unsent.Attribute: "files keep only their contents and executable bit on the way to the PCs and back, so run that step here",
	unsent.Private:   "a PC can report any name, so add a hidden file or a credential to the inputs only if you know that your program reads it",
	unsent.Block: `if your program reads that file, write inputs: ["${block}"] and stdin: ${block} in a job.yaml; ` +
		"if it only writes the file or needs its name, change nothing",
	unsent.Locale: "a PC without that locale silently uses C; set LC_ALL=C.UTF-8 to get one result everywhere",
}

// maxObserved bounds the warnings about files that observed units lacked.
const maxObserved = 8

// noteMissing prints one warning about the files and variables that a job's units will lack, and one note about the files that
// they may only write.
func (a *app) noteMissing(job *loadedJob) {
	if list, named := jobfile.DescribeMissing(job.missing); len(named) > 0 {
		var more []string
		if len(named) < len(job.missing) && a.oneLine == nil {
			more = []string{"gridctl validate lists all"}
		} else if len(named) < len(job.missing) {
			more = []string{"--dry-run lists all"}
		}
		a.warn("the units will not have " + list)
		a.hintAtMissing(named, sent.Job{Group: job.file.GroupName()}.Readers(), more...)
	}
	if list, named := jobfile.DescribeMissing(job.review.Mentioned); len(named) > 0 {
		a.sayRoutine("%s", jobfile.MentionedNote+list)
	}
}

// notSent returns all that the job's scripts mention and its units do not get.
func (j *loadedJob) notSent() []unsent.Missing { return slices.Concat(j.review.Mentioned, j.missing) }

// warnOfLacking prints the warnings about the files that one unit lacked.
func (a *app) warnOfLacking(job *loadedJob, o runOptions, r *results.Result) {
	d := &delivery{app: a, manifest: job.build.Manifest}
	d.showLacking(deliver.ReviewUnit(job.review, o.unit, r, d.warnOfObserved), 1, a.howToCheckUnit(o))
}

// howToCheckUnit returns the next way to find the files that a unit lacks, after a run with these options.
func (a *app) howToCheckUnit(o runOptions) string {
	switch {
	case o.fullTrial || runtime.GOOS != "linux" || a.oneLine != nil:
		return "compare one unit's result with a direct run"
	case o.oneUnit:
		return "to observe the whole unit, add --full-trial"
	}
	return "to observe a whole unit, use gridctl run with --unit 0 --full-trial"
}

// warnOfObserved prints a warning about a file that an observed unit lacked.
func (d *delivery) warnOfObserved(m unsent.Missing) {
	if d.observedWarnings++; d.observedWarnings <= maxObserved {
		d.warn(m.Reason)
	}
}

// showLacking prints the rest of what the units lacked, and how to send it.
func (d *delivery) showLacking(l *deliver.Lacking, units uint64, howToCheck string) {
	if l == nil {
		return
	}
	if more := len(l.Observed) - maxObserved; more > 0 {
		d.warn("the units lacked " + count(more, "further file"))
	}
	list, named := jobfile.DescribeMissing(l.Mentioned)
	if len(named) > 0 {
		d.warn("the units did not have " + list)
	}
	if named = slices.Concat(l.Observed[:min(len(l.Observed), maxObserved)], named); len(named) > 0 {
		d.hintAtMissing(named, sent.Job{Group: d.manifest.Group.NameOrEmpty()}.Readers())
	}
	if l.ObservedUnits == 0 && d.manifest.IsNative() {
		d.sayRoutine("no trial run observed a unit to its end, so a missing file may have gone unnoticed; %s", howToCheck)
	} else if len(l.Observed) > 0 && l.ObservedUnits < units {
		d.hint(fmt.Sprintf("only %d of %s were observed, and the others may lack similar files", l.ObservedUnits, count(units, "unit")))
	}
}

// hintAtMissing prints how to send some missing things, and which readers would then get them.
func (a *app) hintAtMissing(named []unsent.Missing, readers string, more ...string) {
	var remedies []string
	if remedy := a.remedyFor(named); remedy != "" {
		remedies = append(remedies, "if they need them, "+remedy, readers+" can then read them")
	}
	for _, m := range named {
		if limit := unsendable[m.Kind]; limit != "" && !slices.Contains(remedies, limit) {
			remedies = append(remedies, limit)
		}
	}
	a.hint(strings.Join(append(remedies, more...), "; "))
}

// remedyFor returns the change that sends some missing things, or "".
func (a *app) remedyFor(missing []unsent.Missing) string {
	var inputs, flags, changes []string
	for _, m := range missing {
		switch {
		case unsendable[m.Kind] != "", slices.ContainsFunc(missing, func(other unsent.Missing) bool { return other.Covers(m) }):
		case m.Kind == unsent.Variable:
			flags = append(flags, "--env "+m.Name)
		case a.oneLine != nil:
			flags = append(flags, "--input "+argument(m.Name))
		default:
			inputs = append(inputs, strconv.Quote(m.Name))
		}
	}
	if len(inputs) > 0 {
		changes = append(changes, fmt.Sprintf("add %s to inputs", strings.Join(inputs, ", ")))
	}
	if len(flags) > 0 {
		changes = append(changes, "pass "+strings.Join(flags, " "))
	}
	return strings.Join(changes, ", and ")
}

// missingRows lists all that a job's units will lack, for validate.
func missingRows(missing []unsent.Missing) (rows [][]string) {
	for _, m := range missing {
		rows = append(rows, []string{"not sent", fmt.Sprintf("%s (%s)", m, m.Reason)})
	}
	return rows
}
