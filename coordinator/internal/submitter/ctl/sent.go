package ctl

import (
	"fmt"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/sent"
)

// listedFiles is the number of files that validate lists without -o wide.
const listedFiles = 20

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

// listFiles prints, as messages, all files that a job's units would get or lack.
func listFiles(con *Console, loaded *loadedJob) {
	contents := loaded.Contents(nil)
	loaded.Warn(contents, con.notify)
	con.say("would send %s", sent.Describe(contents).Phrase)
	rows := sentRows(contents, len(contents.Files))
	if missing := loaded.notSent(); len(missing) > draft.MaxNoted {
		rows = append(rows, missingRows(missing)...)
	}
	for _, row := range rows {
		con.say("%s", strings.Join(row, ": "))
	}
}
