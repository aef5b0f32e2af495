package draft

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/coordinator/internal/submitter/pythonenv"
	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/coordinator/internal/submitter/software"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
)

// verdict returns the effect of Approve without a terminal: "sent", or the flags that a refusal suggests.
func verdict(d *Draft) string {
	if err := d.Approve(d.Contents(nil), notice.AsText(nil), nil); err != nil {
		_, flags, _ := strings.Cut(jobs.HintOf(err), "pass ")
		return flags
	}
	return "sent"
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
	for _, c := range []struct {
		name, text, keys string
		isSent           bool
	}{
		{"secrets.sh", "", "", false},
		{".venv/bin/activate", "", "", true},
		{".venv/bin/activate", "export TOKEN=x", "", false},
		{".env", "", "", false},
		{"config.sh", "export PGPASSWORD=x", "", false},
		{"settings", "DB=postgres://me:x@server/db", "", false},
		{"site.conf", "DB_PASS=1234", "", false},
		{"long.sh", strings.Repeat("# a comment\n", 200_000) + "mysql -px", "", false},
		{"config.sh", "SORT_KEY=2; MAX_TOKENS=5; API_KEY=$1; PASSWORD=''", "", true},
		{"secrets.sh", "API_KEY=x", "inputs: secrets.sh", true},
		{"conf/site.sh", "API_KEY=x", "inputs: conf", false},
		{"site.sh", "API_KEY=x", "inputs: 's*.sh'", false},
		{"conf/site.sh", "API_KEY=x", "inputs: [conf, conf/site.sh]", true},
	} {
		inFolderWith(t, map[string]string{"run.sh": "if false; then source " + c.name + "; fi", c.name: c.text})
		d, want := prepared(t, ofYAML("command: bash run.sh\n"+c.keys)), "--accept-risk "+c.name
		if c.isSent {
			want = "sent"
		}
		if got := verdict(d); got != want || len(d.Contents(nil).Files) != 2 {
			t.Errorf("%s with %q: %s, with %+v", c.name, c.keys, got, d.files)
		}
	}
}

func TestPasswordsInEveryLanguage(t *testing.T) {
	for _, c := range []struct{ keys, main, code, other, password string }{
		{"command: python fit.py", "fit.py", "from config import RATE", "config.py", `DB_PASSWORD = "hunter2"`},
		{"command: python fit.py", "fit.py", "import lib.db", "lib/db.py", `URL = "postgres://me:hunter2@db/x"`},
		{"command: python fit.py\ninputs: lib", "fit.py", "import lib.db", "lib/db.py", `connect(password="hunter2")`},
		{"command: Rscript fit.R", "fit.R", `source("db.R")`, "db.R", `db_password <- "hunter2"`},
		{"command: Rscript fit.R", "fit.R", `source("db.txt")`, "db.txt", `Sys.setenv(API_KEY = "hunter2")`},
		{"command: sh run.sh", "run.sh", "perl fetch.pl", "fetch.pl", `my %db = (password => 'hunter2');`},
		{"command: sh run.sh", "run.sh", "julia fit.jl", "fit.jl", `const PASSWORD = "hunter2"`},
		{"command: sh run.sh", "run.sh", "python fetch", "fetch", `PASSWORD = "hunter2"`},
		{"command: sh run.sh", "run.sh", "papermill a.ipynb b.ipynb", "a.ipynb", `{"cells": [{"source": ["password = \"hunter2\""]}]}`},
		{"command: sh run.sh\ninputs: conf", "run.sh", `for f in conf/*.sh; do . "$f"; done`, "conf/db.sh", "DB_PASSWORD=hunter2"},
		{"command: sh run.sh\ninputs: conf", "run.sh", "", "conf/db.yaml", "password: hunter2"},
		{"command: sh run.sh\ninputs: conf", "run.sh", "", "conf/db.xml", "<password>hunter2</password>"},
		{"command: sh run.sh\ninputs: conf", "run.sh", "", "conf/setup", "#!/bin/sh\nDB_PASSWORD=hunter2"},
		{"command: sh run.sh\ninputs: conf", "run.sh", "", "conf/a.Rmd", `password <- "hunter2"` + strings.Repeat("\ntext", 20_000)},
	} {
		for text, want := range map[string]string{c.password: "--accept-risk " + c.other, strings.ReplaceAll(c.password, "hunter2", ""): "sent"} {
			inFolderWith(t, map[string]string{c.main: c.code, c.other: text})
			if d := prepared(t, ofYAML(c.keys)); verdict(d) != want || len(d.Contents(nil).Files) != 2 {
				t.Errorf("%s with %q: %s, with %+v", c.other, text, verdict(d), d.files)
			}
		}
	}
}

