package table

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

// joinedTable returns the table of units with these outputs. Their parameter k is ten times their number.
func joinedTable(t *testing.T, file string, outputs ...string) (string, error) {
	t.Helper()
	text, _, err := joinWith(t, file, nil, outputs...)
	return text, err
}

// joinWith is joinedTable with named columns. Without them, it also checks that WriteRowsCSV agrees.
func joinWith(t *testing.T, file string, columns []string, outputs ...string) (string, Changes, error) {
	t.Helper()
	file = filepath.Join(t.TempDir(), file)
	spool, err := NewSpool(uint64(len(outputs)), "")
	table, tableErr := Create(file)
	if err := errors.Join(err, tableErr); err != nil {
		t.Fatal(err)
	}
	p, rows := &fixedParameters{columns: []string{"k"}}, results.NewRows(uint64(len(outputs)))
	for unit, output := range outputs {
		p.rows = append(p.rows, []string{strconv.Itoa(10 * unit)})
		rows.Set(results.Row{Unit: uint64(unit), Status: ledger.Accepted})
		err = errors.Join(err, spool.Put(uint64(unit), &results.Result{Outcome: record.Outcome{Stdout: []byte(output)}}))
	}
	changes, joinErr := table.WriteRows(rows, p, spool, columns)
	text, readErr := os.ReadFile(file)
	if columns == nil && table.csv {
		var stream strings.Builder
		if got, err := WriteRowsCSV(&stream, rows, p, spool); stream.String() != string(text) || got != changes || (err == nil) != (joinErr == nil) {
			t.Errorf("WriteRowsCSV gave %q, %+v, %v", &stream, got, err)
		}
	}
	if err := errors.Join(err, table.Close(), spool.Close()); err != nil || (joinErr == nil) != (readErr == nil) {
		t.Fatal(err, joinErr, readErr)
	}
	return string(text), changes, joinErr
}

