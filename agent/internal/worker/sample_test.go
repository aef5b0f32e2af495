package worker

import (
	"strings"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

func TestStewardGetsOneSampleOfAFailedTrial(t *testing.T) {
	long := strings.Repeat("é", jobs.MaxFailureText/2)
	for name, c := range map[string]struct{ text, stdout, stderr, ends string }{
		"standard error":  {"exit code 2", "progress", "no such file\n", "exit code 2\nno such file"},
		"standard output": {"exit code 2", "usage", "", "exit code 2\nusage"},
		"no output":       {"exit code 2", "", "", "exit code 2"},
		"long and binary": {long, "", long + "\xff end", "é? end"},
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, func(r *rig) {
				r.trial, r.unit = true, failsWith(0, executor.Result{
					Failure: jobs.Failure{Kind: jobs.FailureExit, Text: c.text}, Outcome: record.Outcome{Stdout: []byte(c.stdout), Stderr: []byte(c.stderr)},
				}, nil)
				r.submit(1)
				r.pass(time.Minute)
				samples := 0
				for _, req := range r.sent() {
					if sample := req.GetFailureSample(); sample != nil {
						samples++
						if f, err := record.FailureFromProto(sample.GetFailure()); err != nil || !strings.HasSuffix(f.Text, c.ends) {
							t.Errorf("got %q, %v", f.Text, err)
						}
					}
				}
				if samples != 1 {
					t.Errorf("%d samples", samples)
				}
			})
		})
	}
}
