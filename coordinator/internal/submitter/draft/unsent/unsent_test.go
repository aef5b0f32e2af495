package unsent

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func newFolder(t testing.TB, names string) string {
	t.Helper()
	files, dir := fstest.MapFS{}, t.TempDir()
	for name := range strings.FieldsSeq(names) {
		files[name] = &fstest.MapFile{}
	}
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	return dir
}

// find returns the names of the missing things, with a ? after those that may be outputs.
func find(j Job, env Environment) string {
	var names []string
	for _, m := range Find(j, env) {
		if m.MayBeOutput != "" {
			m.Name += "?"
		}
		names = append(names, m.Name)
	}
	return strings.Join(names, " ")
}

const projectFiles = "settings.ini data/may.csv data/june.csv conf/a.yaml conf/deep/b.yaml out/may.txt report.csv .env src/local.json run.log"

func TestMentionsInScripts(t *testing.T) {
	dir := newFolder(t, projectFiles)
	env := parseEnvironment([]string{"FACTOR=3", "SENT=1", "HOME=" + dir, "PATH=/bin", "OMP_NUM_THREADS=8", "LANG=de_DE.UTF-8", "TZ=UTC", "BASH_FUNC_mine%%=() { :; }"})
	for _, c := range []struct{ name, text, want string }{
		{"a.py", `settings.read("settings.ini"); glob.glob("data/*.csv"); os.environ.get("FACTOR", "1")`, "data/*.csv settings.ini? FACTOR"},
		{"a.py", `os.environ["FACTOR"]; os.getenv('UNSET'); os.getenv("SENT"); os.getenv("OMP_NUM_THREADS")`, "FACTOR"},
		{"a.py", `if "FACTOR" in os.environ: pass`, "FACTOR"},
		{"a.py", `os.environ["FACTOR"] = "2"`, ""},
		{"a.py", "# see settings.ini or 'settings.ini'\n'''\n\"settings.ini\"\n'''\nx = 1", ""},
		{"a.py", `open(os.path.join("conf", "a.yaml")); Path("conf") / "deep" / "b.yaml"`, "conf/a.yaml? conf/deep/b.yaml?"},
		{"a.py", `os.listdir("data")`, "data"},
		{"a.py", `Path("data").iterdir()`, "data"},
		{"a.py", `Path("conf").rglob("*.yaml")`, "conf/**/*.yaml?"},
		{"a.py", `Path("data").glob("*.csv")`, "data/*.csv"},
		{"a.py", `glob.glob("*.ini")`, "*.ini?"},
		{"a.py", `folder.glob("*.csv"); name.endswith("*.csv"); f"{stem}.csv"`, ""},
		{"a.py", `open(f"data/{month}.csv"); os.path.join("data", name)`, ""},
		{"a.py", `open(f"conf/{name}.yaml"); open("conf/deep/%s.yaml" % name)`, ""},
		{"a.py", `load(os.path.join("conf", name))`, ""},
		{"a.py", "df.to_csv('report.csv')\nopen(\"run.log\", \"w\")\nos.makedirs('out')\nplt.savefig(f'out/{x}.txt')", "report.csv? run.log?"},
		{"a.py", "row['conf']\n{'conf': 1}\nkind == 'conf'\n'.'.join(x)\nx.split('.')\nx.split('/')", ""},
		{"a.py", "os.makedirs('conf', exist_ok=True)\nos.listdir('conf')", "conf?"},
		{"a.sh", "mkdir -p conf; cat conf/a.yaml", "conf/a.yaml?"},
		{"a.py", "from dotenv import load_dotenv", ".env?"},
		{"src/a.py", `Path(__file__).parent / "local.json"`, "src/local.json?"},
		{"a.py", `open("~/settings.ini"); open("/etc/passwd"); open("/nowhere/a.txt"); "/tmp"; "../"; f"/tmp/{x}"; f"/{a}/{b}"`, "~/settings.ini"},
		{"a.R", `x <- read.csv("report.csv"); list.files("conf"); Sys.getenv("FACTOR")`, "conf? report.csv? FACTOR"},
		{"a.R", `write.csv(x, "report.csv")`, "report.csv?"},
		{"a.pl", `my $f = $ENV{FACTOR};`, "FACTOR"},
		{"a.sh", `echo ${FACTOR:-1} $UNSET $HOME $PATH $SENT`, "FACTOR"},
		{"a.sh", "FACTOR=2\necho $FACTOR", ""},
		{"a.sh", "FACTOR=${FACTOR:-1}", "FACTOR"},
		{"a.sh", "echo $((FACTOR * 2))", "FACTOR"},
		{"a.sh", "[ -f settings.ini ] && . ./settings.ini", "settings.ini?"},
		{"a.sh", `for f in data/*.csv; do cat "$f" "data/$f.csv"; done`, "data/*.csv"},
		{"a.sh", `tool --config=settings.ini -o report.csv >run.log; mkdir -p out; echo conf; cp x out/`, "report.csv? settings.ini?"},
		{"a.sh", `cat $PWD/report.csv $HOME/run.log`, "report.csv? ~/run.log"},
		{"run", "#!/bin/sh\ncat report.csv", "report.csv?"},
		{"", `python -c "open('settings.ini')"; awk 'BEGIN { print ENVIRON["FACTOR"] }'`, "settings.ini? FACTOR"},
		{"", `bash -ec 'cat report.csv'`, "report.csv?"},
		{"", `sort data/may.csv; date`, ""},
		{"a.sh", "mine a; echo mine", "mine"},
		{"a.sh", "mine() { :; }; mine a; grep -c . data/may.csv", ""},
		{"a.py", `open(os.path.join("out", name), "w")`, ""},
		{"", `grep -r north . -l`, "."},
		{"", `grep -f settings.ini data/may.csv; sed -nf run.log`, "run.log? settings.ini?"},
		{"", `awk '/tmp/x/' data/may.csv; grep -c conf data/may.csv`, ""},
		{"a.py", `for key in ["FACTOR", "UNSET"]: os.environ.get(key)`, "FACTOR"},
		{"a.py", `os.path.expandvars("${FACTOR}/x")`, "FACTOR"},
		{"a.py", `row["FACTOR"]; os.getenv("SENT")`, ""},
		{"", `printenv FACTOR`, "FACTOR"},
		{"", `jq -n env.FACTOR`, "FACTOR"},
		{"", `twice mine`, "mine"},
		{"", `LC_ALL=C sort data/may.csv`, ""},
		{"", `grep '*.csv' data/may.csv`, ""},
	} {
		j := Job{Dir: dir, PerUnit: []string{"data/may.csv", "data/june.csv"}, Variables: parseEnvironment([]string{"SENT=1"}), Scripts: []Script{{c.name, c.text}}}
		if got := find(j, env); got != c.want {
			t.Errorf("%s: %s\n got %q\nwant %q", c.name, c.text, got, c.want)
		}
	}
}

