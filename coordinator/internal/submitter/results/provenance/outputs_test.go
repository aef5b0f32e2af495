package provenance

import (
	"fmt"
	"path/filepath"
	"testing"

	"idlegrid/jobs"
)

func TestOutputsKeepsTheNewestFiles(t *testing.T) {
	s, dir := Store{Dir: t.TempDir()}, t.TempDir()
	many := map[string]jobs.Digest{}
	for i := range MaxRecordedOutputs - 1 {
		many[fmt.Sprint("many/", i)] = jobs.Digest{1}
	}
	for _, contents := range []map[string]jobs.Digest{{"first": {1}}, {"second": {1}}, many} {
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
