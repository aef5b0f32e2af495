package draft

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/coordinator/internal/submitter/draft/unsent"
	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/coordinator/internal/submitter/warnings"
	"idlegrid/coordinator/internal/wording"
	"idlegrid/jobs/notice"
)

// Form is the way in which the user has written a job. It has the remedies that differ between a job.yaml, a Line and Python calls.
type Form struct {
	// Caller selects the remedies of package warnings.
	Caller warnings.Caller
	// AcceptExitCode1 is the change that makes exit code 1 a success.
	AcceptExitCode1 string
	// SupplyCommand is the remedy for a command that no PC has.
	SupplyCommand string
	// KeyNote follows a hint that names a key of job.yaml.
	KeyNote string

	sendInput, createFolder string
	inputFlag               string // "" if the keys inputs and folders can be used
	// lists has the formats of the changes that send things of one kind by their quoted names. Other things are sent by flags.
	lists map[unsent.Kind]string
	// unsendable has the advice for the kinds of things that no flag or key sends.
	unsendable map[unsent.Kind]string
	// nameEachFile replaces an input that is too broad.
	nameEachFile string
}

// The forms.
var (
	FileForm = &Form{
		Caller: warnings.JobFile, AcceptExitCode1: "add success_codes: [0, 1] to job.yaml",
		sendInput: "add it to inputs", createFolder: "add it to folders",
		lists: map[unsent.Kind]string{unsent.File: "add %s to inputs"}, unsendable: unsendable, nameEachFile: nameEachFile,
		SupplyCommand: "check its spelling, or add its conda package to packages in job.yaml, or put the program into the job's " +
			"folder, and submit the job again",
	}
	LineForm = &Form{
		Caller: warnings.OneLine, AcceptExitCode1: "pass --success-codes 0,1", KeyNote: " (--save writes a job.yaml)",
		sendInput: "send it with --input", createFolder: "make your program create it", inputFlag: "--input",
		unsendable: unsendable, nameEachFile: nameEachFile,
		SupplyCommand: "check its spelling, or supply it with -p PACKAGE, or put the program into the current folder",
	}
)

var unsendable = map[unsent.Kind]string{
	unsent.Outside:   "the units see only the job's folder, so move such a file into it; for a path with ../, pass --root with the folder above",
	unsent.Spelling:  "Linux PCs need / between folders, and the exact letter case, which also works on Windows",
	unsent.Attribute: "files keep only their contents and executable bit on the way to the PCs and back, so run that step here (make can use -B instead)",
	unsent.Folder:    "create the folder in your script (mkdir -p), list it under folders in a job.yaml, or use --send-folder",
}

const (
	// maxRemedies bounds the names in a hint. A list of commands may mention thousands.
	maxRemedies  = 100
	nameEachFile = "name each file that they read as an input"
)

// Adviser describes the files and variables that a job's units lack, and how to send them. It gives each remedy once.
type Adviser struct {
	*Form
	// Group is that of a confidential job, File the path of its job.yaml, and Offered that of unsent.Review. All are optional.
	Group, File string
	Offered     []string
	// Start is the job's Manifest.StartFolder, at which the paths in a remedy start.
	Start string

	advised  []unsent.Missing // the missing things whose remedy has been printed
	untested []unsent.Missing // see Consider
}

// FileName returns the name of the job's file for a hint.
func (a *Adviser) FileName() string { return cmp.Or(a.File, "job.yaml") }

// WithFileName puts that name into a hint about a change of job.yaml.
func (a *Adviser) WithFileName(hint string) string {
	return strings.NewReplacer(" to job.yaml", " to "+a.FileName(), " in job.yaml", " in "+a.FileName()).Replace(hint)
}

// RisksOf returns a risk for each missing thing that is not accepted, with one hint for all. phrase starts their texts.
func (a *Adviser) RisksOf(phrase string, missing []unsent.Missing, accepted risk.Accepted) (risks []notice.Notice) {
	a.advised = append(a.advised, missing...)
	missing = unaccepted(missing, accepted)
	hint := a.remedies(missing)
	for _, m := range missing {
		risks = append(risks, m.Risk().Newf("%s %s (%s)", phrase, m, m.Reason).WithHint(hint))
	}
	return risks
}

// unaccepted returns the first of the missing things with each name, unless its risk is accepted.
func unaccepted(missing []unsent.Missing, accepted risk.Accepted) (open []unsent.Missing) {
	isListed := map[string]bool{}
	for _, m := range missing {
		if name := m.Risk().Name; !isListed[name] && !accepted.Covers(name) {
			open, isListed[name] = append(open, m), true
		}
	}
	return open
}

