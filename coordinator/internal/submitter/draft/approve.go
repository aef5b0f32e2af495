package draft

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/sent"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

// maxSuggested bounds the files for which a hint gives the flag or entry.
const maxSuggested = 10

// Ask puts a question to the user. If it cannot, the answer is unasked.
type Ask func(question string, unasked bool) (bool, error)

// Approve decides whether the result of Contents may be uploaded, and warns about it. ask is optional.
func (d *Draft) Approve(contents sent.Job, notify func(notice.Notice), ask Ask) (err error) {
	added := privateAdded(contents)
	warn := func(n notice.Notice) {
		if len(added) > 0 { // The question or the refusal follows.
			n.Hint = ""
		}
		notify(n)
	}
	if !d.Warn(contents, warn) {
		return nil
	}
	agreed := len(added) == 0
	if ask != nil {
		if agreed, err = ask("send the job with these files?", agreed); err != nil {
			return err
		}
	}
	if agreed {
		return nil
	}
	refusal := errors.New("nothing was sent, because the job includes files that may be private")
	if len(added) == 0 {
		return refusal
	}
	return jobs.WithHint(refusal, "if %s may read them, %s", contents.Readers(), d.howToName(added))
}

// Warn gives the warnings about the result of Contents, and reports whether one of them is about private files.
func (d *Draft) Warn(contents sent.Job, notify func(notice.Notice)) (hasPrivate bool) {
	if d.line != nil {
		for _, warning := range []string{d.line.exclusionWarning(contents.Files), d.uncalledPythonWarning(contents.Files)} {
			if warning != "" {
				notify(notice.Warningf("%s", warning))
			}
		}
	}
	warning := contents.Warning()
	if warning == "" {
		return false
	}
	remedy := "give it an entry of its own in inputs"
	if d.line != nil {
		remedy = "name it with --input"
	}
	hint := "to keep such a file here, move it or narrow the folder or glob (to send it without this warning, " + remedy + ")"
	if added := privateAdded(contents); len(added) > 0 {
		hint = "gridctl sends a file that it has added only if you agree on a terminal, or " + d.howToName(added)
	}
	notify(notice.Warningf("%s", warning).WithHint(hint))
	return true
}

// privateAdded returns the files that need the user's consent.
func privateAdded(contents sent.Job) (files []sent.File) {
	for _, f := range contents.Files {
		if f.Added && f.IsDoubtful() {
			files = append(files, f)
		}
	}
	return files
}

// howToName returns the change with which the user names some files.
func (d *Draft) howToName(files []sent.File) string {
	var names []string
	for _, f := range files[:min(len(files), maxSuggested)] {
		if d.line != nil {
			names = append(names, "--input "+program.QuoteArgument(f.Path))
		} else {
			names = append(names, strconv.Quote(f.Path))
		}
	}
	change := "add " + strings.Join(names, ", ") + " to inputs"
	if d.line != nil {
		change = "pass " + strings.Join(names, " ")
	}
	if more := len(files) - len(names); more > 0 {
		change += fmt.Sprintf(", and likewise %d more, or the folder that has them", more)
	}
	return change
}
