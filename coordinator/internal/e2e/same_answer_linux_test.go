package e2e_test

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"image"
	"image/png"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

// Without its world file, GDAL puts a map at (0, 0) and reports no error.
func TestGDALKeepsCoordinates(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	needPrograms(t, "gdal_translate")
	g := nativeGrid(t, 1)
	var picture bytes.Buffer
	if err := png.Encode(&picture, image.NewGray(image.Rect(0, 0, 3, 2))); err != nil {
		t.Fatal(err)
	}
	for _, folder := range []string{"project", "direct"} {
		for i, name := range []string{"a", "b"} {
			g.put(g.path(folder, "maps", name+".png"), picture.String())
			g.put(g.path(folder, "maps", name+".pgw"), fmt.Sprintf("10\n0\n0\n-10\n%d05\n5600005\n", 4400+i))
		}
	}
	out := g.inProject(0, "parallel", "gdal_translate", "-q", "-of", "XYZ", "{}", "{/.}.xyz", ":::", "maps/a.png", "maps/b.png")
	mustBash(t, g.path("direct"), "for m in a b; do gdal_translate -q -of XYZ maps/$m.png $m.xyz; done")
	got, want := listTree(t, g.path("project")), listTree(t, g.path("direct"))
	if got != want || !strings.Contains(got, "440105 5600005") || strings.Contains(out.stderr, "warning") {
		t.Errorf("%s\ngot:\n%s\nwant:\n%s", out.stderr, got, want)
	}
}

func TestSQLiteCountsTheRowsInItsLog(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	needPrograms(t, "sqlite3")
	g := nativeGrid(t, 1)
	g.put(g.path("project", "job.yaml"), "name: rows\ncommand: sqlite3 ${file} 'select count(*) from t'\nunits: {files: db/*.db}\nreuse: true\n")
	dir := g.path("project")
	mustBash(t, dir, makeDatabase+"database db/a.db 10; database db/b.db 5000")
	before := listTree(t, dir)
	got := g.inProject(0, "parallel", "sqlite3 {} 'select count(*) from t'", ":::", "db/a.db", "db/b.db")
	if got.stdout != "10\n5000\n" || strings.Contains(got.stderr, "warning") || listTree(t, dir) != before {
		t.Errorf("got %q\n%s", got.stdout, got.stderr)
	}
	for _, run := range []struct{ change, reused string }{
		{":", "0 of 2"},
		{`sqlite3 db/a.db '.dbconfig no_ckpt_on_close on' 'insert into t values (1)'`, "1 of 2"}, // Only the log changes.
	} {
		mustBash(t, dir, run.change)
		g.inProject(0, "submit", "job.yaml", "--wait", "--replace").says(t, run.reused)
		got := mustBash(t, dir, "cat rows-results/units/*/stdout")
		if want := mustBash(t, dir, "for f in db/*.db; do sqlite3 -readonly $f 'select count(*) from t'; done"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestSplitCSVKeepsQuotedLineBreaks(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	needPrograms(t, "sqlite3")
	g := nativeGrid(t, 2)
	rows := [][]string{{"id", "comment"}}
	for i := range 5000 {
		rows = append(rows, []string{fmt.Sprint(i), strings.Repeat("a \"line\",\n", i%7)})
	}
	var text strings.Builder
	if err := csv.NewWriter(&text).WriteAll(rows); err != nil {
		t.Fatal(err)
	}
	g.put(g.path("project", "big.csv"), text.String())
	g.put(g.path("project", "lengths.sh"), `sqlite3 -csv :memory: '.import /dev/stdin t' 'select id, length(comment) from t'`)
	g.put(g.path("project", "job.yaml"), "name: split\ncommand: sh lengths.sh\nunits: {split: big.csv, block: 2KiB}\nverify: 5%\n")
	want := mustBash(t, g.path("project"), "sh lengths.sh <big.csv")

	g.inProject(0, "submit", "job.yaml", "--wait").says(t, "units accepted")
	fromJob := mustBash(t, g.path("project"), "cat split-results/units/*/stdout")
	oneLine := g.inProject(0, "parallel", "--pipepart", "-a", "big.csv", "--header", ":", "--block", "50k", "sh", "lengths.sh")
	if fromJob != want || oneLine.stdout != want || strings.Count(want, "\n") != len(rows)-1 {
		t.Errorf("got %d and %d lines, want %d", strings.Count(fromJob, "\n"), strings.Count(oneLine.stdout, "\n"), strings.Count(want, "\n"))
	}
}

// The workflow of use-results.md: the second step must not read the files of inputs that are gone.
func TestTwoStepsAfterTheInputsShrink(t *testing.T) {
	t.Parallel()
	g := nativeGrid(t, 1)
	write := func(name, text string) { g.put(g.path("project", name), text) }
	write("raw/a.txt", "2\n1\n")
	write("raw/b.txt", "30\n")
	write("clean.yaml", "name: clean\ncommand: sort -o ${file.stem}.txt ${file}\nunits: {files: raw/*.txt}\nreuse: true\n")
	write("count.yaml", "name: count\ncommand: wc -l ${file}\nunits: {files: clean/*.txt}\nreuse: true\n")
	for _, want := range []string{"2 clean/a.txt\n1 clean/b.txt\n", "2 clean/a.txt\n"} {
		first := g.inProject(0, "submit", "clean.yaml", "--wait", "--replace", "--collect", "clean")
		g.inProject(0, "submit", "count.yaml", "--wait", "--replace", "--table", "counts.csv")
		got := mustBash(t, g.path("project"), "cat count-results/units/*/stdout; rm -f raw/b.txt")
		if got != want || strings.Contains(first.stderr, "warning") {
			t.Errorf("got %q, want %q\n%s", got, want, first.stderr)
		}
	}
}
