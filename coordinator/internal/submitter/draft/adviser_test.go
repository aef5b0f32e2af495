package draft

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/draft/unsent"
	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
)

func TestAMissingFileGetsOneRemedy(t *testing.T) {
	a, advice := &Adviser{Form: FileForm}, Advice{Cause: "not sent", Input: "d/a", Folder: "d"}
	if got := a.FailureHint(advice); !strings.Contains(got, `add it to inputs, or add "d" to folders`) {
		t.Errorf("for a job.yaml: %q", got)
	}
	a.Form = LineForm
	if got := a.FailureHint(advice); got != "not sent: send it with --input" {
		t.Errorf("for a one-line job: %q", got)
	}
	risks := a.RisksOf("the units did not have", []unsent.Missing{{Kind: unsent.File, Name: "d/a"}}, risk.Accepted{})
	if len(risks) != 1 || strings.Count(risks[0].Hint, "--input d/a") != 1 {
		t.Errorf("got %v", risks)
	}
	if got := a.FailureHint(advice); got != "" {
		t.Errorf("the remedy is repeated: %q", got)
	}
}

func TestAMissingFolderGetsARemedyThatTheJobCanUse(t *testing.T) {
	advice := Advice{Cause: "no folder", Folder: "d"}
	for want, form := range map[string]*Form{
		"no folder: add it to folders":           FileForm,
		"no folder: make your program create it": LineForm,
	} {
		if got := (&Adviser{Form: form}).FailureHint(advice); got != want {
			t.Errorf("got %q, expected %q", got, want)
		}
	}
}

// Sending only the files that some units have reported would end the risk, but not the fault.
func TestRemedyPrefersTheGlobThatCoversReportedFiles(t *testing.T) {
	var missing []unsent.Missing
	for _, name := range []string{"data/a.wt", "rate.txt", "data/b.wt", "data/*.wt"} {
		missing = append(missing, unsent.Missing{Kind: unsent.File, Name: name})
	}
	if got := (&Adviser{Form: FileForm}).RemedyFor(missing); got != `add "rate.txt", "data/*.wt" to inputs` {
		t.Errorf("got %s", got)
	}
}

func TestRemedyNamesAllFilesButNeverTheWholeFolder(t *testing.T) {
	missing := []unsent.Missing{{Kind: unsent.File, Name: "."}, {Kind: unsent.File, Name: "**"}}
	for i := range maxRemedies + 3 {
		missing = append(missing, unsent.Missing{Kind: unsent.File, Name: fmt.Sprint(i)})
	}
	got := (&Adviser{Form: FileForm}).RemedyFor(missing)
	if !strings.HasPrefix(got, nameEachFile+`, and add "0", "1", `) || !strings.HasSuffix(got, `"99" to inputs, and likewise up to 3 more`) {
		t.Errorf("got %s", got)
	}
}

func TestRisksStopAJobThatIsToRun(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("V1", "1")
	t.Setenv("V2", "1")
	const job = "name: j\nunits: 1\ncommand: [sh, -c, 'echo $V1 $V2']\n"
	yes := func(string) (bool, error) { return true, nil }
	for name, test := range map[string]struct {
		key       string
		options   Options
		refused   string // the hint
		warned    bool
		remembers string
	}{
		"by default":       {refused: "pass --env V1 --env V2 (.*)\nto run the job anyway, pass --accept-risk unset:V1 --accept-risk unset:V2"},
		"on this machine":  {options: Options{Purpose: RunHere}, refused: "unset:V2"},
		"one is accepted":  {key: "accept_risks: [unset:V1]", refused: `pass --env V2 \(`},
		"private names":    {options: Options{Accepted: risk.Accepted{Names: []string{"V1", "V2"}}}, refused: "unset:V1"},
		"both are":         {key: "accept_risks: unset:V1", options: Options{Accepted: risk.Accepted{Names: []string{"unset:V2"}}}, remembers: "unset:V1 unset:V2"},
		"the user agrees":  {options: Options{Ask: yes}, remembers: "unset:V1 unset:V2"},
		"they are sent":    {options: Options{Env: []string{"V1,V2"}}},
		"it is only shown": {options: Options{Purpose: Check}, warned: true, remembers: "unset:V1 unset:V2"},
	} {
		warned := false
		test.options.Notify = func(n notice.Notice) { warned = warned || n.Kind == notice.Warning && n.Text != "" }
		d, err := Prepare(t.Context(), Source{Path: Stdin, Stdin: strings.NewReader(job + test.key)}, test.options)
		switch _, isRisk := errors.AsType[*risk.Error](err); {
		case isRisk != (test.refused != ""), warned != test.warned, !regexp.MustCompile(test.refused).MatchString(jobs.HintOf(err)):
			t.Errorf("%s: warned: %t, error: %v, hint: %s", name, warned, err, jobs.HintOf(err))
		case !isRisk && (err != nil || strings.Join(d.Review.Accepted, " ") != test.remembers):
			t.Errorf("%s: %v, %+v", name, err, d)
		}
	}
}

func TestAJobFileCannotAcceptPrivateData(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{".env", "'*.pem'", "'missing:'", "harmless:x", "{missing: .env}"} {
		job := strings.NewReader("name: j\nunits: 1\ncommand: 'true'\naccept_risks: [" + name + "]")
		_, err := Prepare(t.Context(), Source{Path: Stdin, Stdin: job}, Options{Notify: notice.AsText(nil)})
		if problems, _ := errors.AsType[manifest.Problems](err); len(problems) != 1 || problems[0].Line != 4 {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
