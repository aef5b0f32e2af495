// Package warnings describes the risks and notes in the messages of a job's units. gridctl, the Go client and the
// Python package all get their texts from here; only the remedies depend on the Caller. Package results finds the evidence in the
// units' standard error, and package unsent covers the files that units lacked.
package warnings

import (
	"fmt"
	"strings"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/rlibrary"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/tools"
)

// Caller is the way in which the user has written a job.
type Caller int

// The callers.
const (
	JobFile Caller = iota
	OneLine        // gridctl parallel
	Python         // The units run calls of the user's functions, so their numbers mean nothing to the user.
)

// Job describes the job that the warnings are about. The zero value is a job.yaml without reuse.
type Job struct {
	Caller Caller
	Reuses bool
	// Subject is optional. It names a single run, such as the combine step, in place of the units.
	Subject string
	// RemedyForR is optional. It returns the exact change that gives the job some R packages, or "".
	RemedyForR func(packages []string) string
}

// Warning is a risk, a note or the cause of a failure, with its remedy. Of several missing programs or packages, only the last has the remedy, which covers all.
type Warning struct {
	notice.Notice
	// Topic is equal for the warnings that only repeat each other, such as those of two units about one missing program.
	Topic string
}

// OfUnits returns the warnings about the units of a whole delivery.
func (j Job) OfUnits(n results.Notices, rows *results.Rows) []Warning {
	all := j.Of(n)
	if j.Caller == JobFile && n.Omissions.Units+len(n.MissingPrograms) == 0 && allSame(rows) {
		all = append(all, warningf(notice.SameResults, "same", "all units gave the same result").withHint("units differ only through placeholders such as ${unit} or ${file}"))
	}
	return all
}

// allSame reports whether several units all succeeded with the same result. Most users have then forgotten to tell them apart.
func allSame(rows *results.Rows) bool {
	return rows.Len() > 1 && !rows.Any(func(r results.Row) bool { return r.Status != ledger.Accepted || r.Digest != rows.At(0).Digest })
}

// Of returns the warnings about the messages of any number of units.
func (j Job) Of(n results.Notices) (all []Warning) {
	for _, restart := range n.RestartFiles {
		all = append(all, warningf(notice.Restarted, "restart_files", "restart_files: %s: %s", j.subject(restart), restart.Message))
	}
	all = append(all, j.missingPrograms(n.MissingPrograms)...)
	all = append(all, j.missingRPackages(n.MissingRPackages)...)
	if k := n.Killed; k.Units > 0 {
		all = append(all, warningf(notice.LostProcesses, "killed", "%s left background processes that were killed: %s", j.subject(k), k.Message).
			withHint("make your code wait for them, or stop them before it ends").of(k))
	}
	if r := n.Replaced; r.Units > 0 {
		all = append(all, warningf(notice.Restarted, "replaced", "%s: %s, so results that depend on random numbers may lack a long run", j.subject(r), r.Message).
			withHint("seed your generator with GRID_SEED, or state a timeout, which prevents most such copies"+j.reuseCaveat("with a timeout")))
	}
	if o := n.Omissions; o.Units > 0 {
		all = append(all, j.omission(o))
	}
	return all
}

// subject names the units that a notice covers.
func (j Job) subject(n results.Notice) string {
	switch {
	case j.Subject != "":
		return j.Subject
	case j.Caller == Python:
		return "calls"
	case n.Units > 1:
		return fmt.Sprintf("unit %d and %d more", n.FirstUnit, n.Units-1)
	}
	return fmt.Sprint("unit ", n.FirstUnit)
}

func (j Job) omission(n results.Notice) Warning {
	const topic, hint = "omitted", "write results as regular files by relative paths, within any outputs of the job; write other files to $TMPDIR"
	if j.Caller == Python {
		return warningf(notice.LostFiles, topic, "files of the calls are missing: %s", n.Message).withHint("write regular files below the current folder")
	} else if n.Units == 1 {
		return warningf(notice.LostFiles, topic, "files are missing from the result of %s: %s", j.subject(n), n.Message).withHint(hint)
	}
	return warningf(notice.LostFiles, topic, "files are missing from the results of %s, such as unit %d: %s", program.Count(n.Units, "unit"), n.FirstUnit, n.Message).withHint(hint)
}

func (j Job) missingPrograms(missing []results.Notice) (all []Warning) {
	var known string // a clause about the first program that is a known tool
	for _, n := range missing {
		all = append(all, warningf(notice.OtherProgram.About(n.Message), "program "+n.Message, `%s could not find the program "%s"`, j.subject(n), n.Message).of(n))
		if tool, isKnown := tools.Lookup(n.Message); isKnown && known == "" {
			known = fmt.Sprintf("%s is in the package %s: ", n.Message, tool.Package)
		}
	}
	if len(all) > 0 {
		all[len(all)-1].Hint = known + j.remedyForProgram()
	}
	return all
}

func (j Job) remedyForProgram() string {
	remedy := "add the program's conda package to packages in job.yaml, or add your own program to inputs"
	switch j.Caller {
	case OneLine:
		remedy = "supply the program with -p PACKAGE, or send your own with --input"
	case Python:
		remedy = "add the program's conda package to packages=, or add your own program to inputs="
	case JobFile:
	}
	return remedy + " and call it by its relative path" + j.reuseCaveat("if it gets installed on the PCs instead")
}

// reuseCaveat is for a remedy that does not change the keys of units, as a timeout and the programs of a PC do not.
func (j Job) reuseCaveat(condition string) string {
	if !j.Reuses {
		return ""
	}
	rerun := "pass --fresh once"
	if j.Caller == OneLine {
		rerun = "leave out --reuse from now on"
	}
	return " (" + condition + ", " + rerun + ", or these results are reused)"
}

func (j Job) missingRPackages(missing []results.Notice) (all []Warning) {
	if len(missing) == 0 {
		return nil
	}
	names, packages := []string{}, []string{"r-base"}
	for _, n := range missing {
		all = append(all, warningf(notice.OtherPackage.About(n.Message), "R package "+n.Message, "%s could not find the R package %s", j.subject(n), n.Message).of(n))
		names, packages = append(names, n.Message), append(packages, rlibrary.CondaName(n.Message))
	}
	last := &all[len(all)-1]
	if j.RemedyForR != nil {
		last.Hint = j.RemedyForR(names)
	}
	if last.Hint == "" {
		last.Hint = "the job needs the packages " + strings.Join(packages, ", ")
	}
	return all
}

// warningf replaces control characters, because the arguments come from a PC and callers print the text on a terminal.
func warningf(sorting notice.Topic, topic, format string, args ...any) Warning {
	return Warning{sorting.Newf("%s", program.Clean(fmt.Sprintf(format, args...))), topic}
}

// of makes a risk a plain warning if all its units have failed. It then only explains their failure.
func (w Warning) of(units results.Notice) Warning {
	if units.AllFailed {
		w.Kind, w.Name = notice.Warning, ""
	}
	return w
}

func (w Warning) withHint(hint string) Warning {
	w.Hint = hint
	return w
}
