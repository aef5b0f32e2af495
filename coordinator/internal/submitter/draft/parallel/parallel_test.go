package parallel

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/plan"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func inProject(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.CopyFS(".", fstest.MapFS{
		"fit.py": {Data: []byte("import helpers")}, "helpers.py": {}, "data/a.csv": {}, "data/a.idx": {}, "data/b c.csv": {}, "data/b c.idx": {},
		folders.TemporaryResultsPrefix + "failed/job.json": {},
		"parallel-results-abc234/job.json":                 {},
		"out/2020/a.txt":                                   {}, "list.txt": {Data: []byte("one\ntwo words\n")}, "windows.txt": {Data: []byte("\xff\xfea\x00\r\x00\n\x00")},
	}))
}

// The user may have chosen a folder of the project for a job's results. Without it, a script that ignores a failed write would lose files.
func TestUnitsCanWriteIntoAResultsFolder(t *testing.T) {
	inProject(t)
	must(t, os.CopyFS(".", fstest.MapFS{"fit-results/job.json": {}, "fit-results/units/000000/stdout": {}}))
	if got := planOf(t, "cat {} >fit-results/{/}¦:::¦data/a.csv", Options{}).Manifest.Folders; !slices.Contains(got, "fit-results") {
		t.Errorf("the folders %q lack fit-results", got)
	}
}

func TestALineSendsOnlyTheFoldersThatItMentions(t *testing.T) {
	inProject(t)
	must(t, os.CopyFS(".", fstest.MapFS{"layoffs/list.txt": {}}))
	for line, want := range map[string]string{"gzip¦:::¦data/a.csv": "", "sort {} >out/{/}¦:::¦data/a.csv": "out/2020"} {
		if got := strings.Join(planOf(t, line, Options{}).Manifest.Folders, " "); got != want {
			t.Errorf("%s sends the folders %q", line, got)
		}
	}
}

// planOf translates a command line, whose arguments are separated by "¦".
func planOf(t *testing.T, line string, o Options) *plan.Plan {
	t.Helper()
	j, err := Translate(strings.Split(line, "¦"), strings.NewReader("x\ny z\n"), o)
	must(t, err)
	d, _ := draftOf(t, j)
	return planFor(t, d.Spec)
}

// draftOf prepares a job without solving packages. It also returns all warnings and notes.
func draftOf(t *testing.T, j *Job) (_ *draft.Draft, warnings []string) {
	t.Helper()
	warnings = slices.Clone(j.Warnings)
	notify := func(n notice.Notice) {
		if (n.Kind == notice.Warning || n.Kind == notice.Note) && n.Text != "" && !strings.HasPrefix(n.Text, "not sent, ") && !strings.Contains(n.Text, "may be private") {
			warnings = append(warnings, n.Text)
		}
	}
	d, err := draft.Prepare(t.Context(), draft.Source{Line: &j.Line}, draft.Options{Purpose: draft.Save, Notify: notify, Folder: draft.FolderOptions{Send: new(false)}})
	if err != nil {
		t.Fatalf("%v\n%s", err, yamlOf(t, j))
	}
	d.Warn(d.Contents(nil), notify)
	return d, warnings
}

func yamlOf(t *testing.T, j *Job) string {
	t.Helper()
	text, err := j.Definition.YAML()
	must(t, err)
	return string(text)
}

func planFor(t *testing.T, spec *jobfile.Spec) *plan.Plan {
	t.Helper()
	build, err := spec.Build(jobs.KeyID{1}, time.Now())
	must(t, err)
	p, err := plan.Open(build.Manifest, build.ReadBlob)
	must(t, err)
	return p
}

func runUnits(t *testing.T, p *plan.Plan) string {
	t.Helper()
	var out strings.Builder
	for n := range p.Manifest.Units {
		u, err := p.Unit(n)
		must(t, err)
		cmd := exec.CommandContext(t.Context(), u.Args[0], u.Args[1:]...)
		cmd.Stdout, cmd.Env = &out, os.Environ()
		for _, v := range u.Env {
			cmd.Env = append(cmd.Env, v.Name+"="+v.Value)
		}
		must(t, cmd.Run())
	}
	return out.String()
}

