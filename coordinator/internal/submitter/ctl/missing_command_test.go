package ctl

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

func (r transcript) mustMention(t *testing.T, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if n := strings.Count(r.stderr, text); n != 1 {
			t.Errorf("%s: the messages have %q %d times, expected once", r.command, text, n)
		}
	}
}

func needsLinuxAgents(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("a PC's own commands run only on Linux")
	}
}

func TestCommandThatNoPCHas(t *testing.T) {
	needsLinuxAgents(t)
	atDesk(t, 1, 3, func(d *desk) {
		const reason = `no PC has the command "nosuchtool"; PCs look in the job's files and packages, and on Linux in /usr/local/bin`
		d.grid.Prepare(func(*executor.Program) error { return executor.ErrNoCommand })
		began := time.Now()
		d.expect(exitError, "gridctl parallel nosuchtool ::: 1 2").mustMention(d.t, reason, "-p PACKAGE", "cancelled job")
		if took := time.Since(began); took > 15*time.Second {
			d.t.Errorf("it took %s", took)
		}
		d.expect(exitDone, "gridctl status parallel").mustMention(d.t, "it was cancelled")
		if left, err := filepath.Glob("parallel-results-*"); err != nil || len(left) > 0 {
			d.t.Errorf("left behind: %q, %v", left, err)
		}

		d.must(os.WriteFile("job.yaml", []byte("name: study\ncommand: nosuchtool ${unit}\nunits: 2\n"), 0o600))
		d.expect(exitTimeout, "gridctl submit job.yaml --wait --timeout 10m").mustMention(d.t, reason, "packages in job.yaml")
		d.expect(exitDone, "gridctl status study").mustMention(d.t, reason, "packages in job.yaml")
		d.expect(exitDone, "gridctl why study").mustMention(d.t, reason, "packages in job.yaml")
	})
}

func TestQuietExitsSuggestSuccessCodes(t *testing.T) {
	atDesk(t, 1, 2, func(d *desk) {
		var stderr []byte
		d.grid.Work(func(u gridtest.Unit) gridtest.Result {
			d.mu.Lock()
			defer d.mu.Unlock()
			return gridtest.Result{Failure: jobs.Failure{Kind: jobs.FailureExit, Text: "exit code 1"}, Outcome: record.Outcome{ExitCode: 1, Stderr: stderr}}
		})
		d.writeJob(30)
		quiet := d.expect(exitIncomplete, "gridctl submit job.yaml --wait")
		if quiet.mustMention(d.t, "success_codes: [0, 1]", "30 of 30 units failed"); quiet.hinted("rerun") != nil {
			d.t.Error("a retry is suggested")
		}
		d.change(func() { stderr = []byte("Traceback\n") })
		d.writeJob(3, "seed: 2")
		if loud := d.expect(exitIncomplete, "gridctl submit job.yaml --wait -d loud"); strings.Contains(loud.stderr, "success_codes") {
			d.t.Error("success_codes is suggested for units with an error message")
		}
	})
}

func TestHintsNameThePackagesOfKnownSoftware(t *testing.T) {
	needsLinuxAgents(t)
	t.Setenv("PATH", "")
	t.Setenv("GRID_SEND_FOLDER", "false")
	atDesk(t, 1, 2, func(d *desk) {
		d.grid.Work(func(gridtest.Unit) gridtest.Result {
			return gridtest.Result{Outcome: record.Outcome{Stderr: []byte("there is no package called ‘MASS’\nsh: 1: gs: not found\n")}}
		})
		d.must(os.WriteFile("fit.R", []byte("library(yaml)"), 0o600))
		// A simulated unit's first word is its number.
		d.must(os.WriteFile("r.yaml", []byte("name: r\ncommand: ['0', sh, -c, Rscript fit.R]\nunits: 1\n"), 0o600))
		d.expect(exitError, "gridctl submit r.yaml --wait").mustMention(d.t, "packages: [r-base, r-yaml, r-mass]", "gs is in the package ghostscript")

		d.grid.Prepare(func(*executor.Program) error { return executor.ErrNoCommand })
		d.expect(exitError, "gridctl parallel gmx ::: 1").mustMention(d.t, "hint: add -p gromacs\n")
		d.must(os.WriteFile("job.yaml", []byte("name: study\ncommand: gmx\nunits: 1\n"), 0o600))
		for _, verb := range []string{"validate", "submit"} {
			d.expect(exitDone, "gridctl "+verb+" job.yaml").mustMention(d.t, "packages: [gromacs]")
		}
	})
}
