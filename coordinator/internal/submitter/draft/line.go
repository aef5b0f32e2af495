package draft

import (
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"idlegrid/coordinator/internal/submitter/sent"
	"idlegrid/coordinator/internal/submitter/unsent"
	"idlegrid/jobs"
	"idlegrid/jobs/calls"
	"idlegrid/jobs/manifest"
)

const (
	// DefaultLineName is the name of every one-line job whose user has not chosen one.
	DefaultLineName = "parallel"
	// lineFile is the file name in the problems of a Line.
	lineFile = "the command"
)

// Line is a one-line job in the current folder.
type Line struct {
	// Definition is the job as it was typed. Prepare adds the functions, folders and packages that it finds.
	Definition manifest.Definition
	// Causes has the files and folders that the line sends, by path.
	Causes map[string]Cause
	// Arguments has those of them that the command or its values name, without those of --input.
	Arguments map[string]bool
	// Excluded has the patterns of options such as --exclude.
	Excluded []string
	// ValueFiles has the sizes of the files whose lines are the values, by path.
	ValueFiles map[string]int64
	// PipedFile holds the standard input of --pipe. It is optional.
	PipedFile string
	// PackageInputs has the values of --input that name a copied package, or a file or folder in one; see IsInPackage.
	PackageInputs []string
	// Functions is that of manifest.Options.
	Functions map[string]string
	// SuggestsPython is set if a word of the command may run Python without a call that shows it, as pytest does.
	SuggestsPython bool

	// PackagesDir is a name in the current folder, for the copies of the user's packages. It may exist only with ReplacePackages.
	PackagesDir     string
	ReplacePackages bool
}

// Cause is the part of a line that sends a file or folder.
type Cause struct {
	Reason string
	Origin Origin
}

// IsInPackage reports whether a path is spelled as the entries of a copied package are, which start with the name of its wheel, and
// names no file of the current folder.
func IsInPackage(name string) bool {
	wheel, _, _ := strings.Cut(name, "/")
	_, err := os.Lstat(wheel)
	return path.Ext(wheel) == ".whl" && !strings.ContainsAny(wheel, "*?[") && err != nil
}

// originInPackage returns the origin of a file in a copied package.
func (l *Line) originInPackage(name string) Origin {
	if slices.Contains(l.PackageInputs, name) {
		return Named
	} else if slices.ContainsFunc(l.PackageInputs, func(input string) bool { return strings.HasPrefix(name, input+"/") }) {
		return Matched
	}
	return Added
}

// checkPackageInputs refuses a value of --input that names none of some entries.
func (l *Line) checkPackageInputs(entries []Entry) error {
	for _, input := range l.PackageInputs {
		if !slices.ContainsFunc(entries, func(e Entry) bool { return strings.HasPrefix(e.Path+"/", input+"/") }) {
			return jobs.WithHint(jobs.Errorf(jobs.Invalid, "--input %s: neither the current folder nor the job's packages have it", input),
				"run the command without it, and with --dry-run, to see the files of the packages")
		}
	}
	return nil
}

// complete copies into the definition the additions that only a line gets: the functions that its scripts call, and the top-level folders.
func (l *Line) complete(spec *manifest.Spec) {
	d := &l.Definition
	for _, v := range spec.Job.Env {
		if strings.HasPrefix(v.Name, calls.FunctionPrefix) {
			d.Env = SetVariable(d.Env, v)
		}
	}
	for _, name := range spec.Job.Folders {
		if !strings.Contains(name, "/") && !slices.Contains(d.Folders, name) {
			d.Folders = append(d.Folders, name)
		}
	}
}

// unnameAdded removes from the definition's inputs those of some private scripts that only a function names. A saved job would count
// them as named. The job must run them, so that it still finds them.
func (l *Line) unnameAdded(private []string) {
	l.Definition.Inputs = slices.DeleteFunc(l.Definition.Inputs, func(name string) bool {
		cause, isKnown := l.Causes[name]
		return isKnown && cause.Origin == Added && slices.Contains(private, name)
	})
}

// explain replaces the reason of a listed file by that from the command line. entry is the one in inputs that sends the file.
func (l *Line) explain(e *Entry, entry string) {
	if cause, isKnown := l.Causes[e.Path]; isKnown && (cause.Origin != Added || entry == e.Path) {
		e.Reason, e.Origin = cause.Reason, cause.Origin
	} else if e.Path == l.PipedFile {
		e.Path = "standard input"
	}
}

// valueFileEntries returns the files of values that are not among some entries.
func (l *Line) valueFileEntries(files []Entry) (others []Entry) {
	for name, size := range l.ValueFiles {
		if !slices.ContainsFunc(files, func(e Entry) bool { return e.Path == name }) {
			others = append(others, Entry{Path: name, Kind: unsent.File, Reason: "its lines are the units' values", Sent: true, Origin: Named, Bytes: size})
		}
	}
	return others
}

// excludes reports whether an option such as --exclude may mean a file.
func (l *Line) excludes(name string) bool {
	return slices.ContainsFunc(l.Excluded, func(pattern string) bool { return doublestar.MatchUnvalidated(path.Join("**", pattern, "**"), name) })
}

// exclusionWarning returns a warning if the command excludes files that are sent all the same, or "". A folder is always sent whole,
// because each program has its own rules for patterns, and a file that is wrongly left out would change the result.
func (l *Line) exclusionWarning(files []sent.File) string {
	var found []string
	for _, f := range files {
		if !f.Named && l.excludes(f.Path) {
			found = append(found, f.Path)
		}
	}
	if len(found) == 0 {
		return ""
	}
	return fmt.Sprintf("the job includes %s, which the command excludes: folders and globs are sent whole, so name only the files that it needs", sent.List(found))
}
