package ctl

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"idlegrid/coordinator/internal/submitter/jobfile"
	"idlegrid/coordinator/internal/submitter/unsent"
)

// noteMissing prints one note about the files and variables that a job's units will lack, and how to send them.
func (a *app) noteMissing(missing []unsent.Missing) {
	if len(missing) == 0 {
		return
	}
	note, named := jobfile.DescribeMissing(missing)
	a.say("warning: %s", clean(note))
	var remedies []string
	if remedy := a.remedyFor(named); remedy != "" {
		remedies = append(remedies, "if they need them, "+remedy)
	}
	if slices.ContainsFunc(named, func(m unsent.Missing) bool { return m.Kind == unsent.Outside }) {
		remedies = append(remedies, "a file must be in the job's folder, and be opened by a relative path")
	}
	if len(named) < len(missing) && a.oneLine == nil {
		remedies = append(remedies, "gridctl validate lists all")
	} else if len(named) < len(missing) {
		remedies = append(remedies, "--dry-run lists all")
	}
	a.hint(strings.Join(remedies, "; "))
}

// remedyFor returns the change that sends some missing things, or "".
func (a *app) remedyFor(missing []unsent.Missing) string {
	var inputs, flags, changes []string
	for _, m := range missing {
		switch {
		case m.Kind == unsent.Outside:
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
