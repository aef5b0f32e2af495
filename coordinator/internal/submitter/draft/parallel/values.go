package parallel

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

const (
	// maxRows bounds the units of a job that lists the values of each.
	maxRows = 200_000
	// countColumn is the parameter with the number of a unit's values, if that differs between units.
	countColumn = "values"
)

// values are the values of all units.
type values struct {
	// Table has a column for each position, such as {2}. It is a product unless sources are linked, split or grouped.
	manifest.Table
	names []string // of the positions, from --header
	// counts has the number of each unit's values if some lack the last ones, and least is the lowest.
	counts []int
	least  int
}

// arrange makes the units' values from the sources, as the options say.
func arrange(sources []source, o *Options) (*values, error) {
	split, err := columnSplitter(o)
	if err != nil {
		return nil, err
	}
	if o.SkipFirstLine && (o.Header != "" || len(sources) > 1) {
		return nil, unsupported("--skip-first-line with --header or several sources", "remove the line first, as with tail -n +2")
	}
	v := &values{}
	for i := range sources {
		s := &sources[i]
		if o.Header != "" {
			v.names = append(v.names, split(s.values[0])...)
		}
		if o.Header != "" || o.SkipFirstLine {
			s.values = s.values[1:]
		}
		if o.SkipEmpty {
			s.values = slices.DeleteFunc(slices.Clone(s.values), func(value string) bool { return strings.TrimSpace(value) == "" })
		}
		if len(s.values) == 0 {
			return nil, jobs.Errorf(jobs.Invalid, "source %d has no values left", i+1)
		}
	}
	if o.Colsep == "" && o.PerUnit <= 1 && !o.Link && !slices.ContainsFunc(sources, func(s source) bool { return s.linked }) {
		v.Product, v.least = true, len(sources)
		for i, s := range sources {
			v.Columns = append(v.Columns, manifest.Column{Name: columnName(i, len(sources)), Values: s.values})
		}
		return v, nil
	}
	if o.PerUnit > 1 && (len(sources) > 1 || o.Colsep != "" || o.Header != "") {
		return nil, unsupported("-N with --colsep, --header or several sources", "give one list of values")
	}
	rows, err := combine(sources, o.Link, split)
	if err != nil {
		return nil, err
	}
	if o.PerUnit > 1 {
		rows = slices.Collect(slices.Chunk(slices.Concat(rows...), o.PerUnit))
	}
	v.setRows(rows, o.PerUnit)
	return v, nil
}

func columnName(position, positions int) string {
	if positions == 1 {
		return "arg"
	}
	return fmt.Sprint("arg", position+1)
}

// columnSplitter returns the function that splits a value at --colsep. As in GNU parallel, that also trims the parts.
func columnSplitter(o *Options) (func(string) []string, error) {
	if o.Header != "" && o.Header != ":" {
		return nil, unsupported("--header "+o.Header, "write --header : to take the names from the first line")
	}
	if o.Colsep == "" {
		return func(value string) []string { return []string{value} }, nil
	}
	separator, err := regexp.Compile(o.Colsep)
	if err == nil && (separator.MatchString("") || separator.NumSubexp() > 0) {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "--colsep %.40q matches between all characters, or has a group", o.Colsep),
			`it is a regular expression: write '\|' for a bar`)
	} else if err != nil {
		return nil, jobs.Errorf(jobs.Invalid, "--colsep: %w", err)
	}
	return func(value string) []string {
		parts := separator.Split(value, -1)
		for i := range parts {
			parts[i] = strings.Trim(parts[i], " \t\r\n\f\v")
		}
		return parts
	}, nil
}

