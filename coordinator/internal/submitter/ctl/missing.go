package ctl

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"idlegrid/coordinator/internal/submitter/jobfile"
	"idlegrid/coordinator/internal/submitter/unsent"
)

// unsendable has the advice for the kinds of missing things that no flag or key sends.
var unsendable = map[unsent.Kind]string{
	unsent.Outside:   "a file must be in the job's folder, and be opened by a relative path",
	unsent.Attribute: "files keep only their contents and executable bit on the way to the PCs and back, so run that step here",
	unsent.Locale:    "a PC without that locale silently uses C; set LC_ALL=C.UTF-8 to get one result everywhere",
}

// noteMissing prints one note about the files and variables that a job's units will lack, how to send them, and which
// readers would then get them.
func (a *app) noteMissing(missing []unsent.Missing, readers string) {
	if len(missing) == 0 {
		return
	}
	note, named := jobfile.DescribeMissing(missing)
	a.say("warning: %s", clean(note))
	var remedies []string
	if remedy := a.remedyFor(named); remedy != "" {
		remedies = append(remedies, "if they need them, "+remedy, readers+" can then read them")
	}
	for _, m := range named {
		if limit := unsendable[m.Kind]; limit != "" && !slices.Contains(remedies, limit) {
			remedies = append(remedies, limit)
		}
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
		case unsendable[m.Kind] != "":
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
