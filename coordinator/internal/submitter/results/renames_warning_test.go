package results

import (
	"errors"
	"runtime"
	"strings"
	"testing"

	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

func TestRenameWarning(t *testing.T) {
	withFiles := func(names ...string) *Result {
		r := &Result{Status: ledger.Accepted}
		for _, name := range names {
			r.Outcome.Files = append(r.Outcome.Files, record.File{Path: name})
		}
		return r
	}
	for system, want := range map[string]string{
		"windows": `"a" to "a-1", "aux.csv" to "_aux.csv", "why?.txt" to "why_.txt", and 1 more`,
		"darwin":  `"a" to "a-1"`,
	} {
		if system != "windows" && runtime.GOOS == "windows" {
			continue
		}
		f := open(t, t.TempDir(), squares)
		f.System = system
		if warning, err := f.RenameWarning(); warning != "" || err != nil {
			t.Errorf("without files: %q, %v", warning, err)
		}
		err := errors.Join(f.Put(0, withFiles("A", "a", "aux.csv")), f.Put(1, withFiles("aux.csv", "plain", "why?.txt")))
		if _, combineErr := f.write(combinedFolder, withFiles("12:30"), nil); err != nil || combineErr != nil {
			t.Fatal(err, combineErr)
		}
		if warning, err := f.RenameWarning(); !strings.HasSuffix(warning, ": "+want) || err != nil {
			t.Errorf("%s: %q, %v", system, warning, err)
		}
	}
}
