package sheet

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"idlegrid/jobs/yamlfile"
)

// noteSuspectRows points out a first row that looks like units of measure, and a last row that looks like totals. Either may
// also be data, so both are kept.
func (t *Table) noteSuspectRows() {
	lacksDigits := func(cell string) bool { return !strings.ContainsFunc(cell, unicode.IsDigit) }
	var heading, total string
	for _, cells := range t.Columns {
		if len(cells) < 3 {
			return
		}
		if first := cells[0]; !isBlank(first) && lacksDigits(first) && !slices.ContainsFunc(cells[1:], lacksDigits) {
			heading = first
		}
		if last := cells[len(cells)-1]; slices.Contains([]string{"total", "totals", "grand total", "sum"}, strings.ToLower(strings.Trim(last, " :"))) {
			total = last
		}
	}
	if heading != "" {
		t.Notes = append(t.Notes, fmt.Sprintf("the first row has %q above numbers and runs as a unit; remove it if it belongs to the header", yamlfile.Clip(heading)))
	}
	if total != "" {
		t.Notes = append(t.Notes, fmt.Sprintf("the last row has %q and runs as a unit; remove it if it sums up the others", total))
	}
}
