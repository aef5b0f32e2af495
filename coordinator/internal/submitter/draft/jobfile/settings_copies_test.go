package jobfile_test

import (
	"strings"
	"testing"
)

func TestCopies(t *testing.T) {
	dir := folder(t, nil)
	for line, wantRuns := range map[string]int{"": 3, "copies: 0\n": 1, "copies: 1\n": 2, "copies: 2\r\n": 3} {
		spec, err := load(t, dir, minimal+line)
		if err != nil || spec.Job.MaxRuns() != wantRuns {
			t.Errorf("%q: got %+v, %v; expected %d runs at once", line, spec, err, wantRuns)
		}
	}
	for _, value := range []string{"3", "-1", "off", "1.5"} {
		if _, err := load(t, dir, minimal+"copies: "+value+"\n"); err == nil || !strings.Contains(err.Error(), "copies") {
			t.Errorf("copies: %s: got %v", value, err)
		}
	}
}
