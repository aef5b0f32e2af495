package serve

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/gridtest"
)

func TestDescribeRequest(t *testing.T) {
	withLocalSession(t, func(s *session, _ *sleepers) {
		describe := func(text, answer string) event {
			return s.ask(request{Request: requestDescribe, Path: filepath.Join(folderWith(s.t, "job="+text), "job")}, answer)
		}
		job := fmt.Sprintf(`"files": [{"path": ".env", "bytes": 2, "reason": "why"}, {"path": "db.py", "reason": "imported", "source": %q},
			{"path": "fit.py"}], "variables": ["A"], "group": "hr", "secrets": [{"name": "A", "reason": "named"}, {"name": "PW", "reason": "an argument"},
			{"name": "login", "reason": "a function", "code": "connect(password='x')"}, {"name": "f", "reason": "a function", "code": "f(password)"}]`,
			filepath.Join(folderWith(s.t, "copy=PASSWORD = 'x'"), "copy"))
		e := describe("{"+job+"}", "answer")
		want := []string{".env", "PW", "db.py", "login"}
		if !strings.HasPrefix(e.Summary, "3 files (2 bytes): .env, db.py, fit.py; 1 variable: A; ") || !slices.Equal(e.Risks, want) ||
			!strings.Contains(e.Warning, "group hr can read:\n  .env (why") || e.Remedy != `set accept_risks to [".env", "PW", "db.py", "login"]` ||
			!strings.Contains(e.Warning, "db.py (imported; line 1 seems to have a password)") {
			s.t.Errorf("%+v", e)
		}
		if e := describe(`{"accept_risks": [".env", "d*.py", "PW", "login"], `+job+"}", "answer"); e.Risks == nil || len(e.Risks) > 0 || e.Warning != "" {
			s.t.Errorf("%+v", e)
		}
		for _, bad := range []string{"[", `{"accept_risks": ["*"]}`} {
			if e := describe(bad, "error"); e.Kind != "invalid" {
				s.t.Errorf("%s: %+v", bad, e)
			}
		}
	})
}

func TestPrivateFileIsSentOnlyIfItIsNamedOrAccepted(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		s := gridSession(g)
		submit := func(id, inputs string, accepted ...string) {
			dir := folderWith(g.T, "run.sh=. ./.env\n", ".env=PASSWORD=abc\n", "job.yaml=name: a\ncommand: sh run.sh\nunits: {count: 1}\ninputs: "+inputs)
			s.send(request{Request: requestSubmit, ID: id, Path: filepath.Join(dir, "job.yaml"), AcceptRisks: accepted})
		}
		submit("a", "[run.sh, .e*]", "other.env")
		if e := s.next("a", "error"); e.Kind != "denied" || !strings.Contains(e.Hint, `set accept_risks to ["other.env", ".env"]`) {
			g.T.Errorf("%+v", e)
		}
		if live := g.Coordinator.LiveJobs(); len(live) > 0 {
			g.T.Errorf("%d jobs", len(live))
		}
		submit("a", "[run.sh, .env]")
		s.next("a", "submitted")
		submit("b", "[run.sh]", ".env")
		s.next("b", "submitted")
	})
}
