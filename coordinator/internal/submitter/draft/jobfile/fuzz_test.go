package jobfile_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// FuzzLoad reads anything as a job.yaml: it ends in a job that can be built or in problems that a person
// can read.
func FuzzLoad(f *testing.F) {
	for _, yaml := range []string{
		minimal, full, "", "a: b: c", "name: [", "a: &x [*x]", "args: [${unit}]", "units: {count: 1e9}", "? a\n: b",
		"---\n...\n---\n", "inputs: ['**/*', \"\\x00\"]", "keep: 9999999999999999999d", "memory: 4294967296KiB", "name: |\n  x\n",
		"{a: {b: [c, {d: e}]}}", "combine:\n  args:\n  - ${unit}\n", "\ufeffname: \xff", "<<: *a", "!!map {}", "a:\n\t- b", "- - - a",
	} {
		f.Add([]byte(yaml))
	}
	dir := folder(f, map[string]string{"data/copy/a.csv": "a"})
	path := filepath.Join(dir, "job.yaml")
	f.Fuzz(func(t *testing.T, yaml []byte) {
		if err := os.WriteFile(path, yaml, 0o644); err != nil {
			t.Fatal(err)
		}
		spec, err := jobfile.Finished(jobfile.ReadFile(path))
		if err != nil {
			checkProblems(t, err)
			return
		}
		b, err := spec.Build(jobs.KeyID{1}, noon)
		if err != nil {
			t.Fatal(err)
		}
		m, err := manifest.Decode(b.Payload)
		if err != nil {
			t.Fatal(err)
		}
		if err := m.Supported(); err != nil {
			t.Fatal(err)
		}
	})
}

func checkProblems(t *testing.T, err error) {
	t.Helper()
	var problems manifest.Problems
	if !errors.As(err, &problems) || len(problems) == 0 || jobs.KindOf(err) != jobs.Invalid {
		t.Fatalf("error %v of type %T", err, err)
	}
	for _, p := range problems {
		line := p.Error()
		if p.Message == "" || !utf8.ValidString(line) || strings.IndexFunc(line+p.Hint, unicode.IsControl) >= 0 || len(line) > 4000 {
			t.Fatalf("%q is no readable line", line)
		}
	}
}
