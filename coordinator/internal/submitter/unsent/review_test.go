package unsent

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"idlegrid/jobs"
)

func describe(found []Missing) string {
	var lines []string
	for _, m := range found {
		lines = append(lines, m.Name+": "+strings.TrimPrefix(m.Reason, "it "))
	}
	return strings.Join(lines, "; ")
}

func TestObservationIsComparedWithTheFolder(t *testing.T) {
	dir := newFolder(t, "secret.txt job/job.yaml job/a.db-shm job/a.py job/b.py job/a.dat job/b.dat job/a.png job/b.png job/results/x "+
		"job/data/a.csv job/data/b.csv job/data/c.csv job/data/.hidden job/mixed/a.csv job/mixed/README.md job/mixed/a.out job/mixed/b.out "+
		"job/cases/a/x job/cases/b/x job/lists/units.csv job/lists/a.csv job/pair/a.csv job/pair/b.json")
	for _, c := range []struct{ observation, written, want string }{
		{`{"missing": ["data/b.csv", "none.ini", "a.db-shm", "results/x"]}`, "", "data/b.csv: looked for data/b.csv, which is here but was not sent"},
		{`{"missing": ["data"]}`, "", "data: looked for data/, which is here but was not sent"},
		{`{"missing": ["data/*.csv", "data"]}`, "", "data: looked for data/, which is here but was not sent"},
		{`{"missing": ["data", "data/a.csv"]}`, "", "data/a.csv: looked for data/a.csv, which is here but was not sent"},
		{`{"missing": ["../secret.txt", "data/../../secret.txt", "` + filepath.ToSlash(dir) + `/secret.txt", "", ".", "a\u0000"]}`, "", ""},
		{`{"listed": [{"folder": ".."}, {"folder": "/"}, {"folder": "none"}, {"folder": "a.py"}, {"folder": "results"}]}`, "", ""},
		{`{"listed": [{"folder": "data", "seen": {".csv": 1}}]}`, "", "data/*.csv: listed data/, and saw 1 of its 3 files"},
		{`{"listed": [{"folder": "data", "seen": {".csv": -1}}]}`, "", "data/*.csv: listed data/, and saw 0 of its 3 files"},
		{`{"listed": [{"folder": "data", "seen": {".csv": 3}}]}`, "", ""},
		{`{"listed": [{"folder": "data", "seen": {".csv": 1}}]}`, "data/b.csv", "data/*.csv: listed data/, and saw 1 of its 3 files"},
		{`{"listed": [{"folder": "mixed", "seen": {".csv": 1}}]}`, "", "mixed/*.out: listed mixed/, and saw 0 of its 2 .out files"},
		{`{"listed": [{"folder": "mixed", "seen": {".csv": 1}}]}`, "mixed/a.out", ""},
		{`{"listed": [{"folder": "cases/a"}]}`, "", "cases/a: listed cases/a/, and saw 0 of its 1 file"},
		{`{"listed": [{"folder": "cases", "seen": {"/": 1}}]}`, "", "cases: listed cases/, and saw 1 of its 2 folders"},
		{`{"listed": [{"folder": "lists", "seen": {".csv": 1}}]}`, "", ""},
		{`{"listed": [{"folder": ".", "seen": {".py": 1, "/": 1, ".dat": 1}}]}`, "", "*.dat: listed ./, and saw 1 of its 2 .dat files"},
		{`{"listed": [{"folder": "pair", "seen": {".csv": 1}}]}`, "", "pair/*.json: listed pair/, and saw 0 of its 1 .json file"},
		{`{"missing": ["a.png", "pair", "b.png"], "partial": true}`, "a.png pair/a.csv", "b.png: looked for b.png, which is here but was not sent"},
		{`{"missing": ["a.dat", "a.png"], "opened": 1, "partial": true}`, "a.dat a.png", "a.dat: looked for a.dat, which is here but was not sent"},
		{`{"missing": ["a.png"], "opened": -1, "partial": true}`, "a.png", ""},
		{`{"missing": ["a.block-1.txt", "a.block-1.out"]}`, "", "a.block-*.txt: looked for its block as a file, but the block is only its standard input"},
		{`{"missing": ["..\\secret.txt", "data\\x", "data\\a.csv"]}`, "", `data\a.csv: looked for data\a.csv, which a Linux PC does not find because of its backslash`},
		{`{"unwritable": ["none", "a.py", "results", "..", "data/../..", "/", ".", ""]}`, "", ""},
		{`{"unwritable": ["cases/a"], "missing": ["cases", "cases/a"]}`, "", "cases/a: could not write into cases/a/, which is here but not in the unit"},
		{`{"unwritable": ["data", "pair"], "partial": true}`, "data/new.csv", "pair: could not write into pair/, which is here but not in the unit"},
		{`{"opened": 7, "partial": true}`, "", ""},
		{`{"missing": "data"}`, "", ""},
	} {
		r := Review{Dir: filepath.Join(dir, "job"), Ignored: []string{"results"}, Described: []string{"job.yaml", "lists/units.csv"}}
		r.StdinBlocks = "a.block-*.txt"
		if got := describe(r.Add("it", c.observation, strings.Fields(c.written))); got != c.want {
			t.Errorf("%s\n got %s\nwant %s", c.observation, got, c.want)
		}
	}
}

