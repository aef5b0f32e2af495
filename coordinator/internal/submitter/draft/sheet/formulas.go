package sheet

import (
	"fmt"
	"slices"
	"strings"

	"idlegrid/jobs/yamlfile"
)

// uncalculatedMark starts a cell whose formula was not calculated. The saved value follows. XML cannot contain this character.
const uncalculatedMark = "\x00="

const recalculateHint = "open the workbook in a spreadsheet program, recalculate it (in LibreOffice: Ctrl+Shift+F9) and save it; " +
	"or write values instead of formulas"

// Uncalculated marks a cell for FromRows as a formula whose saved value, if any, was not calculated.
func Uncalculated(saved string) string { return uncalculatedMark + saved }

// cellPosition counts from 0.
type cellPosition struct{ row, column int }

// String returns a name such as AB12.
func (p cellPosition) String() string {
	letters := ""
	for n := p.column + 1; n > 0; n = (n - 1) / 26 {
		letters = string(rune('A'+(n-1)%26)) + letters
	}
	return fmt.Sprint(letters, p.row+1)
}

// unmarkFormulas replaces the marked cells by their saved values, and returns their positions.
func unmarkFormulas(rows [][]string) (marked []cellPosition) {
	for r, row := range rows {
		for c, cell := range row {
			if strings.HasPrefix(cell, uncalculatedMark) {
				row[c], marked = strings.ReplaceAll(cell, uncalculatedMark, ""), append(marked, cellPosition{r, c})
			}
		}
	}
	return marked
}

// checkFormulas refuses an uncalculated formula in the header or in a column that is used, and returns a note about one in another
// column. Without placeholders, all columns count as used, because the program then reads their variables.
func (l *layout) checkFormulas(marked []cellPosition, wanted []string) (notes []string, problem *yamlfile.Problem) {
	isUsed := func(name string) bool {
		return slices.ContainsFunc(wanted, func(w string) bool { return w == name || strings.HasPrefix(w, name+".") }) // as in ${scan.stem}
	}
	allUsed := !slices.ContainsFunc(l.header, isUsed)
	for _, p := range marked {
		isHeader, name := p.row+1 == l.line, ""
		if p.column < len(l.header) {
			name = l.header[p.column]
		}
		switch {
		case p.row+1 < l.line || name == "" && !isHeader:
		case isHeader || allUsed || isUsed(name):
			message := fmt.Sprintf("has a formula in cell %s that was not calculated before the workbook was saved", p)
			return nil, &yamlfile.Problem{Line: p.row + 1, Column: p.column + 1, Message: message, Hint: recalculateHint}
		case notes == nil:
			notes = []string{fmt.Sprintf("the formula in cell %s was not calculated, so the column %q may have wrong values; no placeholder uses it",
				p, yamlfile.Clip(name))}
		}
	}
	return notes, nil
}
