package provenance

import (
	"fmt"
	"path/filepath"
	"testing"

	"idlegrid/jobs"
)

func TestOutputsKeepsTheNewestFiles(t *testing.T) {
	s, dir := Store{Dir: t.TempDir()}, t.TempDir()
	many, one := map[string]Output{}, Output{Content: jobs.Digest{1}}
	for i := range MaxRecordedOutputs - 1 {
		many[fmt.Sprint("many/", i)] = one
	}
	for _, contents := range []map[string]Output{{"first": one}, {"second": one}, many} {
		if err := s.RecordOutputs(filepath.Join(dir, "out"), contents, "scope"); err != nil {
			t.Fatal(err)
		}
	}
	for name, want := range map[string]bool{"out/first": false, "out/second": true, "out/many/7": true, "second": false} {
		if got := s.Outputs(dir).Of(name); (got.Scope == "scope" && got.Content == jobs.Digest{1}) != want {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