func TestFilesOfUnitsThatLookPrivate(t *testing.T) {
	inFolderWith(t, map[string]string{"in/a.json": "", "in/token.json": "", "words.txt": "password: x", "hr/a/id_rsa": "", "hr/b/x": ""})
	for keys, want := range map[string]string{
		"units: {files: in/*.json}": "--accept-risk in/token.json",
		"units: {folders: hr/*}":    "--accept-risk hr/a/id_rsa",
		"units: {parameters: {n: [a, token]}}\ninputs: ['in/${n}.json']": "--accept-risk in/token.json",
		"units: {parameters: {n: [a, token]}}\nstdin: 'in/${n}.json'":    "--accept-risk in/token.json",
		"units: {files: in/*.json}\ninputs: in/token.json":               "sent",
		"units: {files: '*.txt'}":                                        "--accept-risk words.txt",
	} {
		if got := verdict(prepared(t, Source{Path: Stdin, Stdin: strings.NewReader("name: j\ncommand: cat\n" + keys)})); got != want {
			t.Errorf("%s: %s", keys, got)
		}
	}
}

func TestOneMessageListsAllPrivateData(t *testing.T) {
	inFolderWith(t, map[string]string{"fit.py": "import credentials, db", "credentials.py": "", "db.py": "\nPASSWORD = 'x'", "secret.db": "", "secret.db-wal": ""})
	t.Setenv("API_TOKEN", "abc-123-def")
	d := prepared(t, ofYAML("command: python fit.py --login=abc-123-def\ninputs: secret.db\ngroup: hr"))
	err := d.Approve(d.Contents(nil), notice.AsText(nil), nil)
	const want = `nothing was sent, because the job includes 4 items that may be private, and that the machines of group hr can read:
  credentials.py (imported by a script; its path looks private)
  db.py (imported by a script; line 2 seems to have a password)
  secret.db-wal (a companion of another file; its path looks private)
  API_TOKEN (the value of this variable is in the command or its values)`
	if fmt.Sprint(err) != want {
		t.Errorf("got %v", err)
	}
	if d.accepted.Names = []string{"credentials.py", "secret.*"}; verdict(d) != "--accept-risk API_TOKEN --accept-risk db.py" {
		t.Error(verdict(d))
	}
	if d.accepted.Names = append(d.accepted.Names, "./db.py", "API_TOKEN"); verdict(d) != "sent" {
		t.Error(verdict(d))
	}
}

func TestAcceptingARiskSendsNoFile(t *testing.T) {
	inFolderWith(t, map[string]string{"fit.py": "open('token.json')", "token.json": "", "a.csv": ""})
	d, err := Prepare(t.Context(), ofYAML("command: python fit.py\nsend_folder: true"),
		Options{Purpose: Save, Notify: notice.AsText(nil), Accepted: risk.Accepted{Names: []string{"token.json"}}})
	if err != nil {
		t.Fatal(err)
	}
	if got := sent.Describe(d.Contents(nil)).Names; !slices.Equal(got, []string{"a.csv", "fit.py"}) {
		t.Errorf("the job has %q", got)
	}
}

