package ctl

import (
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/sent"
	"idlegrid/coordinator/internal/submitter/unsent"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/notice"
)

// unsendable has the advice for the kinds of missing things for which gridctl offers no flag or key.
var unsendable = map[unsent.Kind]string{
	unsent.Outside:   "a file must be in the job's folder, and be opened by a relative path",
	unsent.Spelling:  "Linux PCs need / between folders, and the exact letter case, which also works on Windows",
	unsent.Attribute: "files keep only their contents and executable bit on the way to the PCs and back, so run that step here",
	unsent.Private:   "a PC can report any name, so add a hidden file or a credential to the inputs only if you know that your program reads it",
	unsent.Folder:    "create the folder in your script (mkdir -p), or list it under folders in a job.yaml",
	unsent.Block: `if your program reads that file, write inputs: ["${block}"] and stdin: ${block} in a job.yaml ` +
		"(if it only writes the file or needs its name, change nothing)",
	unsent.Locale: "a PC without that locale silently uses C, so set LC_ALL=C.UTF-8 to get one result everywhere",
}

const nameEachFile = "name each file that they read as an input"

const (
	// maxObserved bounds the warnings about files that observed units lacked.
	maxObserved = 8
	// maxRemedies bounds the names in a hint. A list of commands may mention thousands.
	maxRemedies = 100
)

// noteMissing prints one warning about the files and variables that a job's units will lack, and one note about the files that
// they may only write.
func (a *app) noteMissing(d *draft.Draft) {
	certain, mayBeOutputs := d.Missing()
	a.offered = d.Review.Offered
	if list, named := draft.DescribeMissing(certain); len(named) > 0 {
		if len(named) < len(certain) && a.oneLine == nil {
			list += " (gridctl validate lists all)"
		} else if len(named) < len(certain) {
			list += " (--dry-run lists all)"
		}
		a.warnOfMissing("the units will not have "+list, certain, d.GroupName())
	}
	if list, named := draft.DescribeMissing(mayBeOutputs); len(named) > 0 {
		a.say("%s", draft.MentionedNote+list)
	}
}

// notSent returns all that the job's scripts mention and its units do not get.
func (j *loadedJob) notSent() []unsent.Missing {
	certain, mayBeOutputs := j.Missing()
	return append(mayBeOutputs, certain...)
}

// warnOfLacking prints the warnings about the files that one unit lacked.
func (a *app) warnOfLacking(job *loadedJob, o runOptions, r *results.Result) {
	d := &delivery{app: a, manifest: job.build.Manifest}
	lacking := deliver.ReviewUnit(job.Review, o.unit, r, d.warnOfObserved)
	switch d.showLacking(lacking); {
	case lacking.ObservedUnits > 0:
	case o.fullTrial:
		a.notify(notice.Infof("no trial run observed the unit to its end").WithHint("compare its result with a direct run"))
	case len(lacking.Observed)+len(lacking.Mentioned) > 0 && runtime.GOOS == "linux" && d.manifest.IsNative():
		a.hint("to observe the whole unit, add --full-trial")
	}
}

// warnOfObserved prints a warning about a file that an observed unit lacked.
func (d *delivery) warnOfObserved(m unsent.Missing) {
	if d.observedWarnings++; d.observedWarnings <= maxObserved {
		d.warn(m.Reason)
	}
}

// showLacking prints the rest of what the units lacked, and how to send it.
func (d *delivery) showLacking(l *deliver.Lacking) {
	if l == nil {
		return
	}
	d.untested, d.offered = l.Untested, l.Offered
	if more := len(l.Observed) - maxObserved; more > 0 {
		d.warn("the units lacked " + count(more, "further file"))
	}
	list, named := draft.DescribeMissing(l.Mentioned)
	if len(named) > 0 {
		list = "the units did not have " + list
	}
	missing := slices.Concat(l.Observed, l.Mentioned)
	if slices.ContainsFunc(missing, func(m unsent.Missing) bool { return m.Kind == unsent.File }) {
		missing = append(missing, l.Untested...)
	}
	d.warnOfMissing(list, missing, d.manifest.Group.NameOrEmpty())
}

