package jobfile

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"idlegrid/coordinator/internal/submitter/draft/sheet"
	"idlegrid/coordinator/internal/submitter/draft/workbook"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/yamlfile"
)

// unitLoader reads the key units into the table.
type unitLoader struct {
	*keyReader
	files     *fileSet
	templates *templateSet
}

// unitCount accepts any count that a manifest can hold, but its problems name the lower limit of a results folder.
func (l *unitLoader) unitCount(f yamlfile.Field) uint64 {
	if n := new(yamlfile.Reader).Number(f, 1, manifest.MaxUnits); n > 0 {
		return n
	}
	return l.Number(f, 1, maxTableUnits)
}

// unitSources are the keys of units that make units. Several of them multiply, and the first changes slowest.
func unitSources() []string {
	return []string{"files", "folders", "split", "table", "lines", "parameters", "count"}
}

// units reads the key units into the table and returns the number of units, or 0 after a problem.
func (l *unitLoader) units(f yamlfile.Field) uint64 {
	const hint = "write units: 100, or units: {files: data/*.csv}"
	if !f.Present() {
		l.missing("units", hint)
		return 0
	}
	if _, isScalar := f.Node.(ast.ScalarNode); isScalar {
		return l.unitCount(f)
	}
	keys, ok := l.Fields(f, slices.Concat(unitSources(), splitKeys(), []string{"first", "sheet"}))
	if !ok {
		return 0
	}
	l.spec.Job.First = l.optionalNumber(keys["first"], 0, 0, manifest.MaxFirst)
	if keys["sheet"].Present() && !keys["table"].Present() {
		l.Wrong(keys["sheet"], "needs a table", "write units: {table: runs.xlsx, sheet: March}")
	}
	for _, key := range splitKeys() {
		if keys[key].Present() && !keys["split"].Present() {
			l.Wrong(keys[key], "needs a file to split", "write units: {split: big.csv, block: 16MiB, header: 1}")
		}
	}
	given := slices.DeleteFunc(unitSources(), func(source string) bool { return !keys[source].Present() })
	if slices.Equal(given, []string{"count"}) {
		return l.unitCount(keys["count"])
	}
	l.templates.origins = map[string]origin{}
	switch len(given) {
	case 0:
		l.Wrong(f, "needs one of "+strings.Join(unitSources(), ", "), hint)
		return 0
	case 1:
		f = keys[given[0]]
	}
	problems := len(l.Problems)
	if dimensions := l.dimensions(keys); len(l.Problems) == problems {
		l.fillTable(f, dimensions, keys["parameters"].Present())
	}
	if len(l.Problems) > problems {
		return 0
	}
	return l.table.Units()
}

// dimensions reads the sources that are present, in the order of unitSources.
func (l *unitLoader) dimensions(keys map[string]yamlfile.Field) []dimension {
	read := func(key string, reader func(yamlfile.Field) []dimension) []dimension {
		f := keys[key]
		if !f.Present() {
			return nil
		}
		problems := len(l.Problems)
		found := reader(f)
		if len(l.Problems) == problems && (len(found) == 0 || countUnits(found) == 0) {
			l.Wrong(f, "gives no units", "")
		}
		for _, c := range slices.Concat(found...) {
			l.templates.origins[c.Name] = origin{isPath: key == "files" || key == "folders" || key == "split"}
		}
		return found
	}
	files, folders := read("files", l.unitFiles), read("folders", l.unitFolders)
	blocks := read("split", func(yamlfile.Field) []dimension { return l.unitBlocks(keys) })
	lines, parameters, repeats := read("lines", l.unitLines), read("parameters", l.unitParameters), read("count", l.unitRepeats)
	// The table is read last, because its header is found by the placeholders that no other source defines.
	table := read("table", func(f yamlfile.Field) []dimension { return l.unitTable(f, keys["sheet"]) })
	return slices.Concat(files, folders, blocks, table, lines, parameters, repeats)
}

// unitRepeats reads a count beside other sources.
func (l *unitLoader) unitRepeats(f yamlfile.Field) []dimension {
	values := make([]string, l.Number(f, 1, maxRange))
	for i := range values {
		values[i] = strconv.Itoa(i)
	}
	return []dimension{{{Name: "repeat", Values: values}}}
}

