package sent

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/jobs/notice"
)

func files(names string) (list []File) {
	for name := range strings.SplitSeq(names, " ") {
		list = append(list, File{Path: name, Bytes: 1, Reason: "why"})
	}
	return list
}

func TestSummary(t *testing.T) {
	const public = "; all machines of the grid can read this job"
	many := "pay.xlsx hr/a hr/b"
	for i := range 30 {
		many += fmt.Sprintf(" %d.csv run%[1]d/log", i)
	}
	for want, j := range map[string]Job{
		"no files" + public: {},
		"4 files (4 bytes): data/ (2 files), fit.py, lib/a.py" + public:                                  {Files: files("fit.py data/a data/b/c lib/a.py")},
		"63 files (63 bytes): *.csv (30 files), run[0-9]*/ (30 files), hr/ (2 files), pay.xlsx" + public: {Files: files(many)},
		"12 files (12 bytes): a, b, c, d, e, f, g, h, i, j and 2 more" + public:                          {Files: files("a b c d e f g h i j k l")},
		"12 files (12 bytes): v2/ (2 files), a, b, c, d, e, f, g, h, i and 1 more" + public:              {Files: files("a b c d e f g h i j v2/k v2/l")},
		`2 files (2 bytes): "a\nb", c` + public:                                                          {Files: files("a\nb c")},
		"no files; 2 variables: A, B; 1 folder name" + public:                                            {Variables: []string{"A", "B"}, Folders: []string{"out"}},
		"no files; the job is encrypted for this login and the machines of group hr":                     {Group: "hr"},
		"no files; the job is encrypted for this login and the 2 machines of group hr":                   {Group: "hr", Machines: 2},
	} {
		if d := Describe(j); d.Summary != want {
			t.Errorf("got %+v\nwant %s", d, want)
		}
	}
}

func openEmpty(File) (fs.File, error) { return fstest.MapFS{"empty": {}}.Open("empty") }

func TestPrivateNamesAreRisksUnlessNamedOrAccepted(t *testing.T) {
	for _, f := range files(".env a/.ssh/config prod.env src/credentials.json token.json data/private/a.csv Server.KEY id_rsa id_ed25519 " +
		"client_secret_12.json serviceAccountKey.json API-KEY.txt Passwords.xlsx secrets.py") {
		j := Job{Files: []File{f}, Open: openEmpty}
		want := []notice.Notice{{Kind: notice.Risk, Name: f.Path, Text: f.Path + " (why; its path looks private)"}}
		if got := j.Risks(risk.Accepted{}); !slices.Equal(got, want) {
			t.Errorf("%s: got %q", f.Path, got)
		}
		if got := j.Risks(risk.Accepted{Names: []string{f.Path}}); got != nil {
			t.Errorf("%s is accepted, but has the risks %q", f.Path, got)
		}
		if j.Files[0].Named = true; j.Risks(risk.Accepted{}) != nil {
			t.Errorf("%s is named, but is a risk", f.Path)
		}
	}
	harmless := Job{Files: files("tokenizer.py tokens.csv secretary.txt keys.csv environment.yml a.b/c accounts.csv"), Open: openEmpty}
	if got := harmless.Risks(risk.Accepted{}); got != nil {
		t.Error(got)
	}
}

func TestScriptThatCannotBeSearchedIsARisk(t *testing.T) {
	j := Job{Files: files("a.py"), Open: func(File) (fs.File, error) { return nil, fs.ErrPermission }}
	if got := j.Risks(risk.Accepted{}); len(got) != 1 || got[0].Text != "a.py (why; cannot search it for passwords: permission denied)" {
		t.Error(got)
	}
}

func TestMayHoldCredentials(t *testing.T) {
	for want, lines := range map[bool][]string{
		true: {
			"PASSWORD=${PASSWORD:-x}", ": ${PASSWORD:=hunter2}", `export "API_TOKEN=hunter2"`, "env PGPASSWORD='x' psql", "\uFEFFDBPASS=hunter2", "DB_PW=hunter2", "# CENSUS_KEY=hunter2",
			"GITHUB_PAT=hunter2", `"Uid=a;Pwd=hunter2"`, "mysql --password=hunter2", "Authorization: Bearer x", "ftp://me:x@server",
			"DB_PASSWORD_PROD=x", "SECRETKEY=x", "API_KEY_OPENAI=x", "PASSWORD='$x'", "PASSWORD=$'x'", "PASSWORD=${1:-x}", "DB='Uid=a;Password=x'",
			"DB_PASS=root", "DB_PASS='my long phrase'", "PAT=ghp_x", "github_pat=ghp_x", "--pw=hunter2", "redis://:x@db", "tool --password x", "mysql -px", "curl -u me:x",
		},
		false: {
			"pat='*.csv'", "PASS=0", "SORT_KEY=timestamp", "TOKEN_LIMIT=128000", "CACHE_KEY=v1", "--pad_token=0", "MAX_TOKENS=100000",
			"FIRST_PASS=1", "PASSWORD_FILE=a", "sort --key=2", `TOKEN="$1"`, "${TOKEN:-}", "COMPAT=1", "cd ${PWD:-/work}", "ftp://me:$P@server",
		},
	} {
		for _, line := range lines {
			if MayHoldCredentials(line) != want || (passwordLine("a.sh", "", []byte("true\n"+line)) == 2) != want {
				t.Errorf("%s: want %t", line, want)
			}
		}
	}
}

func TestPhrase(t *testing.T) {
	for want, j := range map[string]Job{
		"no files, in a job encrypted for this login and the machines of group hr":     {Group: "hr"},
		"1 file (2 bytes): a, and 1 variable: B, readable by all machines of the grid": {Files: []File{{Path: "a", Bytes: 2}}, Variables: []string{"B"}},
	} {
		if got := Describe(j).Phrase; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
