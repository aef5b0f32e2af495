package sheet_test

import (
	"reflect"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"idlegrid/coordinator/internal/submitter/draft/sheet"
)

func TestTablesAsPeopleSaveThem(t *testing.T) {
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String("id\trate\r\n007\t1,50\r\nZoë\t1e3\r\n")
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"commas":        "id,rate\n007,\"1,50\"\nZoë,1e3",
		"semicolons":    "\ufeffid;rate\r\n007;1,50\r\nZoë;1e3\r\n",
		"UTF-16":        utf16,
		"old Mac":       "id;rate\r007;1,50\rZoë;1e3\r",
		"sep line":      "sep=;\nid;rate\n007;1,50\nZoë;1e3\n",
		"empty rows":    "\n;\nid;rate\n\n007;1,50\n;\nZoë;1e3\n;\n",
		"empty columns": ";id;rate;;\n;007;1,50;;\n;Zoë;1e3;;\n",
		"title":         "Runs, March, final\n\nid;rate\n007;1,50\nZoë;1e3\n",
		"padded title":  "Runs;\n;\nid;rate\n007;1,50\nZoë;1e3\n",
		"row numbers":   "\"\",\"id\",\"rate\"\n1,007,\"1,50\"\n2,Zoë,1e3\n",
		"aligned":       "id,  rate\n007, \"1,50\"\nZoë, 1e3\n",
	} {
		for _, wanted := range [][]string{nil, {"rate"}} {
			got, problem := sheet.ReadTable([]byte(text), wanted)
			if problem != nil || !reflect.DeepEqual(got.Names, []string{"id", "rate"}) ||
				!reflect.DeepEqual(got.Columns, [][]string{{"007", "Zoë"}, {"1,50", "1e3"}}) {
				t.Errorf("%s, looking for %q: %q, %v", name, wanted, got, problem)
			}
		}
	}
}

func TestOneColumnKeepsDecimalCommas(t *testing.T) {
	for _, wanted := range [][]string{nil, {"rate"}} {
		got, problem := sheet.ReadTable([]byte("rate\n0,5\n1\n1,5\n"), wanted)
		if problem != nil || !reflect.DeepEqual(got.Columns, [][]string{{"0,5", "1", "1,5"}}) {
			t.Errorf("looking for %q: %q, %v", wanted, got, problem)
		}
	}
}

func TestAmbiguousTablesAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"a,b\n1,2\n1,2,5\n":      `:3:1: has "5" in column 3`,
		"Title\na,b\n1,2\nnote":  `:4:1: has no cell for the column "b"`,
		"a,a\n1,2\n":             `:1:1: has two columns named "a"`,
		"a,b\n1,2\na,b\n":        ":3:1: repeats the header",
		"a,b\n1,2\n\"3,4\n5,6\n": ":3:1: extraneous or missing",
		"a,b\n1,Zo\xeb\n":        ":2:1: is not UTF-8",
		"PK\x03\x04":             "is a workbook",
		"1,2\n3,4\n":             "has no header row",
	} {
		if _, problem := sheet.ReadTable([]byte(text), []string{"a"}); problem == nil || !strings.Contains(problem.Error(), want) {
			t.Errorf("%q: %v, expected %s", text, problem, want)
		}
	}
}

func TestSuspectRowsAreKeptWithANote(t *testing.T) {
	for text, want := range map[string]string{
		"a,b\n,kg\nx,1\ny,2\n":     `the first row has "kg"`,
		"a,b\nx,1\ny,2\nTotal,3\n": `the last row has "Total"`,
		"a,b\nx,1\ny,2\nz,3\n":     "",
	} {
		got, problem := sheet.ReadTable([]byte(text), []string{"a"})
		if problem != nil {
			t.Fatal(problem)
		}
		if notes := strings.Join(got.Notes, ""); len(got.Columns[0]) != 3 || !strings.Contains(notes, want) || want == "" && notes != "" {
			t.Errorf("%q: %q", text, got)
		}
	}
}

func FuzzReadTable(f *testing.F) {
	f.Add([]byte("Title\n;a;b\n1;\"x\ny\";3\n"))
	f.Add([]byte("sep=\"\na,b\n1,2\n"))
	f.Add([]byte("Title a\n# a  b\n1 \"x y\"\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		got, problem := sheet.ReadTable(data, []string{"a"})
		if (got == nil) == (problem == nil) {
			t.Fatalf("%v, %v: expected exactly one", got, problem)
		}
		for i := 0; got != nil && i < len(got.Names); i++ {
			if len(got.Columns[i]) != len(got.Columns[0]) {
				t.Fatalf("columns of unequal length: %q", got.Columns)
			}
		}
	})
}
