package delivery

import (
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/results/userfolder"
	"idlegrid/jobs"
)

func TestTheHintForWithheldFilesNamesNewModules(t *testing.T) {
	for reason, want := range map[string]string{
		userfolder.NewModule: "pass --replace to collect the new modules once you have read them",
		"it differs":         "pass --replace to overwrite the existing files",
	} {
		collected := &userfolder.Collected{Withheld: []userfolder.Withheld{{Path: "csv.py", Reason: reason, Replaceable: true}}}
		d := &delivery{con: &console.Console{}, Report: &deliver.Report{Rows: &results.Rows{}, Collected: collected}}
		if hint := jobs.HintOf(d.explainExport(deliver.ErrWithheld)); !strings.HasPrefix(hint, want) {
			t.Errorf("%s: got %q", reason, hint)
		}
	}
}
