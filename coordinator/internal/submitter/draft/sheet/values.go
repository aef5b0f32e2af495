package sheet

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"idlegrid/jobs/lazy"
	"idlegrid/jobs/yamlfile"
)

var (
	spreadsheetError = lazy.Regexp(`^(#(N/A|NV|DIV/0!|(VALUE|WERT|VALEUR|REF|BEZUG|NUM|ZAHL|NULL|SPILL|CALC)!|(NAME|NOM)\?|##+)|Err:\d{3})$`)
	groupedNumber    = lazy.Regexp(`^[-+]?[1-9]\d{0,2}((,\d{3})+(\.\d+)?|(\.\d{3})+,\d+|([ '’\x{a0}\x{202f}]\d{3})+([.,]\d+)?)$`)
	decimalComma     = lazy.Regexp(`^[-+]?\d+,\d+([eE][-+]?\d+)?$`)
	shortenedNumber  = lazy.Regexp(`^\d[.,]\d{2,5}E\+(1[1-9]|[2-9]\d)$`)
	guessedDate      = lazy.Regexp(`^\d\d?-(Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)$`)
	formattedNumber  = lazy.Regexp(`^(-?[$€£] ?\d[\d,]*\.\d\d|-?\d[\d.,]*[ \x{a0}]?[%€]|−\d[\d.,]*|[０-９][０-９.．]*)$`)
	formula          = lazy.Regexp(`^=([A-Z]+\(|\$?[A-Z]+\$?\d|")`)
)

// SuspectValues describes the values that a program probably does not expect as they are written, one of each kind. Each note
// reads as the rest of a sentence about the column.
func SuspectValues(values []string) (notes []string) {
	kinds := []struct {
		matches func(string) bool
		advice  string
	}{
		{spreadsheetError().MatchString, "a spreadsheet's error, which is passed as text; correct the cell"},
		{groupedNumber().MatchString, "which is passed with its separators; most programs expect numbers such as 1234.5"},
		{func(v string) bool { return decimalComma().MatchString(v) && !groupedNumber().MatchString(v) }, "which is passed with its comma; most programs expect a decimal point"},
		{shortenedNumber().MatchString, "which may be a long number that a spreadsheet rounded; format such cells as text"},
		{guessedDate().MatchString, "which may be a name or a range that a spreadsheet turned into a date; format such cells as text"},
		{formattedNumber().MatchString, "which is passed as it is written; most programs expect a plain number such as -0.25"},
		{formula().MatchString, "a formula, which is passed as text; save its value instead"},
		{func(v string) bool { return v == "..." || v == "…" }, "which is passed as text and does not continue the series; write the values out, or use a range in parameters"},
		{func(v string) bool { return strings.ContainsAny(v, "\u200b\u2060\ufeff\u00ad") }, "with an invisible character, which is passed too"},
	}
	for _, kind := range kinds {
		if i := slices.IndexFunc(values, kind.matches); i >= 0 {
			notes = append(notes, fmt.Sprintf("has %q, %s", yamlfile.Clip(values[i]), kind.advice))
		}
	}
	return notes
}

// IsPadded reports whether a value starts or ends with white space.
func IsPadded(value string) bool { return strings.TrimFunc(value, unicode.IsSpace) != value }
