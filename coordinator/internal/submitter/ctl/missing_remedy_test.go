package ctl

import (
	"fmt"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/unsent"
)

// Sending only the files of the observed units would end the warning, but not the fault.
func TestRemedyPrefersTheGlobThatCoversObservedFiles(t *testing.T) {
	var missing []unsent.Missing
	for _, name := range []string{"data/a.wt", "rate.txt", "data/b.wt", "data/*.wt"} {
		missing = append(missing, unsent.Missing{Kind: unsent.File, Name: name})
	}
	if got := new(app).remedyFor(missing); got != `add "rate.txt", "data/*.wt" to inputs` {
		t.Errorf("got %s", got)
	}
}

func TestRemedyNamesAllFilesButNeverTheWholeFolder(t *testing.T) {
	missing := []unsent.Missing{{Kind: unsent.File, Name: "."}, {Kind: unsent.File, Name: "**"}}
	for i := range maxRemedies + 3 {
		missing = append(missing, unsent.Missing{Kind: unsent.File, Name: fmt.Sprint(i)})
	}
	got := new(app).remedyFor(missing)
	if !strings.HasPrefix(got, nameEachFile+`, and add "0", "1", `) || !strings.HasSuffix(got, `"99" to inputs, and likewise up to 3 more`) {
		t.Errorf("got %s", got)
	}
}
