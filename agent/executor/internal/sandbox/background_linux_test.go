package sandbox_test

import (
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

func TestBackgroundProcessesFinishOrAreNamed(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const restartOnce = `test -e $GRID_CHECKPOINT/a || { sleep 600 & echo >$GRID_CHECKPOINT/a; exit 85; }`
	for name, c := range map[string]struct {
		script, stdout, file, killed string
		timeout                      time.Duration
	}{
		"filter":         {script: `exec > >(sleep 2; sort -n >report); printf '2\n1\n'`, file: "1\n2\n"},
		"detached":       {script: `setsid sh -c 'echo 1; sleep 1.5; echo 2' >report 2>&1 &`, file: "1\n2\n"},
		"late output":    {script: `(sleep 1.5; echo late) &`, stdout: "late\n"},
		"stopped server": {script: `sleep 600 & kill $!`},
		"servers":        {script: `sleep 600 & sleep 600 & setsid tail -f /dev/null &>/dev/null &`, killed: `"sleep", "tail"`, timeout: 8 * time.Second},
		"noisy server":   {script: `(while :; do echo >&2; done) &`, killed: `"bash"`},
		"at a restart":   {script: restartOnce, killed: `"sleep"`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, u := newPool(t, executor.Options{Slots: 1}), shell(c.script)
			u.Timeout = c.timeout
			r := expect(t, p, program(), u, c.stdout)
			var file, omission string
			for _, f := range r.Outcome.Files {
				file += string(f.Data)
			}
			if c.killed != "" {
				omission = jobs.KilledProcesses + c.killed
			}
			if got := jobs.OmissionIn(r.Outcome.Stderr); file != c.file || got != omission {
				t.Errorf("the file has %q, and the omission is %q", file, got)
			}
			if stderr := expect(t, p, program(), shell(":"), "").Outcome.Stderr; len(stderr) > 0 {
				t.Errorf("the next unit has the message %q", stderr)
			}
		})
	}
}
