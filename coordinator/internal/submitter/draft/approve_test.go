package draft

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"idlegrid/coordinator/internal/submitter/pythonenv"
	"idlegrid/coordinator/internal/submitter/software"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
)

// verdict returns the effect of Approve without a terminal: "sent", "warned", or the hint of a refusal.
func verdict(d *Draft) string {
	result := "sent"
	if err := d.Approve(d.Contents(nil), func(notice.Notice) { result = "warned" }, nil); err != nil {
		return jobs.HintOf(err)
	}
	return result
}

func inFolderWith(t *testing.T, files map[string]string) {
	t.Helper()
	t.Chdir(t.TempDir())
	tree := fstest.MapFS{}
	for name, text := range files {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	if err := os.CopyFS(".", tree); err != nil {
		t.Fatal(err)
	}
}

func ofYAML(keys string) Source {
	return Source{Path: Stdin, Stdin: strings.NewReader("name: j\nunits: 1\n" + keys)}
}

func TestSourcedScriptsThatLookPrivate(t *testing.T) {
	const refused = "if all machines of the grid may read them, add %q to inputs"
	for _, c := range []struct{ name, text, keys, want string }{
		{"secrets.sh", "", "", refused},
		{".venv/bin/activate", "", "", "sent"},
		{".venv/bin/activate", "export TOKEN=x", "", refused},
		{".env", "", "", refused},
		{"config.sh", "export PGPASSWORD=x", "", refused},
		{"settings", "DB=postgres://me:x@server/db", "", refused},
		{"config.sh", "SORT_KEY=2; MAX_TOKENS=5; API_KEY=$1; PASSWORD=''", "", "sent"},
		{"secrets.sh", "API_KEY=x", "inputs: secrets.sh", "sent"},
		{"conf/site.sh", "API_KEY=x", "inputs: conf", "warned"},
		{"site.sh", "API_KEY=x", "inputs: 's*.sh'", "warned"},
		{"conf/site.sh", "API_KEY=x", "inputs: [conf, conf/site.sh]", "sent"},
	} {
		inFolderWith(t, map[string]string{"run.sh": "if false; then source " + c.name + "; fi", c.name: c.text})
		d := prepared(t, ofYAML("command: bash run.sh\n"+c.keys))
		if c.want == refused {
			c.want = fmt.Sprintf(refused, c.name)
		}
		if got := verdict(d); got != c.want || len(d.Contents(nil).Files) != 2 {
			t.Errorf("%+v: %s, with %+v", c, got, d.Entries)
		}
	}
}

func TestScriptThatALoopSources(t *testing.T) {
	inFolderWith(t, map[string]string{"run.sh": `for f in conf/*.sh; do . "$f"; done`, "conf/db.sh": "DB_PASSWORD=x"})
	if got := verdict(prepared(t, ofYAML("command: sh run.sh\ninputs: conf"))); got != "warned" {
		t.Error(got)
	}
}

func TestOtherAddedFilesThatLookPrivate(t *testing.T) {
	inFolderWith(t, map[string]string{"fit.py": "import credentials", "credentials.py": "", "secret.db": "", "secret.db-wal": ""})
	d := prepared(t, ofYAML("command: python fit.py\ninputs: secret.db\ngroup: hr"))
	if got := verdict(d); got != `if the machines of group hr may read them, add "credentials.py", "secret.db-wal" to inputs` {
		t.Error(got)
	}
}

func TestTheUsersAnswerDecides(t *testing.T) {
	inFolderWith(t, map[string]string{"run.sh": ". ./.env", ".env": "", "keys/a.key": ""})
	for _, keys := range []string{"command: sh run.sh", "command: ls\ninputs: keys"} {
		d := prepared(t, ofYAML(keys))
		for _, answer := range []bool{true, false} {
			err := d.Approve(d.Contents(nil), notice.AsText(nil), func(string, bool) (bool, error) { return answer, nil })
			if (err == nil) != answer {
				t.Errorf("%s, after the answer %t: %v", keys, answer, err)
			}
		}
	}
}

func TestDataOfAnEditablePackageNeedsConsent(t *testing.T) {
	inFolderWith(t, nil)
	line := &Line{PackagesDir: "p", Definition: manifest.Definition{Name: "j", Command: []string{"true"}}}
	line.Definition.Units.Parameters = []manifest.Column{{Name: "arg", Values: []string{"1"}}}
	d, files := prepared(t, Source{Line: line}), map[string]int64{"a/__init__.py": 1, "a/patients.csv": 1}
	wheels := []pythonenv.Wheel{{Name: "built.whl", Files: files}, {Name: "draft.whl", Files: files, Editable: true}}
	if err := d.useChoice(software.Choice{Python: pythonenv.Choice{Wheels: wheels}}); err != nil {
		t.Fatal(err)
	}
	if err := d.listEntries(false); err != nil {
		t.Fatal(err)
	}
	contents := d.Contents(nil)
	if w := contents.Warning(); len(contents.Files) != 4 || !strings.Contains(w, "1 file that") || !strings.Contains(w, "draft.whl/a/patients.csv") {
		t.Errorf("%+v", contents)
	}
	for input, want := range map[string]string{
		"built.whl": "if all machines of the grid may read them, pass --input draft.whl/a/patients.csv",
		"draft.whl": "warned", "draft.whl/a/patients.csv": "sent",
	} {
		line.PackageInputs = []string{input}
		if err := d.listEntries(false); err != nil || verdict(d) != want || !IsInPackage(input) {
			t.Errorf("--input %s: %s, %v", input, verdict(d), err)
		}
	}
	if line.PackageInputs = []string{"draft.whl/a/pat"}; jobs.KindOf(d.listEntries(false)) != jobs.Invalid {
		t.Error("an --input that names nothing is accepted")
	}
}
