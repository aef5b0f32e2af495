package e2e_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

// inProject runs gridctl in a folder of its own, because the grid's folder has the agents' state.
func (g *grid) inProject(code int, args ...string) output {
	g.t.Helper()
	out := g.runIn(g.path("project"), "gridctl", args...)
	if out.code != code {
		g.t.Fatalf("gridctl %v: exit code %d, expected %d\nstdout: %s\nstderr: %s", args, out.code, code, out.stdout, out.stderr)
	}
	return out
}

// The README's command: a pandas script with a helper module, a requirements.txt and an empty folder for its figures.
func TestOneCommandGivesFiguresAndATable(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	needMicromamba(t)
	g := nativeGrid(t, 1)
	for _, folder := range []string{"project", "direct"} {
		if err := os.CopyFS(g.path(folder), os.DirFS(filepath.Join(examples, "delays"))); err != nil {
			t.Fatal(err)
		}
	}
	files := []string{"data/ATL.csv", "data/DFW.csv", "data/ORD.csv"}
	g.inProject(0, append([]string{"parallel", "--table", "worst.csv", "--rows", "python", "summary.py", "{}", ":::"}, files...)...)

	direct := func(args ...string) string {
		cmd := exec.CommandContext(g.ctx, args[0], args[1:]...)
		var stderr strings.Builder
		cmd.Dir, cmd.Stderr = g.path("direct"), &stderr
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%v: %v\n%s", args, err, &stderr)
		}
		return string(out)
	}
	direct("micromamba", "create", "-qy", "-p", g.path("env"), "--no-pyc", "--override-channels", "-c", "conda-forge", "pandas>=2.2")
	want := "unit,arg,destination,flights,minutes\n"
	for unit, file := range files {
		_, rows, _ := strings.Cut(direct(g.path("env", "bin", "python"), "summary.py", file), "\n")
		for row := range strings.Lines(rows) {
			want += fmt.Sprintf("%d,%s,%s", unit, file, row)
		}
		figure := strings.TrimSuffix(filepath.Base(file), ".csv") + ".svg"
		if g.read("project", "figures", figure) != g.read("direct", "figures", figure) {
			t.Errorf("%s differs from the direct run's", figure)
		}
	}
	if got := g.read("project", "worst.csv"); got != want || strings.Count(got, "\n") != 1+3*len(files) {
		t.Errorf("the table:\n%s\nexpected:\n%s", got, want)
	}

	// The direct runs have left charts in figures.
	g.put(g.path("direct", "worst.yaml"), "name: worst\ncommand: python summary.py ${file}\nenvironment: requirements.txt\nunits: {files: data/A*.csv}\n")
	for _, flags := range []string{"--wait", "--wait --replace --collect ."} {
		out := g.runIn(g.path("direct"), "gridctl", append([]string{"submit", "worst.yaml"}, strings.Fields(flags)...)...)
		if out.code != 0 || g.read("direct", "worst-results", "units", "000000", "out", "figures", "ATL.svg") != g.read("project", "figures", "ATL.svg") {
			t.Errorf("submit %s after a direct run: exit code %d\n%s", flags, out.code, out.stderr)
		}
	}
}

func TestProjectIsSubmittedAgain(t *testing.T) {
	t.Parallel()
	g := nativeGrid(t, 1)
	write := func(name, text string) { g.put(g.path("project", name), text) }
	const job = "name: count\ncommand: sh run.sh ${file} ${file.stem}\nunits: {files: data/*.txt}\nretries: 0\n"
	write("data/a.txt", "x\n")
	write("data/b.txt", "x\ny\n")
	write("counts/.gitkeep", "")
	write("header", "total\n")
	write("run.sh", `(echo lines; wc -l <"$1") >counts/$2.csv`)

	write("job.yaml", job+"outputs: ['*.csv']\n")
	const omission = `outputs "*.csv" matches no file; not in outputs: "counts/a.csv"`
	g.inProject(1, "submit", "job.yaml", "--wait").says(t, omission, "run the job again with --replace")
	g.inProject(0, "status", "count").says(t, omission)

	write("job.yaml", job+"outputs: [counts]\nrequired_outputs: [counts/*.csv]\n")
	g.inProject(1, "submit", "job.yaml", "--wait").says(t, "--replace")
	g.inProject(0, "submit", "job.yaml", "--wait", "--replace", "--collect", "all", "--table", "t.csv", "--rows", "--from", "counts/*")
	if got := g.read("project", "t.csv") + g.read("project", "all", "counts", "b.csv"); got != "unit,file,file.stem,lines\n0,data/a.txt,a,1\n1,data/b.txt,b,2\nlines\n2\n" {
		t.Errorf("the table and a file:\n%s", got)
	}

	write("run.sh", "cat ./header")
	g.inProject(3, "submit", "job.yaml", "--wait", "--replace").says(t, `"header"`, " to inputs", "the old results stay")
	write("run.sh", "true")
	g.inProject(3, "submit", "job.yaml", "--wait", "--replace", "--table", "t.csv").says(t, `did not write "counts/*.csv", which is in required_outputs`)
	if got := g.read("project", "count-results", "units", "000000", "out", "counts", "a.csv"); got != "lines\n1\n" || !strings.Contains(g.read("project", "t.csv"), "b,2") {
		t.Errorf("the old result is %q", got)
	}
}

