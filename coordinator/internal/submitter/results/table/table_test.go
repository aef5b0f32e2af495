package table

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

// tableOf returns the table of one unit, whose parameters z and status have the same value.
func tableOf(t *testing.T, file, parameter, stdout string) (string, Changes) {
	t.Helper()
	file = filepath.Join(t.TempDir(), file)
	spool, err := NewSpool(1, "")
	table, tableErr := Create(file)
	if err != nil || tableErr != nil {
		t.Fatal(err, tableErr)
	}
	putErr := spool.Put(0, &results.Result{Outcome: record.Outcome{Stdout: []byte(stdout)}})
	p := &fixedParameters{columns: []string{"z", "status"}, rows: [][]string{{parameter, parameter}}}
	rows := results.NewRows(1)
	rows.Set(results.Row{Status: ledger.Accepted})
	changes, writeErr := table.Write(rows, p, spool)
	text, err := os.ReadFile(file)
	if err := errors.Join(putErr, writeErr, err, table.Close(), spool.Close()); err != nil {
		t.Fatal(err)
	}
	return string(text), changes
}

func TestCSVCells(t *testing.T) {
	for _, c := range []struct {
		value, cell string
		mark        bool
		changes     Changes
	}{
		{value: "007", cell: "007"},
		{value: "-1.5e-3", cell: "-1.5e-3"},
		{value: "-1,5", cell: `"-1,5"`},
		{value: "a\n\"b\"", cell: "\"a\n\"\"b\"\"\""},
		{value: "=1+1", cell: "'=1+1", changes: Changes{Escaped: 3}},
		{value: "-1+A1", cell: "'-1+A1", changes: Changes{Escaped: 3}},
		{value: "\t@A1", cell: "\"\t'@A1\"", changes: Changes{Escaped: 3}},
		{value: "Köln", cell: "Köln", mark: true},
		{value: "K\xf6ln", cell: "K\uFFFDln", mark: true, changes: Changes{Binary: 3}},
		{value: strings.Repeat("x", 32768), cell: strings.Repeat("x", 32768), changes: Changes{Long: 3}},
	} {
		text, changes := tableOf(t, "t.CSV", c.value, c.value+"\r\n")
		text, mark := strings.CutPrefix(text, "\uFEFF")
		want := fmt.Sprintf("unit,z,parameter_status,status,reason,stdout\n0,%[1]s,%[1]s,accepted,,%[1]s\n", c.cell)
		if text != want || mark != c.mark || changes != c.changes {
			t.Errorf("%.20q: %.200q, byte order mark %t, %+v", c.value, text, mark, changes)
		}
	}
}

func TestJSONLinesAreExact(t *testing.T) {
	for stdout, fields := range map[string]string{"=1\n": `"stdout":"=1\n"`, "\xff": `"stdout":"\ufffd","stdout_base64":"/w=="`} {
		text, _ := tableOf(t, "t.jsonl", "007", stdout)
		text = strings.ReplaceAll(text, "\ufffd", `\ufffd`) // Whether this character is escaped depends on the version of Go.
		if want := `{"unit":0,"parameters":{"z":"007","status":"007"},"status":"accepted","reason":"",` + fields + "}\n"; text != want {
			t.Errorf("got %s, expected %s", text, want)
		}
	}
}

func TestConcatIsInUnitOrder(t *testing.T) {
	spool, err := NewSpool(4, "")
	if err != nil {
		t.Fatal(err)
	}
	for _, unit := range []uint64{3, 0, 2} {
		err = errors.Join(err, spool.Put(unit, &results.Result{Outcome: record.Outcome{Stdout: fmt.Append(nil, unit)}}))
	}
	var out strings.Builder
	if err := errors.Join(err, spool.Concat(&out, acceptedRows(4)), spool.Close()); err != nil || out.String() != "023" {
		t.Errorf("%q, %v", out.String(), err)
	}
}

func acceptedRows(units uint64) *results.Rows {
	rows := results.NewRows(units)
	for unit := range units {
		rows.Set(results.Row{Unit: unit, Status: ledger.Accepted})
	}
	return rows
}

func TestOnlyTheLastOutputOfAcceptedUnitsCounts(t *testing.T) {
	spool, err := NewSpool(2, "")
	if err != nil {
		t.Fatal(err)
	}
	defer spool.Close()
	for i, text := range []string{"a\nö\n", strings.Repeat("ö", maxCell), "a\n1\n"} {
		err = errors.Join(err, spool.Put(uint64(i%2), &results.Result{Outcome: record.Outcome{Stdout: []byte(text)}}))
	}
	rows := acceptedRows(2)
	rows.Clear()
	rows.Set(results.Row{Unit: 0, Status: ledger.Accepted})
	var stream, table strings.Builder
	if err := errors.Join(err, spool.Concat(&stream, rows), WriteCSV(&table, rows, results.NoParameters{}, spool)); err != nil {
		t.Fatal(err)
	}
	if stream.String() != "a\n1\n" || table.String() != "unit,status,reason,stdout\n0,accepted,,\"a\n1\"\n1,open,,\n" {
		t.Errorf("got %.80q and %.80q", &stream, &table)
	}
}

func TestSpoolReadsAResultFile(t *testing.T) {
	outcome := record.Outcome{Files: []record.File{{Path: "out/a.csv", Data: []byte("first")}, {Path: "out/b[1].txt", Data: []byte("second")}}}
	for from, want := range map[string]string{
		"./out/a.csv": "first", "out/*.csv": "first", "out/b[1].txt": "second",
		"out/*": `--from out/*: unit 0 has both "out/a.csv" and "out/b[1].txt"`,
		"a.csv": `--from a.csv: unit 0 has no such file, but has "out/a.csv"`,
	} {
		spool, err := NewSpool(1, from)
		if err != nil {
			t.Fatal(err)
		}
		var got strings.Builder
		if err := spool.Put(0, &results.Result{Outcome: outcome}); err != nil {
			got.WriteString(err.Error())
		}
		if err := errors.Join(spool.Concat(&got, acceptedRows(1)), spool.Close()); got.String() != want || err != nil {
			t.Errorf("%s: got %s, %v", from, &got, err)
		}
	}
}

type fixedParameters struct {
	columns []string
	rows    [][]string
}

func (p *fixedParameters) Columns() []string           { return p.columns }
func (p *fixedParameters) Values(unit uint64) []string { return p.rows[unit] }

func TestSpoolKeepsTheNoticesOfAFolder(t *testing.T) {
	f, err := results.Open(t.TempDir(), results.Job{Name: "notices", Units: 3})
	spool, spoolErr := NewSpool(3, "")
	if err != nil || spoolErr != nil {
		t.Fatal(err, spoolErr)
	}
	const message = "run.sh: 1: python: not found\n"
	for unit, stderr := range []string{"", message + jobs.OmissionLine("a file"), message + message} {
		err = errors.Join(err, f.Put(uint64(unit), &results.Result{Status: ledger.Accepted, Outcome: record.Outcome{Stderr: []byte(stderr)}}))
	}
	err = errors.Join(err, spool.PutFolder(f), spool.Close(), f.Close())
	want := results.Notices{MissingPrograms: []results.Notice{{Units: 2, FirstUnit: 1, Message: "python"}}}
	if got := spool.Notices(f.Rows()); !reflect.DeepEqual(got, want) || err != nil {
		t.Errorf("the spool has %+v, %v", got, err)
	}
}