// hintAtUnobserved is for units that succeed although they lack files. Sending only the named files could leave other results wrong.
func (d *delivery) hintAtUnobserved() {
	l, isAccepted := d.Lacking, func(r results.Row) bool { return r.Status == ledger.Accepted }
	if l != nil && len(l.Observed) > 0 && l.ObservedUnits < d.Rows.Len() && d.Rows.Any(isAccepted) {
		d.hint(fmt.Sprintf("only %d of %s were observed to their end, and the others may lack similar files", l.ObservedUnits, count(d.Rows.Len(), "unit")))
	}
}

// warnOfMissing prints a warning, which may be empty, and the remedies for some missing things unless the user has seen all of them.
func (a *app) warnOfMissing(warning string, named []unsent.Missing, group string) {
	if !slices.ContainsFunc(named, func(m unsent.Missing) bool { return !a.isAdvised(m) }) {
		a.warn(warning)
		return
	}
	a.advised = append(a.advised, named...)
	var remedies []string
	if remedy := a.remedyFor(named); remedy != "" {
		remedy = fmt.Sprintf("if they need them, %s (%s can then read them)", remedy, sent.Job{Group: group}.Readers())
		remedies = append(remedies, remedy+a.folderRemedy(named))
	}
	for _, m := range named {
		if limit := unsendable[m.Kind]; limit != "" && !slices.Contains(remedies, limit) {
			remedies = append(remedies, limit)
		}
	}
	n := notice.Warningf("%s", warning)
	if warning != "" && len(remedies) > 0 {
		n.Hint, remedies = remedies[0], remedies[1:]
	}
	a.notify(n)
	for _, remedy := range remedies {
		a.hint(remedy)
	}
}

func (a *app) isAdvised(m unsent.Missing) bool {
	return slices.ContainsFunc(a.advised, func(earlier unsent.Missing) bool {
		return earlier.Name == m.Name && unsendable[earlier.Kind] == unsendable[m.Kind]
	})
}

// adviceText returns the hint for a failure. It is empty if the cause is unknown, or if its remedy has been printed.
func (a *app) adviceText(advice draft.Advice) string {
	switch {
	case advice.Input == "" && advice.Folder == "":
		return advice.Cause
	case advice.Input == "" && a.oneLine != nil: // gridctl parallel has no flag for the key folders.
		return advice.Cause + ": make your program create it"
	case advice.Input == "":
		return advice.Cause + ": add it to folders"
	case a.isAdvised(unsent.Missing{Name: advice.Input}):
		return ""
	}
	text := advice.Cause + ": add it to inputs"
	if a.oneLine != nil {
		text = advice.Cause + ": send it with --input"
	} else if advice.Folder != "" {
		text += fmt.Sprintf(", or add %q to folders if units only write there", advice.Folder)
	}
	others := slices.DeleteFunc(slices.Clone(a.untested), func(m unsent.Missing) bool { return m.Name == advice.Input || a.isAdvised(m) })
	if remedy := a.remedyFor(others); remedy != "" {
		text += "; for the other files that the job mentions, " + remedy
	}
	return text + a.folderRemedy(append(others, unsent.Missing{Kind: unsent.File, Name: advice.Input}))
}

// folderRemedy returns the end of a hint if --send-folder would send any of some missing things, or "".
func (a *app) folderRemedy(missing []unsent.Missing) string {
	switch {
	case !slices.ContainsFunc(missing, func(m unsent.Missing) bool { return m.IsAmong(a.offered) }):
		return ""
	case slices.ContainsFunc(missing, func(m unsent.Missing) bool { return m.Kind == unsent.Variable }):
		return ", or use --send-folder for the files"
	}
	return ", or use --send-folder"
}

// remedyFor returns the change that sends some missing things, or "".
func (a *app) remedyFor(missing []unsent.Missing) string {
	var inputs, flags, changes []string
	more := 0
	for _, m := range missing {
		switch {
		case len(inputs)+len(flags) == maxRemedies:
			more++
		case unsendable[m.Kind] != "", slices.ContainsFunc(missing, func(other unsent.Missing) bool { return other.Covers(m) }):
		case m.IsTooBroad(): // Such an input would include private files.
			if !slices.Contains(changes, nameEachFile) {
				changes = append(changes, nameEachFile)
			}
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
	if more > 0 {
		changes = append(changes, fmt.Sprintf("likewise up to %d more", more))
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
