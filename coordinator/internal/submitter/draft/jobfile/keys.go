package jobfile

import (
	"cmp"
	"fmt"
	"path"
	"path/filepath"

	"github.com/goccy/go-yaml/ast"

	"idlegrid/jobs"
	"idlegrid/jobs/jobdir"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/yamlfile"
)

// keyReader reads the values of keys, and collects the problems and notes. All parts of a Loader share one.
type keyReader struct {
	*yamlfile.Reader
	top   yamlfile.Field // the whole document, where a missing key is reported
	dir   *jobdir.Dir
	spec  *Spec
	table *manifest.Table // becomes spec.Table, unless it stays empty
}

// note notifies the submitter of something that is allowed, but may not be intended.
func (l *keyReader) note(format string, args ...any) {
	l.spec.Notes = append(l.spec.Notes, fmt.Sprintf(format, args...))
}

// noteAbout adds notes about a file or key.
func (l *keyReader) noteAbout(source string, notes []string) {
	for _, note := range notes {
		l.note("%s: %s", source, note)
	}
}

func (l *keyReader) optionalNumber(f yamlfile.Field, otherwise, lo, hi uint64) uint64 {
	if !f.Present() {
		return otherwise
	}
	return l.Number(f, lo, hi)
}

// fault reports the folder's error about a field's path.
func (l *keyReader) fault(f yamlfile.Field, path string, err error) {
	l.Wrong(f, fmt.Sprintf("%q %v", yamlfile.Clip(path), err), jobs.HintOf(err))
}

// path returns a field's text as a clean path.
func (l *keyReader) path(f yamlfile.Field) (string, bool) {
	text, ok := l.Text(f)
	if !ok {
		return "", false
	}
	clean, err := l.cleanPath(text)
	if err != nil {
		l.fault(f, text, err)
		return "", false
	}
	return clean, true
}

// cleanPath checks a path that starts where the units do, and makes it relative to the job's folder.
func (l *keyReader) cleanPath(text string) (string, error) {
	if start := l.spec.Job.StartFolder; start != "" && text != "" && !path.IsAbs(text) {
		text = start + "/" + text
	}
	return jobdir.CleanPath(text)
}

// inJobFolder is cleanPath without the check.
func (l *keyReader) inJobFolder(name string) string { return path.Join(l.spec.Job.StartFolder, name) }

// oneOrMany returns the items of an optional list. A single text is a list of one.
func (l *keyReader) oneOrMany(f yamlfile.Field) []yamlfile.Field {
	if !f.Present() {
		return nil
	}
	if _, single := f.Node.(*ast.StringNode); single {
		return []yamlfile.Field{f}
	}
	items, _ := l.List(f)
	return items
}

func (l *keyReader) runsNative() bool {
	j := &l.spec.Job
	return j.IsNative() || j.Combine != nil && j.Combine.Native
}

// texts returns the texts of an optional list.
func (l *keyReader) texts(f yamlfile.Field) (texts []string) {
	for _, item := range l.oneOrMany(f) {
		text, _ := l.Text(item)
		texts = append(texts, text)
	}
	return texts
}

func (l *keyReader) placeOf(f yamlfile.Field) yamlfile.Problem {
	p := yamlfile.At(f.Node, "")
	p.File, p.Field = l.File, f.Name
	return *p
}

func (l *keyReader) requireNative(f yamlfile.Field) bool {
	if !l.runsNative() {
		l.Wrong(f, "applies only to native commands", "use command: instead of program:, or remove this key")
	}
	return l.runsNative()
}

// readFile reads the file that a field names.
func (l *keyReader) readFile(f yamlfile.Field, limit int64) (name string, data []byte, ok bool) {
	if name, ok = l.path(f); !ok {
		return "", nil, false
	}
	data, err := l.dir.Read(name, limit)
	if err != nil {
		l.fault(f, name, err)
	}
	l.spec.Described = append(l.spec.Described, name)
	return name, data, err == nil
}

// problemIn reports a problem in another file of the job's folder.
func (l *keyReader) problemIn(name string, p *yamlfile.Problem) {
	p.File = l.localPath(name)
	l.Problems = append(l.Problems, *p)
}

func (l *keyReader) localPath(name string) string {
	return filepath.Join(l.dir.Path, filepath.FromSlash(name))
}

// missing reports a required field that is not there.
func (l *keyReader) missing(name, hint string) {
	p := yamlfile.At(l.top.Node, "missing")
	p.Field, p.Hint = name, hint
	l.Add(p)
}

// optional reads a key with one value. An error of parse starts with "expected", and its hint overrules the given one.
func (l *keyReader) optional[T any](f yamlfile.Field, otherwise T, parse func(string) (T, error), hint string) T {
	if !f.Present() {
		return otherwise
	}
	text, ok := l.Text(f)
	value, err := parse(text)
	if ok && err != nil {
		l.Wrong(f, "is "+yamlfile.Describe(f.Node)+", "+err.Error(), cmp.Or(jobs.HintOf(err), hint))
	}
	return value
}
