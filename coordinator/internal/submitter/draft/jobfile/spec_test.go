package jobfile_test

import (
	"strings"
	"testing"

	"idlegrid/coordinator/internal/submitter/draft/jobfile/jobfiletest"
	"idlegrid/jobs/testenv"
)

func TestMarksNeverChange(t *testing.T) {
	dir := folder(t, map[string]string{"fit.py": ""})
	const list = `{parameters: {c: [python fit.py, python -m x, "python -c 'a'"]}}`
	for job, want := range map[string]string{
		"name: parallel\ncommand: python fit.py\nunits: 1":   "5dd4f8ad7f60d096, 67640441b1d7badb",
		"name: a\ncommand: [sh, -c, '${c}']\nunits: " + list: "db8f3bfe06f4750a, 67640441b1d7badb, name a",
	} {
		if got := strings.Join(testenv.Must(jobfiletest.Read(job, dir)).Marks(), ", "); got != want {
			t.Errorf("%s\ngot %s", job, got)
		}
	}
}