// combine returns a row for each combination. A linked source advances with the one before it, and both end with the shorter. With
// linkAll, all sources advance together, and shorter ones start again.
func combine(sources []source, linkAll bool, split func(string) []string) ([][]string, error) {
	rows := [][]string{nil}
	for len(sources) > 0 {
		size, length := 1, len(sources[0].values)
		for ; size < len(sources) && (linkAll || sources[size].linked); size++ {
			if length = min(length, len(sources[size].values)); linkAll {
				length = len(slices.MaxFunc(sources, func(a, b source) int { return len(a.values) - len(b.values) }).values)
			}
		}
		if len(rows)*length > maxRows {
			return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "the values make more than %d units", maxRows), "write a job.yaml with units: {table: FILE}")
		}
		var longer [][]string
		for _, row := range rows {
			for n := range length {
				next := slices.Clone(row)
				for _, s := range sources[:size] {
					next = append(next, split(s.values[n%len(s.values)])...)
				}
				longer = append(longer, next)
			}
		}
		rows, sources = longer, sources[size:]
	}
	return rows, nil
}

// setRows stores rows, which may differ in length, in at least some number of columns.
func (v *values) setRows(rows [][]string, atLeast int) {
	counts := make([]int, len(rows))
	for i, row := range rows {
		counts[i] = len(row)
	}
	positions := max(slices.Max(counts), len(v.names), min(atLeast, manifest.MaxColumns))
	if v.least = slices.Min(counts); v.least < positions {
		v.counts = counts
	}
	for position := range positions {
		c := manifest.Column{Name: columnName(position, positions), Values: make([]string, len(rows))}
		for i, row := range rows {
			if position < len(row) {
				c.Values[i] = row[position]
			}
		}
		v.Columns = append(v.Columns, c)
	}
}

// units returns the values as the keys of units.
func (v *values) units() jobfile.UnitDefinition {
	if v.Product {
		return jobfile.UnitDefinition{Parameters: v.Columns}
	}
	var names []string
	for _, c := range v.Columns {
		names = append(names, c.Name)
	}
	if v.counts != nil {
		names = append(names, countColumn)
	}
	table := [][]string{names}
	for unit := range v.Units() {
		row := v.Row(unit)
		if v.counts != nil {
			row = append(row, strconv.Itoa(v.counts[unit]))
		}
		table = append(table, row)
	}
	return jobfile.UnitDefinition{Table: table}
}

// withPositions replaces the names from --header in a text, as in {size/.}, by their positions.
func (v *values) withPositions(text string) string {
	for i, name := range v.names {
		for _, suffix := range []string{"", ".", "/", "//", "/."} {
			if name != "" {
				text = strings.ReplaceAll(text, "{"+name+suffix+"}", fmt.Sprintf("{%d%s}", i+1, suffix))
			}
		}
	}
	return text
}

// namedPlaceholder matches a text such as {size/.}, but not a shell's ${size}.
var namedPlaceholder = regexp.MustCompile(`(?:^|[^$])\{(\pL[\pL\d_]*)[./]*\}`)

// hasInlineCode reports whether a line passes code to an interpreter.
func hasInlineCode(line string) bool {
	return slices.ContainsFunc(calls.Read(line, 0).Calls, func(c calls.Call) bool {
		return c.Code != "" || strings.HasSuffix(c.Program, "awk") || path.Base(c.Program) == "jq"
	})
}

// unknownName returns a note if a line seems to name a column that the header lacks, or "". Code has such braces of its own.
func (v *values) unknownName(line string) string {
	for _, match := range namedPlaceholder.FindAllStringSubmatch(line, -1) {
		resembles := slices.ContainsFunc(v.names, func(name string) bool { return strings.EqualFold(name, match[1]) })
		if resembles || len(v.names) > 0 && !hasInlineCode(line) {
			return fmt.Sprintf("{%s} is passed as it is, because the header's names are %.200q", match[1], strings.Join(v.names, ", "))
		}
	}
	return ""
}

// quotedCell returns a note about the first value that --colsep has taken from a quoted CSV field, or "".
func (v *values) quotedCell() string {
	for _, c := range v.Columns {
		if i := slices.IndexFunc(c.Values, func(value string) bool { return strings.HasPrefix(value, `"`) }); i >= 0 {
			return fmt.Sprintf("--colsep ignores quotes, so one value is %.60s; a job.yaml with units: {table: FILE} reads CSV", c.Values[i])
		}
	}
	return ""
}
