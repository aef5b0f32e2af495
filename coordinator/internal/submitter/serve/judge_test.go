package serve

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func judged(t *testing.T, description string) (judgeEvent, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "evidence.json")
	if err := os.WriteFile(path, []byte(description), 0o600); err != nil {
		t.Fatal(err)
	}
	return judge(header{}, path)
}

func TestJudgeSortsEvidenceAndMatchesAcceptedNames(t *testing.T) {
	const evidence = `{"consequence": "it is withheld", "evidence": [{"name": "harmless", "text": "a note"},
		{"name": "missing:logs/a.log", "text": "no log"}, {"name": "unset:RATE", "text": "no rate", "hint": "send it"}], "accept_risks": `
	e, err := judged(t, evidence+`["missing:logs", "RATE"]}`)
	if err != nil || e.Error == nil {
		t.Fatalf("got %+v, %v; want an open risk", e, err)
	}
	if !slices.Equal(e.Notes, []string{"harmless"}) || !slices.Equal(e.Error.Risks, []string{"unset:RATE"}) {
		t.Errorf("got the notes %q and the risks %q", e.Notes, e.Error.Risks)
	}
	if m := e.Error.Message; !strings.HasPrefix(m, "it is withheld") || !strings.Contains(m, "no rate") || strings.Contains(m, "no log") {
		t.Errorf("got the message %q", m)
	}
	if want := "send it\n" + `or, to accept that, set accept_risks to ["missing:logs", "RATE", "unset:RATE"]`; e.Error.Hint != want {
		t.Errorf("got the hint %q, want %q", e.Error.Hint, want)
	}
	if e, err := judged(t, evidence+`["missing:logs", "unset:RATE"]}`); err != nil || e.Error != nil {
		t.Errorf("with both risks accepted, got %+v, %v", e.Error, err)
	}
}

func TestJudgeRefusesAnUnknownTopic(t *testing.T) {
	if _, err := judged(t, `{"evidence": [{"name": "typo:a", "text": "x"}]}`); err == nil || !strings.Contains(err.Error(), "typo:a") {
		t.Errorf("got %v, want an error that names the topic", err)
	}
}

func TestJudgeWordsTheRemediesForLacks(t *testing.T) {
	const (
		folder = "send_folder=True sends the other files of the current folder\n"
		public = "without group=, all machines of the grid can read the files and variables that you send\n"
	)
	for lacks, want := range map[string]string{
		`{"kind": "file", "name": "a.ini"}, {"kind": "file", "name": "b.ini"}`:                                         `use inputs=["a.ini", "b.ini"]` + "\n" + public,
		`{"kind": "file", "name": "conf"}, {"kind": "file", "name": "conf/x"}`:                                         `use inputs=["conf"]` + "\n" + folder + public,
		`{"kind": "file", "name": "conf/*", "covers_password": true}`:                                                  "name the files in inputs=\n" + folder,
		`{"kind": "file", "name": "the current folder", "value": "."}`:                                                 "name the files in inputs=\n" + folder + public,
		`{"kind": "variable", "name": "RATE"}`:                                                                         `use env=["RATE"]` + "\n" + public,
		`{"kind": "disallowed", "name": "/d/a", "value": "/d"}, {"kind": "disallowed", "name": "/d/b", "value": "/d"}`: `use allow=["/d"]` + "\n" + public,
		`{"kind": "folder", "name": "out"}`:                                                                            "create the folder in the function, with os.makedirs(..., exist_ok=True)\n",
		`{"name": "sys.argv", "topic": "value:sys.argv", "remedy": "pass them"}`:                                       "pass them\n",
	} {
		e, err := judged(t, `{"public": true, "evidence": [{"offered": ["conf/x"], "lacks": [`+lacks+`]}]}`)
		if err != nil || e.Error == nil || !strings.HasPrefix(e.Error.Hint, want+"or, to accept that") {
			t.Errorf("%s: got %+v, %v; want the hint %q", lacks, e.Error, err, want)
		}
	}
}

func TestJudgeReturnsTheNotesAboutLacks(t *testing.T) {
	e, err := judged(t, `{"evidence": [{"lacks": [{"kind": "file", "name": "texts", "reason": "an argument", "topic": "unknown"}]}]}`)
	want := []noticeParts{{"warning", "calls lack texts (an argument)", `use inputs=["texts"]`, "unknown"}}
	if err != nil || e.Error != nil || !slices.Equal(e.Notices, want) {
		t.Errorf("got %+v, %v; want %+v", e, err, want)
	}
}