func TestValuesOfVariablesThatLookPrivate(t *testing.T) {
	inFolderWith(t, map[string]string{"service.json": ""})
	for _, c := range []struct{ name, value, keys, want string }{
		{"DB_PASSWORD", "hunter2hunter2", "command: login me:hunter2hunter2\nunits: 1", "--accept-risk DB_PASSWORD"},
		{"API_KEY", "hunter2hunter2", "command: login ${key}\nunits: {parameters: {key: [a, hunter2hunter2]}}", "--accept-risk API_KEY"},
		{"DB", "postgres://me:x@db", "command: psql postgres://me:x@db\nunits: 1", "--accept-risk DB"},
		{"DB_PASSWORD", "hunter2hunter2", "command: login hunter2hunter2\nunits: 1\nenv: {DB_PASSWORD: hunter2hunter2}", "sent"},
		{"DB_PASSWORD", "login", "command: logins\nunits: 1", "sent"},
		{"DB_PASSWORD", "hunter2", "command: login --pw=hunter2\nunits: 1", "--accept-risk DB_PASSWORD"},
		{"DB_PASSWORD", "hunter2'${x}", `command: [sh, -c, "login 'hunter2'\\''$${x}'"]` + "\nunits: 1", "--accept-risk DB_PASSWORD"},
		{"DB_PASSWORD", "hunter2", "command: login -phunter2\nunits: 1", "--accept-risk DB_PASSWORD"},
		{"MYSQL_PWD", "hunter2", "command: login hunter2\nunits: 1", "--accept-risk MYSQL_PWD"},
		{"N_PASS", "1000", "command: fit 1000\nunits: 1", "sent"},
		{"API_KEY", "$$$$$$$$", "command: fit\nunits: 1", "sent"},
		{"GPG_KEY", "test", "command: fit test\nunits: 1", "sent"},
		{"SORT_KEY", "customer_id", "command: fit customer_id\nunits: 1", "sent"},
		{"APP_CREDENTIALS", "service.json", "command: fit service.json\nunits: 1", "sent"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv(c.name, c.value)
			if got := verdict(prepared(t, Source{Path: Stdin, Stdin: strings.NewReader("name: j\n" + c.keys)})); got != c.want {
				t.Errorf("%+v: %s", c, got)
			}
		})
	}
}

func TestTheUsersAnswerDecides(t *testing.T) {
	inFolderWith(t, map[string]string{"run.sh": ". ./.env", ".env": "", "keys/a.key": ""})
	for keys, listed := range map[string]string{"command: sh run.sh": ".env (", "command: ls\ninputs: keys": "keys/a.key ("} {
		d := prepared(t, ofYAML(keys))
		for _, answer := range []bool{true, false} {
			var question string
			err := d.Approve(d.Contents(nil), notice.AsText(nil), func(text string) (bool, error) {
				question = text
				return answer, nil
			})
			if (err == nil) != answer || !strings.Contains(question, listed) {
				t.Errorf("%s, after the answer %t to %q: %v", keys, answer, question, err)
			}
		}
	}
}

func wheelOf(t *testing.T, name string, files map[string]string) pythonenv.Wheel {
	t.Helper()
	wheel, tree := pythonenv.Wheel{Name: name, Files: map[string]int64{}}, fstest.MapFS{}
	for name, text := range files {
		wheel.Files[name], tree[name] = int64(len(text)), &fstest.MapFile{Data: []byte(text)}
	}
	var data bytes.Buffer
	archive := zip.NewWriter(&data)
	if err := errors.Join(archive.AddFS(tree), archive.Close(), wheel.Load(data.Bytes())); err != nil {
		t.Fatal(err)
	}
	return wheel
}

func TestFilesOfCopiedPackages(t *testing.T) {
	inFolderWith(t, nil)
	line := &Line{PackagesDir: "p", Definition: jobfile.Definition{Name: "j", Command: []string{"true"}}}
	line.Definition.Units.Parameters = []manifest.Column{{Name: "arg", Values: []string{"1"}}}
	built := wheelOf(t, "built.whl", map[string]string{"a/__init__.py": "", "a/db.py": "PASSWORD = 'x'", "a/rates.csv": ""})
	editable := wheelOf(t, "draft.whl", map[string]string{"b/__init__.py": "", "b/patients.csv": ""})
	editable.Editable = true
	d := prepared(t, Source{Line: line})
	choice := software.Choice{Python: pythonenv.Choice{Wheels: []pythonenv.Wheel{built, editable}}}
	refusal := d.useChoice(choice, Save)
	if _, err := os.Stat("p"); jobs.KindOf(refusal) != jobs.Denied || err == nil {
		t.Fatalf("saving gives the error %v, and has written packages: %t", refusal, err == nil)
	}
	if err := errors.Join(d.useChoice(choice, Submit), d.listContents(false)); err != nil {
		t.Fatal(err)
	}
	if got := verdict(d); got != "--accept-risk built.whl/a/db.py --accept-risk draft.whl/b/patients.csv" {
		t.Error(got)
	}
	if d.accepted.Names = []string{"built.whl/a/db.py", "**/patients.csv"}; verdict(d) != "sent" {
		t.Error(verdict(d))
	}
}
