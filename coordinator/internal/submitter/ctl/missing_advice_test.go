package ctl

import (
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/unsent"
)

func TestAMissingFileGetsOneRemedy(t *testing.T) {
	var stderr strings.Builder
	a, advice := &app{stderr: &stderr}, draft.Advice{Cause: "not sent", Input: "d/a", Folder: "d"}
	if got := a.adviceText(advice); !strings.Contains(got, `add it to inputs, or add "d" to folders`) {
		t.Errorf("for a job.yaml: %q", got)
	}
	a.oneLine = &oneLineJob{}
	if got := a.adviceText(advice); got != "not sent: send it with --input" {
		t.Errorf("for a one-line job: %q", got)
	}
	for _, warning := range []string{"before", "after"} {
		a.warnOfMissing(warning, []unsent.Missing{{Kind: unsent.File, Name: "d/a"}}, "")
	}
	a.hint(a.adviceText(advice))
	if got := stderr.String(); strings.Count(got, "warning: ") != 2 || strings.Count(got, "hint: ") != 1 {
		t.Errorf("got %q", got)
	}
}

func TestAMissingFolderGetsARemedyThatTheJobCanUse(t *testing.T) {
	advice := draft.Advice{Cause: "no folder", Folder: "d"}
	for want, a := range map[string]*app{
		"no folder: add it to folders":           {},
		"no folder: make your program create it": {oneLine: &oneLineJob{}},
	} {
		if got := a.adviceText(advice); got != want {
			t.Errorf("got %q, expected %q", got, want)
		}
	}
}