func TestParallelDeliversOutputAndFiles(t *testing.T) {
	t.Parallel()
	g := nativeGrid(t, 1)
	g.put(g.path("project", "data", "a b.txt"), "2\n1\n")
	g.put(g.path("project", "data", "c.txt"), "4\n3\n")
	g.put(g.path("project", "data", "c.csv"), "a\n")
	g.put(g.path("project", "sorted", "c"), "mine")
	args := []string{"sort {} >sorted/{/.}; echo {#}", ":::", "data/a b.txt", "data/c.txt"}

	g.inProject(0, append([]string{"parallel", "--local", "--replace"}, args...)...)
	g.put(g.path("project", "sorted", "c"), "mine")
	g.inProject(1, append([]string{"parallel"}, args...)...).says(t, `not collected: "sorted/c"`, "--replace")
	kept, err := filepath.Glob(g.path("project", "parallel-results-*"))
	if got := g.read("project", "sorted", "c"); got != "mine" || len(kept) != 1 || err != nil {
		t.Errorf("the user's file has %q, and the results folders are %v, %v", got, kept, err)
	}
	out := g.inProject(0, append([]string{"parallel", "--replace"}, args...)...)
	if got := out.stdout + g.read("project", "sorted", "a b") + g.read("project", "sorted", "c"); got != "1\n2\n1\n2\n3\n4\n" {
		t.Errorf("the output and the files are %q", got)
	}

	g.inProject(3, "parallel", "--local", "echo on {} >&2; exit {}", ":::", "0", "7").says(t, "on 0\non 7\n", "exit code 7")
	g.inProject(1, "parallel", "--local", "--table", "data/c.csv", "cat", ":::", "data/c.csv").says(t, "data/c.csv exists")
	g.inProject(0, "parallel", "--local", "--table", "t.csv", "--rows", "--from", "r", `printf 'n\n%s\n' {} >r`, ":::", "5", "6")
	if got := g.read("project", "t.csv"); got != "unit,arg,n\n0,5,5\n1,6,6\n" {
		t.Errorf("the table is %q", got)
	}
	g.inProject(1, "parallel", "--local", "--table", "bytes.csv", `echo note {} >&2; printf '\377'`, ":::", "1").
		says(t, "note 1\n", "bytes.csv would lack some bytes", "results stay in parallel-results-")
	g.inProject(2, "parallel", "-X", "echo", ":::", "a").says(t, "does not support the option -X", "-N gives")
	g.inProject(0, append([]string{"parallel", "--save", "job.yaml"}, args...)...)
	g.inProject(1, append([]string{"parallel", "--save", "job.yaml"}, args...)...).says(t, "job.yaml exists")
	g.inProject(0, "run", "job.yaml", "--collect", ".").says(t, "collected 2 files")
}

// A unit does not return an input that it leaves unchanged, so the second job's results lack the files of the first.
func TestCollectKeepsFilesThatHaveBecomeInputs(t *testing.T) {
	t.Parallel()
	g := nativeGrid(t, 1)
	g.put(g.path("project", "job.yaml"), "name: grow\ncommand: [sh, -c, 'test -e \"$GRID_PARAM_file.done\" || echo x >\"$GRID_PARAM_file.done\"']\n"+
		"units: {files: data/*.txt}\ninputs: [data/*.done]\n")
	g.put(g.path("project", "data", "first.done"), "")
	for i, command := range [][]string{{"submit", "--wait"}, {"submit", "--wait"}, {"run"}} {
		g.put(g.path("project", "data", fmt.Sprint(i, ".txt")), "")
		g.inProject(0, append(command, "job.yaml", "--collect", ".", "--replace")...)
		for earlier := range i + 1 {
			if got := g.read("project", "data", fmt.Sprint(earlier, ".txt.done")); got != "x\n" {
				t.Errorf("after job %d, the file of job %d has %q", i, earlier, got)
			}
		}
	}
}

func TestACopyOfAnInputIsReportedAsStale(t *testing.T) {
	t.Parallel()
	g := nativeGrid(t, 0)
	g.put(g.path("project", "data", "a.txt"), "a")
	const job = "name: copy\nunits: {files: data/*.txt}\ncommand: "
	g.put(g.path("project", "job.yaml"), job+"cp ${file} .")
	g.inProject(0, "run", "job.yaml", "--collect", "mid")
	g.put(g.path("project", "job.yaml"), job+"test -f ${file}")
	g.inProject(0, "run", "job.yaml", "--collect", "mid", "--replace").says(t, `mid still has 1 file from earlier results, such as "a.txt"`)
}
