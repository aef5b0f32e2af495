package sheet_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/draft/sheet"
)

func TestTablesSeparatedBySpaces(t *testing.T) {
	for name, text := range map[string]string{
		"aligned":          "  id   dose \n   1     10\n\"a b\"  0,5  \n",
		"tabs and spaces":  "id  dose\n1\t\t10\n\"a b\" 0,5\n",
		"no-break spaces":  "id\u00a0dose\n1\u00a010\n\"a b\" 0,5\n",
		"commented header": "# id dose\n1 10\n\"a b\" 0,5\n",
		"title":            "dose table\n\nid dose\n1 10\n\n\"a b\" 0,5\n",
	} {
		got, problem := sheet.ReadTable([]byte(text), []string{"dose"})
		if problem != nil || !slices.Equal(got.Names, []string{"id", "dose"}) || !reflect.DeepEqual(got.Columns, [][]string{{"1", "a b"}, {"10", "0,5"}}) {
			t.Errorf("%s: %q, %v", name, got, problem)
		}
	}
	if _, problem := sheet.ReadTable([]byte("id dose\n1 10\n2\n"), []string{"dose"}); problem == nil || problem.Line != 3 {
		t.Errorf("a missing cell: %v", problem)
	}
}

func TestSpacesDoNotSplitOtherTables(t *testing.T) {
	for text, want := range map[string][]string{
		"full name\nAda Lovelace\n":     {"full name"},
		"dose response\nid,Dose\n1,2\n": {"id", "Dose"},
	} {
		if got, problem := sheet.ReadTable([]byte(text), []string{"full name", "dose"}); problem != nil || !slices.Equal(got.Names, want) {
			t.Errorf("%q: %q, %v", text, got, problem)
		}
	}
}

func TestFromRows(t *testing.T) {
	rows := [][]string{{"Runs"}, nil, {"", "id", "rate"}, {"", "a\nb", "1"}, nil, {"", "c"}}
	got, problem := sheet.FromRows(rows, nil)
	if problem != nil || !slices.Equal(got.Names, []string{"id", "rate"}) || !reflect.DeepEqual(got.Columns, [][]string{{"a\nb", "c"}, {"1", ""}}) {
		t.Errorf("%q, %v", got, problem)
	}
	if _, problem := sheet.FromRows(append(rows, []string{"", "d", "2", "note"}), nil); problem == nil || problem.Line != 7 {
		t.Errorf("a cell without a column: %v", problem)
	}
}

func TestRowNotes(t *testing.T) {
	for text, want := range map[string]string{
		"a,b\nx,1\ny,2\n,3\n":          `the sum of the column "b"`,
		"a,b\n1,1\n2,2\nAverage,1.5\n": `the last row has "Average"`,
		"a,b\nx,1\nSubtotal,1\ny,2\n":  `a row has "Subtotal"`,
		"a,b\nx,1\n\ufeffA,B\n":        "repeats the header",
		"a\nx\na\n":                    "repeats the header",
		"a,b\nx,1\n#y,2\n":             "if it is a comment",
		"a,b\n1,1\n#2,2\n":             "if it is a comment",
		",a\n0,x\n#1,y\n":              "if it is a comment",
		"a,b\nx,1\n#a,2\n#b,3\n":       "and 1 more",
		"a,b\nx,1\nx,1\n":              "more than once",
		"a,0.5\nx,1\n":                 "the header has the number 0.5",
		"a,b\nmin,1\nmax,2\nmean,3\n":  "",
		"a,b\n#ff0000,1\n#N/A,2\n":     "",
	} {
		got, problem := sheet.ReadTable([]byte(text), []string{"a"})
		if problem != nil {
			t.Fatal(problem)
		}
		if notes := strings.Join(got.Notes, "\n"); !strings.Contains(notes, want) || want == "" && notes != "" {
			t.Errorf("%q: %q, expected %q", text, notes, want)
		}
	}
}

func TestSuspectValues(t *testing.T) {
	for want, values := range map[string][]string{
		"decimal point": {"0,25", "0,250", "-1,5e3"},
		"separators":    {"1,000", "1.234,5", "1 234"},
		"error":         {"#DIV/0!", "#NAME?", "Err:502", "####"},
		"rounded":       {"1.23457E+11"},
		"into a date":   {"1-Mar"},
		"plain number":  {"25%", "$1,200.00", "−1", "０.２５"},
		"formula":       {"=SUM(A1:A3)"},
		"series":        {"..."},
		"invisible":     {"a\u200b"},
	} {
		for _, value := range values {
			if notes := sheet.SuspectValues([]string{"1", value, value}); len(notes) != 1 || !strings.Contains(notes[0], want) {
				t.Errorf("%q: %q, expected %q", value, notes, want)
			}
		}
	}
	if notes := sheet.SuspectValues([]string{"007", "1.000", "1e-3", "6.02e23", "a,b", "2024-03-01", "#1", "$5", ""}); notes != nil {
		t.Errorf("ordinary values: %q", notes)
	}
}

func TestNotesAboveATable(t *testing.T) {
	for notes, wanted := range map[string][]string{
		"Dose study\nPrepared by the lab, March\nAll doses in mg\n\n": nil,
		"Legend,\ndose,in mg\nid,patient number\n\n":                  {"dose"},
		"dose,in mg\n,\n": {"dose"},
	} {
		text := notes + "id,dose\n1,5\n2,6\n"
		var rows [][]string
		for line := range strings.Lines(text) {
			rows = append(rows, strings.Split(strings.TrimSpace(line), ","))
		}
		want := [][]string{{"1", "2"}, {"5", "6"}}
		if got, problem := sheet.ReadTable([]byte(text), wanted); problem != nil || !reflect.DeepEqual(got.Columns, want) {
			t.Errorf("%q: %q, %v", notes, got, problem)
		}
		if got, problem := sheet.FromRows(rows, []string{"dose"}); problem != nil || !reflect.DeepEqual(got.Columns, want) {
			t.Errorf("%q in a workbook: %q, %v", notes, got, problem)
		}
	}
}

func TestTableAboveItsSummaryIsNoLegend(t *testing.T) {
	got, problem := sheet.ReadTable([]byte("name,group\nAnn,a\nBob,b\n\ngroup,count\na,1\nb,1\n"), []string{"group"})
	if problem != nil || got.Columns[0][0] != "Ann" {
		t.Errorf("got %q, %v", got, problem)
	}
}
