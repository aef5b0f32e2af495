package ctl

import (
	"fmt"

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
