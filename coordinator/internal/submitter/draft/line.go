package draft

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/jobs/manifest"
)

// lineFile is the file name in the problems of a Line.
const lineFile = "the command"

// Line is a one-line job in the current folder.
type Line struct {
	// Definition is the job as it was typed. Prepare adds the functions and packages that it finds.
	Definition jobfile.Definition
	// Causes has the files and folders that the line sends, by path.
	Causes map[string]jobfile.Cause
	// Arguments has those of them that the command or its values name, without those of --input.
	Arguments map[string]bool
	// Excluded has the patterns of options such as --exclude.
	Excluded []string
	// LabelFolders has the folders that values name, but do not send, because the value Label names nothing.
	LabelFolders []string
	Label        string
	// NamedVariables has the variables and functions of --env.
	NamedVariables []string
	// ValueFiles has the sizes of the files whose lines are the values, by path.
	ValueFiles map[string]int64
	// PipedFile holds the standard input of --pipe. It is optional.
	PipedFile string
	// Functions is that of jobfile.Options.
	Functions map[string]string
	// SuggestsPython is set if a word of the command may run Python without a call that shows it, as pytest does.
	SuggestsPython bool

	// PackagesDir is a name in the current folder, for the copies of the user's packages. It may exist only with ReplacePackages.
	PackagesDir     string
	ReplacePackages bool
	Backups         *undo.Backups // optional; saves the files that ReplacePackages overwrites

	start string // see moveTo
}

// complete copies into the definition the functions that its scripts call.
func (l *Line) complete(spec *jobfile.Spec) {
	d := &l.Definition
	for _, v := range spec.Job.Env {
		if strings.HasPrefix(v.Name, calls.FunctionPrefix) {
			d.Env = manifest.SetVariable(d.Env, v)
		}
	}
}

// functionsWithPasswords returns the exported functions that look private, except those that --env names.
func (l *Line) functionsWithPasswords() (secrets []sent.Secret) {
	for _, v := range l.Definition.Env {
		name, isFunction := strings.CutPrefix(v.Name, calls.FunctionPrefix)
		if isFunction && !slices.Contains(l.NamedVariables, v.Name) && sent.MayHoldCredentials(os.Getenv(v.Name)) {
			secrets = append(secrets, sent.Secret{Name: strings.TrimRight(name, "%"), Reason: "a function of your shell, which seems to have a password"})
		}
	}
	return secrets
}

// Listed describes the files and functions that the definition lists one by one, for a line whose draft could not be prepared.
func (l *Line) Listed() sent.Job {
	j := sent.Job{Group: l.Definition.Group, Secrets: l.functionsWithPasswords(), Open: func(f sent.File) (fs.File, error) { return os.Open(f.Path) }}
	for _, name := range l.Definition.Inputs {
		info, err := os.Stat(name)
		if cause, isKnown := l.Causes[path.Join(l.start, name)]; isKnown && err == nil && !info.IsDir() {
			j.Files = append(j.Files, sent.File{Path: name, Reason: cause.Reason, Named: cause.Origin == jobfile.Named})
		}
	}
	return j
}

// explain replaces the reason of a listed file by that from the command line. entry is the one in inputs that sends the file.
func (l *Line) explain(f *sent.File, entry string) {
	if cause, isKnown := l.Causes[f.Path]; isKnown && (cause.Origin != jobfile.Added || entry == f.Path) {
		f.Reason, f.Named = cause.Reason, cause.Origin == jobfile.Named
	} else if l.PipedFile != "" && f.Path == path.Join(l.start, l.PipedFile) {
		f.Path = "standard input"
	}
}

// unlistedValueFiles returns the files of values that are not among some files. Several do not count as named, because the user's shell
// may have expanded a glob.
func (l *Line) unlistedValueFiles(files []sent.File) (others []sent.File) {
	for name, size := range l.ValueFiles {
		if !slices.ContainsFunc(files, func(f sent.File) bool { return f.Path == name }) {
			others = append(others, sent.File{Path: name, Bytes: size, Reason: "its lines are the units' values", Named: len(l.ValueFiles) == 1})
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

// labelWarning returns a warning if some of LabelFolders have none of the files, or "".
func (l *Line) labelWarning(files []sent.File) string {
	lacking := withoutFiles(slices.Compact(slices.Sorted(slices.Values(l.LabelFolders))), files)
	if len(lacking) == 0 {
		return ""
	}
	return fmt.Sprintf("the value %.40q names no file or folder, so the values count as labels, and their folders (%s) are not sent: "+
		"if the program reads them, write ./{} in the command, or pass --input", l.Label, sent.List(lacking))
}
