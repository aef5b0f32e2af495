package sheet

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"idlegrid/jobs/lazy"
	"idlegrid/jobs/yamlfile"
)

// noteSuspectRows points out rows that do not look like data. Each of them may be data all the same, so all are kept.
func (t *Table) noteSuspectRows() {
	if len(t.Columns) == 0 || len(t.Columns[0]) == 0 {
		return
	}
	for _, check := range []func() string{t.numericHeader, t.unitsOfMeasure, t.repeatedHeader, t.totals, t.comment, t.duplicate} {
		if note := check(); note != "" {
			t.Notes = append(t.Notes, note)
		}
	}
}

func (t *Table) rows() int { return len(t.Columns[0]) }

func (t *Table) row(n int) []string {
	cells := make([]string, len(t.Columns))
	for i, column := range t.Columns {
		cells[i] = column[n]
	}
	return cells
}

func (t *Table) numericHeader() string {
	if i := slices.IndexFunc(t.Names, func(name string) bool { _, ok := number(name); return ok }); i >= 0 {
		return fmt.Sprintf("the header has the number %s and does not run as a unit; if it is data, add a row of column names above it", yamlfile.Clip(t.Names[i]))
	}
	return ""
}

func (t *Table) unitsOfMeasure() string {
	for _, cells := range t.Columns {
		if first := cells[0]; len(cells) >= 3 && !IsBlank(first) && lacksDigits(first) && !slices.ContainsFunc(cells[1:], lacksDigits) {
			return fmt.Sprintf("the first row has %q above numbers and runs as a unit; remove it if it belongs to the header", yamlfile.Clip(first))
		}
	}
	return ""
}

// repeatedHeader finds what addRow lets pass: the header of a single column, or one with other capitals, spaces or a byte
// order mark, as in files that were joined.
func (t *Table) repeatedHeader() string {
	isName := func(cell, name string) bool { return strings.EqualFold(strings.Trim(cell, " \ufeff"), name) }
	for n, first := range t.Columns[0] {
		if isName(first, t.Names[0]) && slices.EqualFunc(t.row(n), t.Names, isName) {
			return fmt.Sprintf("the row with %q repeats the header and runs as a unit; remove it if it is no data", yamlfile.Clip(first))
		}
	}
	return ""
}

func (t *Table) totals() string {
	const advice = " and runs as a unit; remove it if it sums up the others"
	last := t.rows() - 1
	if last < 2 {
		return ""
	}
	hasGap := slices.ContainsFunc(t.Columns, func(cells []string) bool { return slices.IndexFunc(cells, IsBlank) == last })
	for _, cells := range t.Columns {
		// "mean" and "total" may also be one of several methods, so they need a second sign unless they end the table.
		standsOut := hasGap || !slices.ContainsFunc(cells[:last], lacksDigits)
		if isLabel(cells[last], "total", "totals", "grand total", "sum", "summe", "gesamt", "totale", "totaal", "合计", "合計", "итого") ||
			standsOut && isLabel(cells[last], "average", "mean") {
			return fmt.Sprintf("the last row has %q", yamlfile.Clip(cells[last])) + advice
		}
		if i := slices.IndexFunc(cells, func(cell string) bool { return isLabel(cell, "subtotal", "grand total") }); i >= 0 {
			return fmt.Sprintf("a row has %q", yamlfile.Clip(cells[i])) + advice
		}
	}
	if i := slices.IndexFunc(t.Columns, endsWithSum); hasGap && i >= 0 {
		return fmt.Sprintf("the last row has the sum of the column %q", yamlfile.Clip(t.Names[i])) + advice
	}
	return ""
}

func (t *Table) comment() string {
	return CommentNote("the row with", slices.Concat(t.rowLabels, t.Columns[0]))
}

func (t *Table) duplicate() string {
	seen := map[string]bool{}
	for n := range t.rows() {
		row := t.row(n)
		key := strings.Join(row, "\x00")
		if seen[key] {
			return fmt.Sprintf("the row %q is there more than once, and each runs as a unit", yamlfile.Clip(strings.Join(row, ", ")))
		}
		seen[key] = true
	}
	return ""
}

// hashNumber matches a color or a ticket number, but also a number that is commented out.
var hashNumber = lazy.Regexp(`^\s*#[[:xdigit:]]+\s*$`)

// CommentNote describes the lines or first cells that start with #, and is empty if there are none. Values such as #12 count as
// data only if all values have that form. subject introduces the first one, as in "the line".
func CommentNote(subject string, values []string) string {
	var comments []string
	allNumbers := true
	for _, value := range values {
		if IsBlank(value) || spreadsheetError().MatchString(value) { // SuspectValues describes errors.
			continue
		}
		allNumbers = allNumbers && hashNumber().MatchString(value)
		if strings.HasPrefix(strings.TrimSpace(value), "#") {
			comments = append(comments, value)
		}
	}
	switch {
	case len(comments) == 0 || allNumbers:
		return ""
	case len(comments) == 1:
		return fmt.Sprintf("%s %q runs as a unit; remove it if it is a comment", subject, yamlfile.Clip(comments[0]))
	}
	return fmt.Sprintf("%s %q and %d more that start with # run as units; remove them if they are comments", subject, yamlfile.Clip(comments[0]), len(comments)-1)
}

func isLabel(cell string, labels ...string) bool {
	cell = strings.Trim(cell, " :")
	return slices.ContainsFunc(labels, func(label string) bool { return strings.EqualFold(cell, label) })
}

// endsWithSum reports whether the cells are numbers, and the last is the sum of the others.
func endsWithSum(cells []string) bool {
	var sum, last float64
	for _, cell := range cells {
		n, ok := number(cell)
		if !ok {
			return false
		}
		sum, last = sum+last, n
	}
	return last != 0 && math.Abs(sum-last) <= 1e-9*math.Abs(last)
}

func number(cell string) (float64, bool) {
	n, err := strconv.ParseFloat(strings.Replace(strings.TrimSpace(cell), ",", ".", 1), 64)
	return n, err == nil && !lacksDigits(cell)
}

func lacksDigits(cell string) bool { return !strings.ContainsFunc(cell, unicode.IsDigit) }
