package draft

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/jobs/manifest"
)

func TestExplainFailure(t *testing.T) {
	spec := &jobfile.Spec{Dir: t.TempDir(), Inputs: []string{"fit.py"}, UnitInputs: []string{"data/a.csv"}}
	spec.Job.Runtime = manifest.RuntimeNative
	files := fstest.MapFS{"fit.py": {}, "data/a.csv": {}, "data/key map.csv": {}, "my.ini": {}, "plugin/x.py": {}, "plots/old.png": {}, "file": {}}
	if err := os.CopyFS(spec.Dir, files); err != nil {
		t.Fatal(err)
	}
	for stderr, want := range map[string]string{
		"FileNotFoundError: [Errno 2] No such file or directory: 'data/key map.csv'": `"data/key map.csv" is in the job's folder`,
		"cat: /work/my.ini: No such file or directory":                               `"my.ini" is in the job's folder`,
		"  cannot open file ‘./my.ini’: No such file or directory":                   `"my.ini" is in the job's folder`,
		"ModuleNotFoundError: No module named 'plugin.x'":                            `"plugin/x.py" is in the job's folder`,
		"run.sh: 1: cannot create plots/a.png: Directory nonexistent":                `the folder "plots" does not exist in the unit`,
		"OSError: Cannot save file into a non-existent directory: 'plots'":           `the folder "plots" is not sent`,
		"cat: file: No such file or directory":                                       `"file" is in the job's folder`,
		"gzip: a.txt has 2 other links -- file ignored":                              "shared and large inputs are hard links in a unit: write gzip -f",
		"xz: a: Input file has more than one hard link, skipping":                    "shared and large inputs are hard links in a unit: write xz -f",
		"ModuleNotFoundError: No module named 'numpy'":                               "",
		"fit.py: data/b.csv: No such file or directory":                              "",
		"cat: ../my.ini: No such file or directory":                                  "the units cannot leave the job's folder",
		"reading my.ini\nZeroDivisionError":                                          "",
	} {
		if got := ExplainFailure(spec, []byte(stderr)).Cause; !strings.HasPrefix(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", stderr, got, want)
		}
	}
}
