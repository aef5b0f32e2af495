package manifest

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"idlegrid/jobs"
	"idlegrid/jobs/yamlfile"
)

// fault reports what the folder said about a field's path.
func (l *loader) fault(f yamlfile.Field, path string, err error) {
	l.Wrong(f, fmt.Sprintf("%q %v", yamlfile.Clip(path), err), jobs.HintOf(err))
}

// path returns a field's text as a clean path.
func (l *loader) path(f yamlfile.Field) (string, bool) {
	text, ok := l.Text(f)
	if !ok {
		return "", false
	}
	clean, err := cleanPath(text)
	if err != nil {
		l.fault(f, text, err)
		return "", false
	}
	return clean, true
}

func (l *loader) program(f yamlfile.Field) string {
	if !f.Present() {
		l.missing("program", "write command: python my-script.py, or program: my-job.wasm")
		return ""
	}
	name, ok := l.path(f)
	if !ok {
		return ""
	}
	wasm, err := l.dir.read(name, MaxProgram)
	if err != nil {
		l.fault(f, name, err)
		return ""
	}
	l.spec.sizes[name] = int64(len(wasm))
	digest := jobs.DigestOf(wasm)
	if l.spec.checked[name] == digest {
		return name
	}
	if l.options.Check != nil {
		if err := l.options.Check(name, wasm); err != nil {
			l.Wrong(f, yamlfile.OneLine(err.Error()), jobs.HintOf(err))
			return ""
		}
	}
	l.spec.checked[name] = digest
	return name
}

// checkFile verifies that a file can be sent, and records its size and mode.
func (l *loader) checkFile(name string) error {
	if l.spec.split.has(name) {
		if l.shared[name] != "" {
			return fault("is the name of both an input and a block", "rename the input")
		}
		return nil
	}
	info, err := l.dir.stat(name)
	if err != nil {
		return err
	}
	if !IsValidPath(name) {
		return fault("has a name that does not work everywhere", "rename the file")
	}
	l.spec.sizes[name] = info.Size()
	if info.Mode()&0o100 != 0 {
		l.spec.executable[name] = true
	}
	return nil
}

func (l *loader) stdin(f yamlfile.Field) string {
	if !f.Present() {
		return ""
	}
	name, ok := l.path(f)
	if !ok {
		return ""
	}
	if l.isPathTemplate(name) {
		l.table.Stdin = name
		l.template(f, name)
		l.paths = append(l.paths, pathTemplate{template: template{f, name}, oneFile: true})
		return ""
	}
	if err := l.checkFile(name); err != nil {
		l.fault(f, name, err)
	} else if err := CheckFile(l.spec.sizes[name]); err != nil {
		l.fault(f, name, jobs.WithHint(err, "list it in inputs, and let the command read it"))
	}
	return name
}

// isPathTemplate reports whether a path has placeholders. A file that is really named like that is taken literally.
func (l *loader) isPathTemplate(name string) bool {
	return strings.Contains(name, "${") && l.dir.check(name) != nil
}

// inputs collects the shared inputs, and the templates of the units' own.
func (l *loader) inputs(f yamlfile.Field) {
	for _, item := range l.oneOrMany(f) {
		pattern, ok := l.path(item)
		if !ok {
			continue
		}
		if l.isPathTemplate(pattern) {
			l.unitInput(pathTemplate{template: template{item, pattern}})
			continue
		}
		for _, name := range l.matchShared(item, pattern) {
			// Naming a file of a folder or glob once more confirms that it is meant to be sent.
			if first, seen := l.shared[name]; seen && l.spec.entries[name] != name {
				l.Wrong(item, fmt.Sprintf("gives %q, which %s gives already", yamlfile.Clip(name), first), "name each file once")
				break
			}
			l.shared[name] = item.Name
		}
		if !l.withinFileLimit(item) {
			break
		}
	}
}

func (l *loader) withinFileLimit(f yamlfile.Field) bool {
	switch {
	case len(l.shared) > MaxSharedFiles:
		l.Wrong(f, fmt.Sprintf("gives every unit more than %d files, which is the limit", MaxSharedFiles),
			"give each unit only its own files, with units: {files: …} or {folders: …}")
	case len(l.shared)+len(l.perUnit) > MaxFiles:
		l.Wrong(f, fmt.Sprintf("makes more than %d files, which is the limit", MaxFiles), "split the job, or put them into fewer files")
	default:
		return true
	}
	return false
}

// oneOrMany returns the items of an optional list. A single text is a list of one.
func (l *loader) oneOrMany(f yamlfile.Field) []yamlfile.Field {
	if !f.Present() {
		return nil
	}
	if _, single := f.Node.(*ast.StringNode); single {
		return []yamlfile.Field{f}
	}
	items, _ := l.List(f)
	return items
}

// listFiles moves the collected files and the unit table into the Spec.
func (l *loader) listFiles(units yamlfile.Field) {
	s := l.spec
	maps.DeleteFunc(l.perUnit, func(name string, _ bool) bool { return l.shared[name] != "" })
	s.Inputs, s.UnitInputs = slices.Sorted(maps.Keys(l.shared)), slices.Sorted(maps.Keys(l.perUnit))
	if !l.runsNative() {
		clear(s.executable) // File modes must not change the identity of a WebAssembly job.
	}
	if len(l.Problems) > 0 {
		return
	}
	if len(l.table.Columns) > 0 || len(l.paths) > 0 {
		s.Table = l.table
		if _, err := s.Table.encode(tableLimit(len(s.UnitInputs))); err != nil {
			l.Wrong(units, err.Error(), "move large values into input files, or split the job")
		}
	}
	l.reportSkipped()
	l.noteForeignPlaceholders()
}
