package results

import (
	"fmt"
	"path/filepath"
	"testing"
)

func TestOutputsKeepsTheNewestFiles(t *testing.T) {
	w, dir := Written{Dir: t.TempDir()}, t.TempDir()
	many := make([]string, MaxRecordedOutputs-1)
	for i := range many {
		many[i] = fmt.Sprint("many/", i)
	}
	for _, paths := range [][]string{{"first"}, {"second"}, many} {
		if err := w.RecordOutputs(filepath.Join(dir, "out"), paths); err != nil {
			t.Fatal(err)
		}
	}
	for name, want := range map[string]bool{"out/first": false, "out/second": true, "out/many/7": true, "second": false} {
		if got := !w.Outputs(dir).Of(name).Time.IsZero(); got != want {
			t.Errorf("%s is an output: %t", name, got)
		}
	}
}
