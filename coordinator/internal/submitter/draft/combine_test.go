package draft

import (
	"testing"

	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/jobs/manifest"
)

func TestOnlyOutputsWithAnExtensionMarkAnInputAsAnEarlierOutput(t *testing.T) {
	// A folder of outputs often has inputs too, such as a template.
	for entry, want := range map[string]string{"out/a.csv": "out/a.csv", "**/*.csv": "out/a.csv", "out/*.txt": "", "out": "", "out/*": "", ".": ""} {
		spec := &jobfile.Spec{Dir: t.TempDir(), Inputs: []string{"out/a.csv"}}
		spec.Job.Outputs, spec.Job.Combine = []string{entry}, &manifest.Combine{}
		if got := sentOutput(spec, nil, nil); got != want {
			t.Errorf("outputs: %s: got %q, want %q", entry, got, want)
		}
	}
}