func TestFailedWriteIntoAHiddenFolderDoesNotHideMissingFiles(t *testing.T) {
	r := Review{Dir: newFolder(t, ".cache/old data/a.csv")}
	r.Add("unit 0", `{"unwritable": [".cache", "data"], "missing": ["data/a.csv"]}`, nil)
	want := []Missing{
		{Kind: File, Name: "data/a.csv", Reason: "unit 0 looked for data/a.csv, which is here but was not sent"},
		{Kind: Folder, Name: ".cache", Reason: "unit 0 could not write into .cache/, which is here but not in the unit"},
		{Kind: Folder, Name: "data", Reason: "unit 0 could not write into data/, which is here but not in the unit"},
	}
	if found, _ := r.Observed(true); !slices.Equal(found, want) {
		t.Errorf("got %+v", found)
	}
}

func TestResultsSettleMentions(t *testing.T) {
	dir := newFolder(t, projectFiles)
	newReview := func() *Review {
		script := `open("settings.ini"); open("report.csv"); os.listdir("out"); glob.glob("data/*.csv")`
		return &Review{Dir: dir, Mentioned: Find(Job{Dir: dir, Scripts: []Script{{"a.py", script}}}, nil)}
	}
	first, later := newReview(), newReview()
	first.Add("unit 0", "{}", []string{"report.csv"})
	first.Add("unit 1", `{"missing": ["run.log"], "partial": true}`, []string{"out/june.txt"})
	later.Continue(first)
	for _, r := range []*Review{first, later} {
		if found, complete := r.Observed(false); complete != 1 || describe(found) != "run.log: unit 1 looked for run.log, which is here but was not sent" {
			t.Errorf("%d complete observations with %v", complete, found)
		}
		const glob, file = "data/*.csv: mentioned in a.py", "settings.ini: mentioned in a.py"
		if all, some := describe(r.Unsettled(true)), describe(r.Unsettled(false)); all != glob || some != glob+"; "+file {
			t.Errorf("with all units observed: %s\nwith some: %s", all, some)
		}
	}
}

func TestOutputsExcuseOnlyThemselvesOnceAllAreKnown(t *testing.T) {
	r := Review{Dir: newFolder(t, "data/a.dat data/sum.dat")}
	if early := r.Add("it", `{"listed": [{"folder": "data"}]}`, []string{"data/sum.dat"}); len(early) > 0 {
		t.Errorf("before the other units: %v", early)
	}
	if found, _ := r.Observed(true); describe(found) != "data/*.dat: listed data/, and saw 0 of its 2 files" {
		t.Errorf("at the end: %v", found)
	}
	r.Add("", "", []string{"data/a.dat"})
	if found, _ := r.Observed(true); len(found) > 0 {
		t.Errorf("with both files written: %v", found)
	}
}

func TestFilesOfUnobservedUnits(t *testing.T) {
	r := Review{Dir: newFolder(t, "cal/5.txt sent/5.txt out/5.txt conf/b.ini other.json"), SentPatterns: PatternsOf([]string{"sent/5.txt"})}
	for _, n := range []string{"0", "3"} {
		o := jobs.Observation{Missing: []string{"cal/" + n + ".txt", "sent/" + n + ".txt", "out/" + n + ".txt", "none/" + n + ".txt", "conf/a.ini", "fix_" + n + ".json"}}
		r.Add(n, o.Encode(), []string{"out/" + n + ".txt"})
	}
	if got := describe(r.FilesOfOtherUnits()); got != "cal/*.txt: observed units looked for files such as cal/0.txt" {
		t.Errorf("got %q", got)
	}
}

func TestPrivateFilesThatAPCNamesAreNotOffered(t *testing.T) {
	r := Review{Dir: newFolder(t, ".env .ssh/id_rsa keys/a.pem a.ini data/a data/id_rsa json/a.json json/credentials.json fine/a fine/.gitkeep")}
	var kinds []Kind
	for _, m := range r.Add("it", `{"missing": [".env", ".ssh/id_rsa", "a.ini", "data", "fine"], "listed": [{"folder": "keys"}, {"folder": "json"}]}`, nil) {
		kinds = append(kinds, m.Kind)
	}
	if !slices.Equal(kinds, []Kind{Private, Private, File, Private, File, Private, Private}) {
		t.Errorf("got %v", kinds)
	}
}

func FuzzObservation(f *testing.F) {
	f.Add(`{"missing": ["data/may.csv", "../a"], "listed": [{"folder": "conf", "seen": {".yaml": 0, "/": 1}}]}`)
	dir := newFolder(f, projectFiles)
	f.Fuzz(func(t *testing.T, text string) {
		for _, m := range (&Review{Dir: dir}).Add("it", text, nil) {
			if !filepath.IsLocal(m.Name) {
				t.Errorf("%+v is outside the folder", m)
			}
		}
		if o, ok := jobs.DecodeObservation(text); ok && len(o.Encode()) > jobs.MaxObservation {
			t.Error("the encoding is too long")
		}
	})
}

func TestRewrittenHasOnlyReturnedFiles(t *testing.T) {
	r := &Review{Dir: t.TempDir()}
	r.Add("unit 0", `{"missing": ["read.csv", "settings.json"], "opened": 2, "rewritten": ["checked.png", "scratch.txt"]}`, []string{"read.csv", "checked.png"})
	r.Add("unit 1", `{"missing": ["late.txt"], "partial": true}`, []string{"late.txt", "settings.json"})
	if got := strings.Join(r.Rewritten(), " "); got != "checked.png late.txt read.csv" {
		t.Errorf("got %q", got)
	}
}
