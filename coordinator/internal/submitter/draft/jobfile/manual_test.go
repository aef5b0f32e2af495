package jobfile_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/google/jsonschema-go/jsonschema"

	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/jobs/manualtest"
)

// sectionOfKey links a key to the part of the manual that has its details.
var sectionOfKey = map[string]string{
	"command": "#commands", "program": "programs.md#webassembly", "env": "#variables", "units": "#units",
	"inputs": "#files", "folders": "#files", "outputs": "#result-files", "required_outputs": "#result-files",
	"packages": "programs.md#packages", "environment": "programs.md#requirementstxt-and-pyprojecttoml",
	"wheels": "programs.md#packages-that-are-only-on-pypi", "platforms": "programs.md#platforms",
	"memory": "#memory-and-time", "timeout": "#memory-and-time", "seed": "#random-numbers", "combine": "#combine",
	"send_folder": "submit.md#the-rest-of-the-folder", "accept_risks": "results.md#risks",
	"checkpoint": "programs.md#checkpoints", "restart_files": "programs.md#restart-files", "max_failures": "submit.md#held-jobs",
	"reuse": "results.md#reuse", "verify": "results.md#verifying-results", "compare": "results.md#verifying-results",
	"group": "submit.md#confidential-jobs", "copies": "submit.md#copies",
}

func TestManualHasTheKeys(t *testing.T) {
	properties := resolvedSchema(t).Schema().Properties
	for key := range sectionOfKey {
		if properties[key] == nil {
			t.Errorf("sectionOfKey has %s, which is not a key", key)
		}
	}
	rows := [][]string{{"Key", "Meaning and default", "Range"}}
	for _, key := range slices.Sorted(slices.Values(jobfile.Keys())) {
		name := "`" + key + "`"
		if section := sectionOfKey[key]; section != "" {
			name = fmt.Sprintf("[%s](%s)", name, section)
		}
		rows = append(rows, []string{name, properties[key].Description, describeBounds(properties[key])})
	}
	manualtest.Check(t, "../../../../../deploy/docs/job-yaml.md", "keys of job.yaml", manualtest.Table(rows))
}

func describeBounds(s *jsonschema.Schema) string {
	switch {
	case s.Minimum != nil && s.Maximum != nil:
		return fmt.Sprintf("%g to %g", *s.Minimum, *s.Maximum)
	case s.Minimum != nil:
		return fmt.Sprintf("At least %g", *s.Minimum)
	case s.MaxItems != nil:
		return fmt.Sprintf("At most %d values", *s.MaxItems)
	}
	return ""
}