// Consider takes what FailureHint needs from a job's review. If no unit has succeeded, the hint also names the files that the scripts
// mention, because the units may need them once they get further.
func (a *Adviser) Consider(review *unsent.Review, hasSucceeded bool) {
	a.Offered = review.Offered
	if !hasSucceeded {
		a.untested = review.Mentioned
	}
}

// remedies returns the ways to send some missing things, one on each line.
func (a *Adviser) remedies(missing []unsent.Missing) string {
	var remedies []string
	if remedy := a.RemedyFor(missing); remedy != "" {
		remedy = fmt.Sprintf("if they need them, %s (%s can then read them)", remedy, sent.Job{Group: a.Group}.Readers())
		remedies = append(remedies, remedy+a.folderRemedy(missing))
	}
	for _, m := range missing {
		if limit := a.unsendable[m.Kind]; limit != "" && !slices.Contains(remedies, limit) {
			remedies = append(remedies, limit)
		}
	}
	return strings.Join(remedies, "\n")
}

func (a *Adviser) isAdvised(m unsent.Missing) bool {
	return slices.ContainsFunc(a.advised, func(earlier unsent.Missing) bool {
		return earlier.Name == m.Name && a.unsendable[earlier.Kind] == a.unsendable[m.Kind]
	})
}

// FailureHint returns the hint for a failure. It is empty if the cause is unknown, or if its remedy has been printed.
func (a *Adviser) FailureHint(advice Advice) string {
	switch {
	case advice.Input == "" && advice.Folder == "":
		return advice.Cause
	case advice.Input == "":
		return advice.Cause + ": " + a.createFolder
	case a.isAdvised(unsent.Missing{Name: advice.Input}):
		return ""
	}
	text := advice.Cause + ": " + a.sendInput
	if advice.Folder != "" && a.inputFlag == "" {
		text += fmt.Sprintf(", or add %q to folders if units only write there", advice.Folder)
	}
	others := slices.DeleteFunc(slices.Clone(a.untested), func(m unsent.Missing) bool { return m.Name == advice.Input || a.isAdvised(m) })
	if remedy := a.RemedyFor(others); remedy != "" {
		text += "; for the other files that the job mentions, " + remedy
	}
	return text + a.folderRemedy(append(others, unsent.Missing{Kind: unsent.File, Name: advice.Input}))
}

// folderRemedy returns the end of a hint if --send-folder would send any of some missing things, or "".
func (a *Adviser) folderRemedy(missing []unsent.Missing) string {
	switch {
	case !slices.ContainsFunc(missing, func(m unsent.Missing) bool { return m.IsAmong(a.Offered) }):
		return ""
	case slices.ContainsFunc(missing, func(m unsent.Missing) bool { return m.Kind == unsent.Variable }):
		return ", or use --send-folder for the files"
	}
	return ", or use --send-folder"
}

// RemedyFor returns the change that sends some missing things, or "". They may be of only one of the kinds that the form lists.
func (a *Adviser) RemedyFor(missing []unsent.Missing) string {
	var listed, flags, changes []string
	list, more := "", 0
	for _, m := range missing {
		switch {
		case len(listed)+len(flags) == maxRemedies:
			more++
		case a.unsendable[m.Kind] != "", slices.ContainsFunc(missing, func(other unsent.Missing) bool { return other.Covers(m) }):
		case m.IsTooBroad(): // Such an input would include private files.
			changes = []string{a.nameEachFile}
		case a.lists[m.Kind] != "":
			list, listed = a.lists[m.Kind], append(listed, strconv.Quote(a.typed(m)))
		case m.Kind == unsent.Variable:
			flags = append(flags, "--env "+m.Name)
		default:
			flags = append(flags, a.inputFlag+" "+wording.QuotePath(a.typed(m)))
		}
	}
	if len(listed) > 0 {
		changes = append(changes, fmt.Sprintf(list, strings.Join(listed, ", ")))
	}
	if len(flags) > 0 {
		changes = append(changes, "pass "+strings.Join(flags, " "))
	}
	if more > 0 {
		changes = append(changes, fmt.Sprintf("likewise up to %d more", more))
	}
	return strings.Join(changes, ", and ")
}

// typed returns a thing's name as the user writes it.
func (a *Adviser) typed(m unsent.Missing) string {
	if a.Start == "" || m.Kind == unsent.Variable {
		return m.Name
	}
	return folders.Relative(a.Start, m.Name)
}
