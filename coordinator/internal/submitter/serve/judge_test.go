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
