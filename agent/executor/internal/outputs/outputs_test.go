package outputs

import (
	"slices"
	"strings"
	"testing"

	gridv1 "idlegrid/proto/grid/v1"
)

func TestSelection(t *testing.T) {
	for name, c := range map[string]struct {
		outputs, required, files, returned string // separated by spaces
		omission, missing                  string
	}{
		"all files":            {files: "a b/c", returned: "a b/c"},
		"no files":             {},
		"a folder":             {outputs: "res", files: "res/a res/b/c result", returned: "res/a res/b/c"},
		"the working folder":   {outputs: ".", files: "a b/c", returned: "a b/c"},
		"a name like a glob":   {outputs: "a[1]", files: "a[1]", returned: "a[1]"},
		"a glob stays shallow": {outputs: "*", files: "a b/c", returned: "a", omission: `* does not look into folders, ** does: "b/c"`},
		"an optional output":   {outputs: "a *.log", files: "a", returned: "a"},
		"nothing was written":  {outputs: "a", omission: `outputs "a" matches no file`},
		"one folder too deep": {
			outputs: "*.txt", files: "r/e.txt r/d.txt r/c.txt r/b.txt r/a.txt",
			omission: `outputs "*.txt" matches no file; not in outputs: "r/a.txt", "r/b.txt", "r/c.txt" and 2 more`,
		},
		"one entry is misspelt": {
			outputs: "a *.pgn", files: "a b.png", returned: "a", omission: `outputs "*.pgn" matches no file; not in outputs: "b.png"`,
		},
		"required, beside all others": {required: "a", files: "a b", returned: "a b"},
		"required, beside outputs":    {outputs: "a", required: "b", files: "a b c", returned: "a b"},
		"required is missing": {
			outputs: "a", required: "*.csv", files: "a b.tsv", returned: "a",
			omission: `not in outputs: "b.tsv"`, missing: `did not write "*.csv", which is in required_outputs`,
		},
	} {
		s := New(&gridv1.ExecutorLoad{Outputs: strings.Fields(c.outputs), RequiredOutputs: strings.Fields(c.required)})
		returned := slices.DeleteFunc(strings.Fields(c.files), func(file string) bool { return !s.Add(file) })
		var done gridv1.ExecutorDone
		s.Report(&done)
		if strings.Join(returned, " ") != c.returned || done.GetOmission() != c.omission || done.GetMissingOutput() != c.missing {
			t.Errorf("%s: returned %q, with %v", name, returned, &done)
		}
	}
}

func TestIsScratch(t *testing.T) {
	for name, want := range map[string]bool{".cache": true, "tmp.Xk3": true, "tmpa_c4efg8.png": true, "tmp_result.csv": false, "results": false} {
		if IsScratch(name) != want {
			t.Errorf("%s: want %t", name, want)
		}
	}
}
