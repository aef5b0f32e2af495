package workbook_test

import (
	"archive/zip"
	"bytes"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/xuri/excelize/v2"

	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/draft/jobfile/jobfiletest"
	"idlegrid/coordinator/internal/submitter/draft/workbook"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

const sheetPart = "xl/worksheets/sheet1.xml"

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func save(t testing.TB, f *excelize.File) []byte {
	t.Helper()
	buffer, err := f.WriteToBuffer()
	check(t, err)
	return buffer.Bytes()
}

// withParts returns a small workbook in which some parts are replaced or added.
func withParts(t testing.TB, parts map[string]string) []byte {
	t.Helper()
	f := excelize.NewFile()
	check(t, f.SetCellValue("Sheet1", "A1", "id"))
	data := save(t, f)
	original, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	check(t, err)
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	for _, part := range original.File {
		if _, replaced := parts[part.Name]; !replaced {
			check(t, w.Copy(part))
		}
	}
	for name, content := range parts {
		part, err := w.Create(name)
		check(t, err)
		_, err = io.WriteString(part, content)
		check(t, err)
	}
	check(t, w.Close())
	return out.Bytes()
}

func sheetXML(rows string) string {
	return "<worksheet><sheetData>" + rows + "</sheetData></worksheet>"
}

func TestCellsAreReadAsPlainValues(t *testing.T) {
	builtIn := func(id int) excelize.Style { return excelize.Style{NumFmt: id} }
	custom := func(code string) excelize.Style { return excelize.Style{CustomNumFmt: &code} }
	cells := []struct {
		value any
		style excelize.Style
		want  string
	}{
		{0.30000000000000004, builtIn(0), "0.3"},
		{0.123456789012, excelize.Style{Font: &excelize.Font{Bold: true}}, "0.123456789012"},
		{123456789012345, builtIn(11), "123456789012345"},
		{1234.567, builtIn(4), "1234.567"},
		{0.25, builtIn(9), "0.25"},
		{-1.5, custom(`0.0 "days";[Red]\-0.0\ \m`), "-1.5"},
		{7, custom("000"), "007"},
		{"007", builtIn(14), "007"},
		{"1.50", builtIn(2), "1.50"},
		{true, builtIn(0), "TRUE"},
		{45352, builtIn(14), "2024-03-01"},
		{45352, custom(`[$-407]dd\.mm\.yy`), "2024-03-01"},
		{45352.75, builtIn(22), "2024-03-01 18:00:00"},
		{0.75, builtIn(18), "18:00:00"},
		{1.5, custom("[h]:mm"), "36:00:00"},
		{7.5, custom("000"), "007.5"},
		{-7, custom("000"), "-007"},
		{12.5, custom("0.0 m"), "12.5"},
		{12.5, custom("#,##0 h"), "12.5"},
		{45352.75, builtIn(14), "2024-03-01 18:00:00"},
		{45352.75, builtIn(20), "2024-03-01 18:00:00"},
		{1.5, builtIn(20), "36:00:00"},
		{1.5 / 86400, builtIn(21), "00:00:01.500"},
		{0.5, custom("mm:ss.0"), "12:00:00.000"},
		{-3, builtIn(14), "-3"},
	}
	f := excelize.NewFile()
	for i, cell := range cells {
		name, err := excelize.CoordinatesToCellName(1, i+1)
		check(t, err)
		style, err := f.NewStyle(&cell.style)
		check(t, err)
		check(t, f.SetCellValue("Sheet1", name, cell.value))
		check(t, f.SetCellStyle("Sheet1", name, name, style))
	}
	rows, notes, err := workbook.Read(save(t, f), "")
	if err != nil || notes != nil || len(rows) != len(cells) {
		t.Fatal(rows, notes, err)
	}
	for i, cell := range cells {
		if !slices.Equal(rows[i], []string{cell.want}) {
			t.Errorf("row %d, %v: got %q, want %q", i+1, cell.value, rows[i], cell.want)
		}
	}
}

func TestJobReadsASheet(t *testing.T) {
	f := excelize.NewFile()
	for _, name := range []string{"March", "April"} {
		_, err := f.NewSheet(name)
		check(t, err)
		check(t, f.SetSheetRow(name, "B2", &[]any{"month", "rate"}))
		check(t, f.SetSheetRow(name, "B4", &[]any{name, 0.25}))
	}
	f.SetActiveSheet(1)
	check(t, f.SetSheetVisible("Sheet1", false))
	check(t, f.SetRowVisible("April", 4, false))
	dir := t.TempDir()
	check(t, os.WriteFile(filepath.Join(dir, "runs.xlsx"), save(t, f), 0o600))
	load := func(units string) (*jobfile.Spec, error) {
		return jobfiletest.Read("name: j\ncommand: e ${rate}\nunits: "+units, dir)
	}
	for _, test := range []struct{ units, month, note string }{
		{"{table: runs.xlsx}", "March", `only the first sheet, "March", is read`},
		{"{table: runs.xlsx, sheet: april}", "April", "row 4 is hidden"},
	} {
		spec, err := load(test.units)
		check(t, err)
		want := []manifest.Column{{Name: "month", Values: []string{test.month}}, {Name: "rate", Values: []string{"0.25"}}}
		if !reflect.DeepEqual(spec.Table.Columns, want) || len(spec.Notes) != 1 || !strings.Contains(spec.Notes[0], test.note) {
			t.Errorf("%s: %q, notes %q", test.units, spec.Table.Columns, spec.Notes)
		}
	}
	if _, err := load("{table: runs.xlsx, sheet: May}"); err == nil || !strings.Contains(err.Error(), "its sheets are March, April") {
		t.Errorf("an unknown sheet: %v", err)
	}
	if _, err := load("{table: runs.xlsx, sheet: Sheet1}"); err == nil || !strings.Contains(err.Error(), "has no header row") {
		t.Errorf("an empty sheet: %v", err)
	}
	if _, err := load("{table: runs.xlsx, parameters: {rate: 1}}\nargs: ['${dose}']"); err == nil || !strings.Contains(err.Error(), `has no column "dose"; only the first sheet`) {
		t.Errorf("the table is on a later sheet: %v", err)
	}
}

func TestUncalculatedFormulas(t *testing.T) {
	const header = `<row><c t="str"><v>id</v></c><c t="str"><v>dose</v></c></row>`
	for _, test := range []struct{ stale, saved, column, want string }{
		{"1", "0", "dose", "has a formula in cell B2"},
		{"0", "", "dose", "has a formula in cell B2"},
		{"1", "0", "id", "0; runs.xlsx: the formula in cell B2 was not calculated"},
		{"0", "42", "dose", "42; "},
	} {
		dir := t.TempDir()
		check(t, os.WriteFile(filepath.Join(dir, "runs.xlsx"), withParts(t, map[string]string{
			sheetPart: sheetXML(header + "<row><c><v>1</v></c><c><f>2*21</f><v>" + test.saved + "</v></c></row>"),
			"xl/workbook.xml": `<workbook xmlns="` + excelize.NameSpaceSpreadSheet.Value + `" xmlns:r="` + excelize.SourceRelationship.Value +
				`"><sheets><sheet name="Sheet1" sheetId="1" r:id="rId1"/></sheets><calcPr fullCalcOnLoad="` + test.stale + `"/></workbook>`,
		}), 0o600))
		job := "name: j\ncommand: e ${" + test.column + "}\nunits: {table: runs.xlsx}"
		var got string
		if spec, err := jobfiletest.Read(job, dir); err != nil {
			got = err.Error()
		} else {
			got = spec.Table.Columns[1].Values[0] + "; " + strings.Join(spec.Notes, "; ")
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

func TestBadWorkbooksAreRefused(t *testing.T) {
	sharedText := func(size int) string {
		return `<sst xmlns="` + excelize.NameSpaceSpreadSheet.Value + `"><si><t>` + strings.Repeat("x", size) + "</t></si></sst>"
	}
	const sharedCell = `<c t="s"><v>0</v></c>`
	for want, data := range map[string][]byte{
		"has a password":         []byte("\xd0\xcf\x11\xe0"),
		"not a valid zip":        withParts(t, nil)[:200],
		"another zip file":       append([]byte("PK\x05\x06"), make([]byte, 18)...),
		"sheet1.xml: XML syntax": withParts(t, map[string]string{sheetPart: "<worksheet><sheetData><row><c><v>1</v></c></row><row"}),
		"32 MiB when unpacked":   withParts(t, map[string]string{"xl/media/zeros": strings.Repeat("\x00", 32<<20)}),
		"XML elements":           withParts(t, map[string]string{"xl/styles.xml": strings.Repeat("<a/>", 2_000_001)}),
		"4000000 cells":          withParts(t, map[string]string{sheetPart: sheetXML(strings.Repeat(`<row><c r="XFD1"><v>1</v></c></row>`, 250))}),
		"16 MiB of text":         withParts(t, map[string]string{"xl/sharedStrings.xml": sharedText(1 << 20), sheetPart: sheetXML(strings.Repeat("<row>"+sharedCell+"</row>", 17))}),
		"times its widest row":   withParts(t, map[string]string{"xl/sharedStrings.xml": sharedText(1 << 20), sheetPart: sheetXML("<row>" + strings.Repeat(sharedCell, 300) + "</row>")}),
	} {
		if _, _, err := workbook.Read(data, ""); err == nil || !strings.Contains(err.Error(), want) || jobs.HintOf(err) == "" {
			t.Errorf("got %v, want %s and a hint", err, want)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add(`<row r="2"><c r="B2" s="1"><v>45352.5</v></c><c t="s"><v>0</v></c><c t="inlineStr"><is><t>a</t></is></c></row>`,
		`<numFmts><numFmt numFmtId="164" formatCode="d.m.yy h:mm"/></numFmts><cellXfs><xf/><xf numFmtId="164"/></cellXfs>`)
	f.Fuzz(func(t *testing.T, rows, styles string) {
		data := withParts(t, map[string]string{sheetPart: sheetXML(rows), "xl/styles.xml": `<styleSheet xmlns="` + excelize.NameSpaceSpreadSheet.Value + `">` + styles + "</styleSheet>"})
		if _, _, err := workbook.Read(data, ""); err != nil && (jobs.KindOf(err) != jobs.Invalid || jobs.HintOf(err) == "") {
			t.Fatalf("%v is no message for a user", err)
		}
	})
}