func TestFilesOfTheFirstUnit(t *testing.T) {
	inProject(t)
	const files = "¦:::¦data/a.csv¦data/b c.csv"
	for line, want := range map[string]string{
		"python¦fit.py¦{}¦new/{/.}.csv" + files:               "fit.py helpers.py | data/a.csv | ",
		"cat¦--index={.}.idx¦list.txt" + files:                "list.txt | data/a.idx | ",
		"python fit.py <{} >out/2020/{/.}.txt" + files:        "fit.py helpers.py | data/a.csv | out/2020",
		"cat $PWD/list.txt {}" + files:                        "list.txt | data/a.csv | ",
		":::¦python fit.py <list.txt >new.txt¦cat data/a.csv": "data/a.csv fit.py helpers.py list.txt |  | ",
		"jq '{id,data}' {list,no}.txt¦:::¦1":                  "list.txt |  | data",
		"echo x >>{}¦:::¦list.txt":                            " | list.txt | ",
		"cat {}/*.idx¦:::¦data":                               " | data/a.idx data/b c.idx | ",
		"ls¦data¦data/a.csv¦.¦/dev/null¦{#}" + files:          "data/a.csv data/a.idx data/b c.csv data/b c.idx |  | ",
		"cat¦:::¦not-a-file¦list.txt¦::::¦windows.txt":        "list.txt |  | ",
	} {
		p := planOf(t, line, Options{})
		u, err := p.Unit(0)
		must(t, err)
		paths := func(inputs []manifest.Input) string {
			var names []string
			for _, in := range inputs {
				names = append(names, in.Path)
			}
			return strings.Join(names, " ")
		}
		if got := paths(p.Shared()) + " | " + paths(u.Inputs) + " | " + strings.Join(p.Manifest.Folders, " "); got != want {
			t.Errorf("%s:\ngot  %s\nwant %s", line, got, want)
		}
	}
}

func TestJobFile(t *testing.T) {
	inProject(t)
	j, err := Translate([]string{"python", "fit.py", "::::", "windows.txt"}, nil,
		Options{Packages: []string{"python=3.12,numpy>=1,<3", "pandas"}, Inputs: []string{"*.py"}, Group: "hr", Memory: "2GiB", Timeout: time.Hour})
	must(t, err)
	draftOf(t, j)
	const want = `name: "parallel"
command: ["python", "fit.py", "${arg}"]
packages: ["python=3.12", "numpy>=1,<3", "pandas"]
inputs: ["*.py"]
group: "hr"
memory: "2GiB"
timeout: "1h0m0s"
units:
  parameters:
    arg: ["a"]
`
	if yamlOf(t, j) != want || len(j.Notes)+len(j.Warnings) != 0 {
		t.Errorf("%q\n%s", j.Notes, yamlOf(t, j))
	}
}

func TestLinesOfValues(t *testing.T) {
	t.Chdir(t.TempDir())
	for text, want := range map[string]struct{ values, note string }{
		"a\rb\r":   {`["a", "b"]`, ""},
		"a\r\nb":   {`["a", "b"]`, ""},
		"a\nb \n":  {`["a", "b "]`, `line 2 of standard input is passed as it is: "b "`},
		"a\nb\n\n": {`["a", "b", ""]`, `line 3 of standard input is passed as it is: ""`},
	} {
		j, err := Translate([]string{"echo"}, strings.NewReader(text), Options{})
		if must(t, err); !strings.Contains(yamlOf(t, j), want.values) || strings.Join(j.Warnings, "") != want.note {
			t.Errorf("%q: %q\n%s", text, j.Notes, yamlOf(t, j))
		}
	}
}