func TestSentAndIgnoredFilesAreNotMissing(t *testing.T) {
	j := Job{
		Dir: newFolder(t, projectFiles), Shared: []string{"settings.ini", "data/may.csv", "data/june.csv"}, Ignored: []string{"out", "*.log"},
		Scripts: []Script{{"a.py", `open("settings.ini"); glob.glob("data/*.csv"); os.listdir("data"); os.listdir("out"); open("run.log")`}},
	}
	if got := find(j, nil); got != "" {
		t.Errorf("got %q", got)
	}
}

func TestGlobOfWhichOneFileIsSent(t *testing.T) {
	j := Job{Dir: newFolder(t, projectFiles), PerUnit: []string{"data/may.csv"}, Scripts: []Script{{"a.py", `glob.glob("data/*.csv")`}}}
	if got := find(j, nil); got != "data/*.csv" {
		t.Errorf("got %q", got)
	}
}

func TestFileOutsideTheFolder(t *testing.T) {
	dir := newFolder(t, "job/a.py rates.csv")
	absolute := filepath.ToSlash(filepath.Join(dir, "rates.csv"))
	j := Job{Dir: filepath.Join(dir, "job"), Scripts: []Script{{"a.py", `open("../rates.csv"); open(f"../{name}.csv"); open("` + absolute + `")`}}}
	if got := find(j, nil); got != "../*.csv ../rates.csv "+absolute {
		t.Errorf("got %q", got)
	}
}

func FuzzFind(f *testing.F) {
	f.Add(`open(os.path.join("conf", f"{x}.yaml"), "w") # '`)
	f.Add(`for f in "$a"/*.csv; do bash -c 'cat ${B:-"$(ls)"}'; done`)
	dir := newFolder(f, projectFiles)
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(text, "/") { // Keep the search inside the test's folder.
			text = strings.ReplaceAll(text, "/", "x/")
		}
		for _, m := range Find(Job{Dir: dir, Scripts: []Script{{"a.py", text}, {"", text}}}, parseEnvironment(os.Environ())) {
			if m.Name == "" || m.Reason == "" {
				t.Errorf("%+v", m)
			}
		}
	})
}

func TestArgumentsThatDifferBetweenUnits(t *testing.T) {
	j := Job{Dir: newFolder(t, "a.dat a.cal a.out s/1/x s/2/x"), PerUnit: []string{"a.dat"}, Ignored: []string{"*.out"}, Arguments: []Argument{
		{Template: "${file}", Values: []string{"a.dat"}},
		{Template: "--with=${file.noext}.cal", Values: []string{"--with=a.cal"}},
		{Template: "s/${id}", Values: []string{"s/0", "s/2"}},
		{Template: "${file.noext}.out", Values: []string{"a.out"}},
		{Template: "${file.dir}", Values: []string{"."}},
	}}
	if got := find(j, nil); got != "${file.noext}.cal? s/${id}?" {
		t.Errorf("got %q", got)
	}
}

func TestCompanionsBehindALink(t *testing.T) {
	dir := newFolder(t, "real/d.db real/d.db-wal")
	if err := os.Symlink(filepath.Join("real", "d.db"), filepath.Join(dir, "current.db")); err != nil {
		t.Skip("no symbolic links here:", err)
	}
	if got := find(Job{Dir: dir, PerUnit: []string{"current.db"}}, nil); !strings.HasSuffix(got, filepath.Join("real", "d.db-wal")) {
		t.Errorf("got %q", got)
	}
	if got := find(Job{Dir: dir, PerUnit: []string{"current.db", "current.db-wal"}}, nil); got != "" {
		t.Errorf("with a log beside the link: got %q", got)
	}
}

func TestAListingAfterCdConcernsAnotherFolder(t *testing.T) {
	dir := newFolder(t, "notes.txt data/a.csv runs/a/in.txt")
	for script, want := range map[string]string{
		`ls; cd "$1"`:                              ".",
		`cd "$1" && ls && find . && grep -r x .`:   "",
		`cd "$1"; for f in ./*.txt; do :; done`:    "",
		`(cd "$1"; ls); cat *.txt`:                 "*.txt?",
		`cd "$1"; cat data/*.csv`:                  "data/*.csv?",
		`cd "$(dirname "$0")"; cat *.txt`:          "*.txt?",
		`cd "$SLURM_SUBMIT_DIR" && find . -type f`: ".",
	} {
		if got := find(Job{Dir: dir, Scripts: []Script{{Name: "run.sh", Text: script}}}, nil); got != want {
			t.Errorf("%s: got %q, want %q", script, got, want)
		}
	}
}
