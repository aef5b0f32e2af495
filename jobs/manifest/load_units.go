package manifest

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"idlegrid/jobs/internal/sheet"
	"idlegrid/jobs/yamlfile"
)

// unitCount accepts any count that a manifest can hold, but its problems name the lower limit of a results folder.
func (l *loader) unitCount(f yamlfile.Field) uint64 {
	if n := new(yamlfile.Reader).Number(f, 1, MaxUnits); n > 0 {
		return n
	}
	return l.Number(f, 1, maxTableUnits)
}

// units reads the key units into the table and returns the number of units, or 0 after a problem.
func (l *loader) units(f yamlfile.Field) uint64 {
	const hint = "write units: 100, or units: {files: data/*.csv}"
	if !f.Present() {
		l.missing("units", hint)
		return 0
	}
	if _, isScalar := f.Node.(ast.ScalarNode); isScalar {
		return l.unitCount(f)
	}
	kinds := []string{"count", "files", "parameters", "table", "lines"}
	values, ok := l.Fields(f, append(kinds, "first"))
	if !ok {
		return 0
	}
	l.spec.Job.First = l.optionalNumber(values["first"], 0, 0, MaxFirst)
	given := slices.DeleteFunc(slices.Clone(kinds), func(kind string) bool { return !values[kind].Present() })
	if slices.Equal(given, []string{"count"}) {
		return l.unitCount(values["count"])
	}
	l.hasValues = true
	if len(given) != 1 {
		l.Wrong(f, "needs exactly one of "+strings.Join(kinds, ", "), hint)
		return 0
	}
	read := map[string]func(yamlfile.Field){"files": l.unitFiles, "parameters": l.unitParameters, "table": l.unitTable, "lines": l.unitLines}
	source, problems := values[given[0]], len(l.Problems)
	if read[given[0]](source); len(l.Problems) == problems {
		l.checkColumns(source)
	}
	if len(l.Problems) > problems {
		return 0
	}
	return l.table.Units()
}

func (l *loader) checkColumns(f yamlfile.Field) {
	switch n := l.table.Units(); {
	case n == 0 || len(l.table.Columns) == 0:
		l.Wrong(f, "gives no units", "")
	case n > maxTableUnits:
		l.Wrong(f, fmt.Sprintf("gives more than %d units, which is the limit", maxTableUnits), "let each unit do more of the work")
	}
	variables := map[string]string{}
	for _, c := range l.table.Columns {
		if other, taken := variables[c.Variable()]; taken {
			l.Wrong(f, fmt.Sprintf("has %q and %q, which would both be the variable %s", yamlfile.Clip(other), yamlfile.Clip(c.Name), yamlfile.Clip(c.Variable())),
				"rename one of them")
		}
		variables[c.Variable()] = c.Name
	}
}

func (l *loader) unitFiles(f yamlfile.Field) {
	var files []string
	for _, item := range l.oneOrMany(f) {
		if pattern, ok := l.path(item); ok {
			files = append(files, l.match(item, pattern)...)
		}
	}
	slices.Sort(files)
	files = slices.Compact(files)
	for i, name := range files {
		if strings.HasPrefix(name, "-") {
			files[i] = "./" + name // Programs would take it for an option.
		}
	}
	l.table.Columns = []Column{{Name: "file", Values: files}}
	l.unitInput(pathTemplate{template: template{f, "${file}"}, oneFile: true})
}

func (l *loader) unitParameters(f yamlfile.Field) {
	l.table.Product = true
	entries, _ := l.Entries(f)
	for _, e := range entries {
		c := Column{Name: e.Key}
		switch e.Node.(type) {
		case *ast.MappingNode, *ast.MappingValueNode:
			c.Values = l.numberRange(e.Field)
		case *ast.SequenceNode:
			if c.Values = l.texts(e.Field); len(c.Values) == 0 {
				l.Wrong(e.Field, "is an empty list, expected at least one value", "")
			}
		default:
			value, _ := l.Text(e.Field)
			c.Values = []string{value}
		}
		if len(c.Values) > 0 {
			l.table.Columns = append(l.table.Columns, c)
			if l.table.Units() > maxTableUnits {
				return // checkColumns reports it
			}
		}
	}
}

func (l *loader) unitTable(f yamlfile.Field) {
	name, data, ok := l.readFile(f, MaxTable)
	if !ok {
		return
	}
	t, problem := sheet.ReadTable(data, l.usedColumns())
	if problem != nil {
		l.problemIn(name, problem)
		return
	}
	for _, note := range t.Notes {
		l.note("%s: %s", name, note)
	}
	for i, column := range t.Names {
		l.table.Columns = append(l.table.Columns, Column{Name: column, Values: t.Columns[i]})
	}
}

func (l *loader) unitLines(f yamlfile.Field) {
	name, data, ok := l.readFile(f, MaxTable)
	if !ok {
		return
	}
	lines, problem := sheet.ReadLines(data)
	if problem != nil {
		l.problemIn(name, problem)
		return
	}
	l.notePaddedLines(name, lines)
	l.table.Columns = []Column{{Name: "line", Values: lines}}
}

// readFile reads the file that a field names.
func (l *loader) readFile(f yamlfile.Field, limit int64) (name string, data []byte, ok bool) {
	if name, ok = l.path(f); !ok {
		return "", nil, false
	}
	data, err := l.dir.read(name, limit)
	if err != nil {
		l.fault(f, name, err)
	}
	return name, data, err == nil
}

// problemIn reports a problem in another file of the job's folder.
func (l *loader) problemIn(name string, p *Problem) {
	p.File = l.localPath(name)
	l.Problems = append(l.Problems, *p)
}

func (l *loader) localPath(name string) string {
	return filepath.Join(l.dir.dir, filepath.FromSlash(name))
}