func TestEnvironmentOfTheProject(t *testing.T) {
	for _, c := range []struct{ requirements, pyproject, want string }{
		{"", "[tool.ruff]\nline-length = 100", ""},
		{"# none", "[project]\nrequires-python = '>=3.9'\ndependencies = []", ""},
		{"", "[tool.poetry.dependencies]\npython = '^3.9'", ""},
		{"", "[tool.poetry.dependencies]\nnumpy = '^2'", "pyproject.toml"},
		{"", "[project]\ndependencies = ['numpy']", "pyproject.toml"},
		{"", "[project", "pyproject.toml"},
		{"-r base.txt", "", "requirements.txt"},
	} {
		t.Chdir(t.TempDir())
		must(t, os.CopyFS(".", fstest.MapFS{"requirements.txt": {Data: []byte(c.requirements)}, "pyproject.toml": {Data: []byte(c.pyproject)}}))
		j, err := Translate([]string{"python3", ":::", "1"}, nil, Options{})
		must(t, err)
		_, err = draft.Prepare(t.Context(), draft.Source{Line: &j.Line}, draft.Options{Purpose: draft.Save, Notify: func(notice.Notice) {}})
		if got := j.Definition.Packages.Environment; got != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestRefusals(t *testing.T) {
	inProject(t)
	t.Chdir("data")
	for line, want := range map[string]string{
		"echo $PARALLEL_JOBSLOT ::: a": "GNU parallel's $PARALLEL_JOBSLOT is not supported",
		"echo {%} ::: a":               "GNU parallel's {%} is not supported",
		"echo {=s/a/b/=} ::: a":        "GNU parallel's {=s/a/b/=} is not supported",
		"echo {2} ::: a":               "numbered from 1 to 1",
		"eval echo {} ::: a;b":         "could become shell syntax",
		"echo $(({}+1)) ::: a[$(b)]":   "could become shell syntax",
		"echo :::":                     "nothing follows :::",
		"echo":                         "standard input has no values",
		"echo :::: missing":            "missing",
		"::: a ::: b":                  "there is no command",
		"echo ::: \xff":                "not UTF-8",
	} {
		_, err := Translate(strings.Fields(line), strings.NewReader(""), Options{})
		if jobs.KindOf(err) != jobs.Invalid || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func FuzzParseCommand(f *testing.F) {
	f.Add(`echo "{1/.}" '{}' ${x} {#} >{//}/a`)
	f.Add(" ")
	f.Add("echo {} &00\xe600")
	f.Fuzz(func(t *testing.T, line string) {
		if c, err := parseCommand(line, oneValue("a"), false); err == nil && len(c.argv) == 0 {
			t.Error("no command")
		}
	})
}

func oneValue(value string) *values {
	return &values{Table: manifest.Table{Columns: []manifest.Column{{Name: "arg", Values: []string{value}}}}, least: 1}
}

func TestExportedFunctionsAreSentOnlyIfCalled(t *testing.T) {
	inProject(t)
	t.Setenv("BASH_FUNC_outer%%", "() { inner \"${1}\"; }")
	t.Setenv("BASH_FUNC_inner%%", "() { echo \"<$1>\"; }")
	t.Setenv("BASH_FUNC_secret%%", "() { true; }")
	var names []string
	for _, v := range planOf(t, "outer¦secret¦:::¦a", Options{}).Manifest.Env {
		names = append(names, v.Name)
	}
	if got := strings.Join(names, " "); got != "BASH_FUNC_inner%% BASH_FUNC_outer%% PARALLEL_ARG" {
		t.Errorf("got %s", got)
	}
}

func TestSettingsOfTheJob(t *testing.T) {
	inProject(t)
	t.Setenv("FACTOR", "${3}")
	p := planOf(t, "echo¦:::¦a", Options{Cores: 2, Reuse: true, SuccessCodes: []string{"0", "1"}, Tries: 1, Halt: "soon,fail=5", Env: []string{"FACTOR", "B="}})
	u, err := p.Unit(0)
	must(t, err)
	m := p.Manifest
	if got := fmt.Sprint(m.Cores, m.Reuses(), m.SuccessCodes, m.Retries, m.MaxFailures, u.Env[:2]); got != "2 true [0 1] 0 5 [{B } {FACTOR ${3}}]" {
		t.Errorf("got %s", got)
	}
}