func (l *unitLoader) unitParameters(f yamlfile.Field) (dimensions []dimension) {
	entries, _ := l.Entries(f)
	ranges, units := map[int]*numberRange{}, uint64(1) // by dimension; expanded once their product is known
	for _, e := range entries {
		c, count := manifest.Column{Name: e.Key}, uint64(0)
		switch e.Node.(type) {
		case *ast.MappingNode, *ast.MappingValueNode:
			if r := l.numberRange(e.Field); r != nil {
				ranges[len(dimensions)], count = r, r.count
			}
		case *ast.SequenceNode:
			if c.Values = l.texts(e.Field); len(c.Values) == 0 {
				l.Wrong(e.Field, "is an empty list, expected at least one value", "")
			}
			l.noteParameter(e.Name, c)
		default:
			value, _ := l.Text(e.Field)
			c.Values = []string{value}
			l.noteParameter(e.Name, c)
		}
		if count += uint64(len(c.Values)); count > 0 {
			dimensions, units = append(dimensions, dimension{c}), units*count
		}
		if units > maxTableUnits {
			l.tooManyUnits(f)
			return nil
		}
	}
	for i, r := range ranges {
		dimensions[i][0].Values = r.expand()
	}
	return dimensions
}

func (l *unitLoader) unitTable(f, sheetName yamlfile.Field) []dimension {
	if _, isList := f.Node.(*ast.SequenceNode); isList {
		return l.inlineTable(f)
	}
	name, data, ok := l.readValues(f)
	if !ok {
		return nil
	}
	t, problem := l.parseTable(data, sheetName)
	if problem != nil {
		l.problemIn(name, problem)
		return nil
	}
	var columns dimension
	for i, column := range t.Names {
		columns = append(columns, manifest.Column{Name: column, Values: t.Columns[i]})
	}
	l.noteAbout(name, t.Notes)
	l.noteTable(name, columns)
	return []dimension{columns}
}

// inlineTable reads a table that is a list of rows, of which the first has the names.
func (l *unitLoader) inlineTable(f yamlfile.Field) []dimension {
	var columns dimension
	rows, _ := l.List(f)
	for i, row := range rows {
		cells := l.texts(row)
		if i > 0 && len(cells) != len(columns) {
			l.Wrong(row, fmt.Sprintf("has %d values, and the first row has %d names", len(cells), len(columns)), `write "" for an empty value`)
			return nil
		}
		for n, cell := range cells {
			if i == 0 {
				columns = append(columns, manifest.Column{Name: cell})
			} else {
				columns[n].Values = append(columns[n].Values, cell)
			}
		}
	}
	return []dimension{columns}
}

// parseTable reads a text table or a workbook, whichever the data is.
func (l *unitLoader) parseTable(data []byte, sheetName yamlfile.Field) (*sheet.Table, *yamlfile.Problem) {
	wanted := slices.DeleteFunc(l.templates.usedColumns(), func(name string) bool {
		column, _ := cutPathPart(name)
		_, defined := l.templates.origins[column]
		return defined
	})
	if !sheet.IsWorkbook(data) {
		t, problem := sheet.ReadTable(data, wanted)
		if problem == nil && sheetName.Present() {
			l.Wrong(sheetName, "applies only to an .xlsx workbook, and the table is a text file", "remove this key")
		}
		return t, problem
	}
	var name string
	if sheetName.Present() {
		name, _ = l.Text(sheetName)
	}
	rows, notes, err := workbook.Read(data, name)
	if err != nil {
		return nil, &yamlfile.Problem{Message: yamlfile.OneLine(err.Error()), Hint: jobs.HintOf(err)}
	}
	t, problem := sheet.FromRows(rows, wanted)
	isWanted := func(name string) bool { return slices.Contains(wanted, name) }
	if problem == nil && len(notes) > 0 && len(wanted) > 0 && !slices.ContainsFunc(t.Names, isWanted) {
		problem = &yamlfile.Problem{Message: fmt.Sprintf("has no column %q", yamlfile.Clip(wanted[0])), Hint: "its columns are " + yamlfile.OneLine(strings.Join(t.Names, ", "))}
	}
	if problem != nil {
		problem.Message = strings.Join(append([]string{problem.Message}, notes...), "; ") // It may be the wrong sheet.
		return nil, problem
	}
	t.Notes = append(notes, t.Notes...)
	return t, nil
}

func (l *unitLoader) unitLines(f yamlfile.Field) []dimension {
	name, data, ok := l.readValues(f)
	if !ok {
		return nil
	}
	lines, problem := sheet.ReadLines(data)
	if problem != nil {
		if sheet.IsWorkbook(data) {
			problem.Hint = "write table: instead of lines:"
		}
		l.problemIn(name, problem)
		return nil
	}
	column := manifest.Column{Name: "line", Values: lines}
	l.noteLines(name, column)
	return []dimension{{column}}
}

// readValues reads a file whose rows or lines become the units' values.
func (l *unitLoader) readValues(f yamlfile.Field) (name string, data []byte, ok bool) {
	name, data, ok = l.readFile(f, manifest.MaxTable)
	l.spec.valueFiles[name] = int64(len(data))
	return name, data, ok
}
