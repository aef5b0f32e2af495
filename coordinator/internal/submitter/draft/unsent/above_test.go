package unsent

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAbove(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"top", "study/data", "study/both", "study/sims/both", "study/sims/tools", "study/sims/out"} {
		if err := os.MkdirAll(filepath.Join(dir, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct{ script, text, want string }{
		{"run.sh", "cat ../data/a.txt ../../top/*", "../data/a.txt ../../top/*"},
		{"run.sh", `mkdir -p ../new; echo >"../new/$1"`, "../new ../new/*"},
		{"run.sh", "cd ..; make", ".."},
		{"run.sh", `cd "$(dirname "$0")"; cat ../data/a.txt`, "../data/a.txt"},
		{"run.sh", `cat "$(dirname "$0")/../data/a.txt"`, "../data/a.txt"},
		{"run.sh", "cd tools; cat ../both/a.txt ../new; cd ..", ""},
		{"run.sh", "echo see ../data; cat ../../../beyond", ""},
		{"run.sh", `cd "$(dirname "$0")/.."; ls data`, ".."},
		{"run.sh", `ROOT="$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)"`, "../.."},
		{"tools/run.sh", `cd "$(dirname "$0")/.."`, ""},
		{"run.sh", `cd "$work/.."; ln -s ../tools w/a; env -C w ls ../tools`, ""},
		{"fit.py", `run(["sort", "-o", "../new"], cwd="w")`, ""},
		{"fit.py", "HERE = Path(__file__).resolve().parent\nROOT = HERE.parent\nout.parent.mkdir()", ".."},
		{"fit.py", `open(f"../data/{n}.csv"); os.path.join("..", "both")`, "../data/*.csv ../both"},
		{"fit.py", `if ".." in name: open("../new")`, "../new"},
		{"fit.py", `os.chdir(work); open("../new")`, ""},
		{"fit.py", `os.path.join(work, "../tools/a")`, ""},
		{"fit.py", "Path(__file__).resolve().parent.parent; Path(__file__).parents[2]; Path(__file__).parents[3]", ".. ../.."},
		{"fit.py", "os.path.dirname(os.path.dirname(os.path.abspath(__file__))); Path(__file__).parent", ".."},
		{"tools/fit.py", "Path(__file__).parents[1]", ""},
		{"tools/fit.py", `os.path.join(here, "../both/a.csv")`, ""},
		{"run.sh", `echo >"../out/$1"`, "../out/*"},
		{"run.sh", `cat "$(dirname "$0")"/../both/*.txt`, "../both/*.txt"},
		{"fit.py", "cwd = os.getcwd()\nopen('../new')", "../new"},
		{"fit.py", "def main():\n    here = Path(__file__).parent  # sims\n    top = here.parent", ".."},
		{"fit.py", "HERE = os.path.dirname(os.path.abspath(__file__)); ROOT = os.path.dirname(HERE)", ".."},
		{"run.sh", `cd tools; awk '{print $0}' t >../out/a.txt`, ""},
		{"fit.R", `read.csv("..\\data\\a.csv")`, "../data/a.csv"},
	} {
		var got []string
		for _, m := range Above(Job{Dir: dir, Start: "study/sims", Scripts: []Script{{"study/sims/" + test.script, test.text}}}, true) {
			got = append(got, m.Name)
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%s in %s: got %q, expected %q", test.text, test.script, got, test.want)
		}
	}
}
