package draft

import (
	"fmt"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/unsent"
	"idlegrid/jobs/notice"
)

func TestAMissingFileGetsOneRemedy(t *testing.T) {
	var stderr strings.Builder
	a, advice := NewAdviser(FileForm, func(n notice.Notice) { fmt.Fprintln(&stderr, n) }), Advice{Cause: "not sent", Input: "d/a", Folder: "d"}
	if got := a.FailureHint(advice); !strings.Contains(got, `add it to inputs, or add "d" to folders`) {
		t.Errorf("for a job.yaml: %q", got)
	}
	a.Form = LineForm
	if got := a.FailureHint(advice); got != "not sent: send it with --input" {
		t.Errorf("for a one-line job: %q", got)
	}
	for _, warning := range []string{"before", "after"} {
		a.warnOfMissing(warning, []unsent.Missing{{Kind: unsent.File, Name: "d/a"}}, "")
	}
	if got := a.FailureHint(advice); got != "" {
		t.Errorf("the remedy is repeated: %q", got)
	}
	if got := stderr.String(); strings.Count(got, "warning: ") != 2 || strings.Count(got, "hint: ") != 1 {
		t.Errorf("got %q", got)
	}
}

func TestAMissingFolderGetsARemedyThatTheJobCanUse(t *testing.T) {
	advice := Advice{Cause: "no folder", Folder: "d"}
	for want, form := range map[string]*Form{
		"no folder: add it to folders":           FileForm,
		"no folder: make your program create it": LineForm,
	} {
		if got := NewAdviser(form, nil).FailureHint(advice); got != want {
			t.Errorf("got %q, expected %q", got, want)
		}
	}
}

// Sending only the files of the observed units would end the warning, but not the fault.
func TestRemedyPrefersTheGlobThatCoversObservedFiles(t *testing.T) {
	var missing []unsent.Missing
	for _, name := range []string{"data/a.wt", "rate.txt", "data/b.wt", "data/*.wt"} {
		missing = append(missing, unsent.Missing{Kind: unsent.File, Name: name})
	}
	if got := NewAdviser(FileForm, nil).RemedyFor(missing); got != `add "rate.txt", "data/*.wt" to inputs` {
		t.Errorf("got %s", got)
	}
}

func TestRemedyNamesAllFilesButNeverTheWholeFolder(t *testing.T) {
	missing := []unsent.Missing{{Kind: unsent.File, Name: "."}, {Kind: unsent.File, Name: "**"}}
	for i := range maxRemedies + 3 {
		missing = append(missing, unsent.Missing{Kind: unsent.File, Name: fmt.Sprint(i)})
	}
	got := NewAdviser(FileForm, nil).RemedyFor(missing)
	if !strings.HasPrefix(got, nameEachFile+`, and add "0", "1", `) || !strings.HasSuffix(got, `"99" to inputs, and likewise up to 3 more`) {
		t.Errorf("got %s", got)
	}
}

func TestADraftAdvisesInItsOwnForm(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range strings.Fields("V1 V2 V3 V4 V5 V6") {
		t.Setenv(name, "1")
	}
	d := prepared(t, Source{Path: Stdin, Stdin: strings.NewReader("name: j\nunits: 1\ncommand: [sh, -c, 'echo $V1 $V2 $V3 $V4 $V5 $V6']")})
	if d.Adviser.Form != FileForm {
		t.Errorf("a job.yaml has the form %+v", d.Adviser.Form)
	}
	for form, want := range map[*Form]string{FileForm: "and 1 more (gridctl validate lists all)", LineForm: "and 1 more (--dry-run lists all)"} {
		var got []notice.Notice
		d.Adviser = NewAdviser(form, func(n notice.Notice) { got = append(got, n) })
		if d.NoteMissing(); !strings.HasSuffix(got[0].Text, want) || !strings.Contains(got[0].Hint, "pass --env V1 --env V2") {
			t.Errorf("got %q, expected %q", got, want)
		}
	}
}