func TestJoinedRows(t *testing.T) {
	for name, c := range map[string]struct {
		outputs []string
		want    string
	}{
		"CSV":                 {[]string{"a,b\n1,2\n3,4\n", "a,b\n5,6"}, "unit,k,a,b\n0,0,1,2\n0,0,3,4\n1,10,5,6\n"},
		"as Excel writes it":  {[]string{"\uFEFFa;b\r\n1,5;2\r\n\r\n"}, "unit,k,a,b\n0,0,\"1,5\",2\n"},
		"a comma in a name":   {[]string{"m, kg;b\n1,5;2\n"}, "unit,k,\"m, kg\",b\n0,0,\"1,5\",2\n"},
		"tabs":                {[]string{"a\tb\n1\t2\n"}, "unit,k,a,b\n0,0,1,2\n"},
		"quotes":              {[]string{"\"a\";\"b,c\"\n1;\"x\ny\"\n"}, "unit,k,a,\"b,c\"\n0,0,1,\"x\ny\"\n"},
		"UTF-16":              {[]string{"\xff\xfea\x00\n\x00\xf6\x00"}, "\uFEFFunit,k,a\n0,0,ö\n"},
		"carriage returns":    {[]string{"a,b\r1,2\r"}, "unit,k,a,b\n0,0,1,2\n"},
		"spaces as layout":    {[]string{"a, b \n1, \"x, y\"\n  \n", "a,b\n2, 3\n"}, "unit,k,a,b\n0,0,1,\"x, y\"\n1,10,2,\" 3\"\n"},
		"a last separator":    {[]string{"a,b,\n1,2,\n"}, "unit,k,a,b\n0,0,1,2\n"},
		"other columns":       {[]string{"a,b\n1,2\n", "c,a\n3,4\n"}, "unit,k,a,b,c\n0,0,1,2,\n1,10,4,,3\n"},
		"an index and a twin": {[]string{",a,a\n0,1,2\n"}, "unit,k,column_1,a,a_3\n0,0,0,1,2\n"},
		"names of ours":       {[]string{"unit,k\nkg,2\n"}, "parameter_unit,parameter_k,unit,k\n0,0,kg,2\n"},
		"units without rows":  {[]string{"a\n", "", "a\n1\n"}, "unit,k,a\n2,20,1\n"},
		"JSON": {
			[]string{`{"z": 1.50, "a": "NaN x"}` + "\n" + `{"z": NaN, "a": null}`, `[{"a": [1, 2], "b": true}]`},
			"unit,k,z,a,b\n0,0,1.50,NaN x,\n0,0,NaN,,\n1,10,,\"[1,2]\",true\n",
		},
		"an escaped accent": {[]string{`{"a": "K\u00f6ln"}`}, "\uFEFFunit,k,a\n0,0,Köln\n"},
		"formulas":          {[]string{"=a,b\n=1,-2\n"}, "unit,k,'=a,b\n0,0,'=1,-2\n"},
	} {
		if got, err := joinedTable(t, "t.csv", c.outputs...); got != c.want || err != nil {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}

func TestJoinedJSONLinesKeepTheirTypes(t *testing.T) {
	got, err := joinedTable(t, "t.jsonl", "{\"a\": 1,\n \"b\": {\"c\": null}}", "a\n007\n")
	if want := `{"unit":0,"k":"0","a":1,"b":{"c":null}}` + "\n" + `{"unit":1,"k":"10","a":"007"}` + "\n"; got != want || err != nil {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestOutputsThatAreNoRows(t *testing.T) {
	for want, outputs := range map[string][]string{
		`unit 1 starts with "june,3", and that of unit 0 with "may,3"`: {"may,3\nx,1\n", "june,3\nx,1\n"},
		"no unit has a row below a header":                             {"ok\n", "ok\n"},
		`unit 0 has no header: its first line is "0,0"`:                {"0,0\n1,5\n"},
		"unit 0 has 2 cells in line 2, but 1 in its header":            {"loading\na,b\n1,2\n"},
		`beyond the last name in its first line, "Report,,"`:           {"Report,,\na,b,c\n1,2,3\n"},
		"unit 0 is not UTF-8 text in line 2":                           {"{}\n{\"a\": \"K\xf6ln\"}"},
		"unit 0 starts like JSON, but is not":                          {"{'a': 1}"},
		"a row must be an object":                                      {"[1] 0.5\n"},
	} {
		if _, err := joinedTable(t, "t.csv", outputs...); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(jobs.HintOf(err), "--columns") {
			t.Errorf("%q: got %v, want %s", outputs, err, want)
		}
	}
}

func FuzzReadRows(f *testing.F) {
	f.Add([]byte("a;b\n1;\"2\"\n"))
	f.Add([]byte(`[{"a": NaN}] {"b": [null]}`))
	f.Fuzz(func(t *testing.T, output []byte) {
		var widths []int
		h, err := readRows(output, nil, func(row []field) error { widths = append(widths, len(row)); return nil })
		for _, width := range widths {
			if err == nil && h.names != nil && width != len(h.names) {
				t.Errorf("a row of %d cells below %q", width, h)
			}
		}
		_, _ = readRows(output, []string{"a", "b"}, func([]field) error { return nil }) // It must not panic.
	})
}

func TestFormulaWithinACell(t *testing.T) {
	for cell, want := range map[string]string{
		"a;=1+1": "a;'=1+1", "a\t@b": "a\t'@b", "a\n=b": "a\n'=b", "a; +cmd|x": "a; '+cmd|x", "a;-b(1);=2": "a;'-b(1);'=2",
		"1;-2\n-3 -4\n- item": "1;-2\n-3 -4\n- item", "a=b;c": "a=b;c",
	} {
		if got := new(Changes).safeCell(cell); got != want {
			t.Errorf("%q: got %q, want %q", cell, got, want)
		}
	}
}
