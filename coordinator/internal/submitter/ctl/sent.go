package ctl

import (
	"context"
	"errors"
	"fmt"

	"idlegrid/coordinator/internal/submitter/sent"
	"idlegrid/jobs/notice"
)

// listedFiles is the number of files that validate lists without -o wide.
const listedFiles = 20

// reviewSent prints the warnings about a job's files, and returns the job's description. For a one-line job it updates the files' reasons.
func (a *app) reviewSent(j *sent.Job) sent.Description {
	remedy := "give it an entry of its own in inputs"
	if a.oneLine != nil {
		j.Files = a.oneLine.Explain(j.Files)
		a.warn(a.oneLine.CheckExclusions(j.Files))
		a.warn(a.oneLine.CheckUncalledPython(j.Files))
		remedy = "name it with --input"
		if a.oneLine.HasCopiedPackages() {
			remedy += " or, if it is in a package, submit the job that --save writes"
		}
	}
	d := sent.Describe(*j)
	if d.Warning != "" {
		a.notify(notice.Warningf("%s", d.Warning).
			WithHint("to keep such a file here, move it or narrow the folder or glob (to send it without this warning, " + remedy + ")"))
	}
	d.Summary = clean(d.Summary)
	return d
}

// confirmUpload describes a job before its upload. On a terminal, the user must first agree to send files that look private.
func (a *app) confirmUpload(ctx context.Context, j sent.Job) error {
	d := a.reviewSent(&j)
	if d.Warning != "" {
		if yes, err := a.askDespitePipe(ctx, "send the job with these files?", true); err != nil {
			return err
		} else if !yes {
			return errors.New("nothing was sent, because the job includes files that may be private")
		}
	}
	a.say("sending %s", d.Phrase)
	return nil
}

// sentRows lists the first files of a job with their reasons, and the folders that are sent without files.
func sentRows(j sent.Job, limit int) (rows [][]string) {
	for _, f := range j.Files[:min(len(j.Files), limit)] {
		rows = append(rows, []string{"sent", fmt.Sprintf("%s (%s, %s)", f.Path, bytesText(f.Bytes), f.Reason)})
	}
	if more := len(j.Files) - limit; more > 0 {
		rows = append(rows, []string{"sent", fmt.Sprintf("and %d more, which -o wide lists", more)})
	}
	for _, folder := range j.Folders {
		rows = append(rows, []string{"sent", folder + "/ (only its name)"})
	}
	return rows
}
