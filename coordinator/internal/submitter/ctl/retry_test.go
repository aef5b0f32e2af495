package ctl

import (
	"errors"
	"os"
	"strings"
	"testing"

	"idlegrid/coordinator/internal/browse"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// TestRetryFromTheWebUI runs the retry command that the web UI offers, which has no paths.
func TestRetryFromTheWebUI(t *testing.T) {
	testenv.Slow(t)
	gridtest.Long(t)
	for name, run := range map[string]func(*desk){
		"after many failures":          retryAfterManyFailures,
		"of a one-liner":               retryOneLiner,
		"of an interrupted one-liner":  retryInterruptedOneLiner,
		"with an edited table":         retryWithEditedTable,
		"after a later command":        retryAfterLaterCommand,
		"of a confidential job":        retryConfidentialJob,
		"without a seal":               retryWithoutSeal,
		"with flags of its own":        retryWithOwnFlags,
		"after the hint of a download": retryAfterDownload,
	} {
		t.Run(name, func(t *testing.T) { atDesk(t, 1, 3, run) })
	}
}

// retryOfWebUI returns the command on the page of a job with so many failed units.
func (d *desk) retryOfWebUI(failed uint64) string {
	d.t.Helper()
	reader := d.webReader()
	defer reader.Close()
	all := d.grid.Coordinator.Node().Store.UnarchivedJobs()
	found, err := reader.Find(d.t.Context(), browse.Counts{Job: all[0], Failing: failed, Settled: true})
	d.must(err)
	return found.Retry + " --wait"
}

// inAnotherFolder runs a command in an empty folder, which must stay empty.
func (d *desk) inAnotherFolder(command string) transcript {
	d.t.Helper()
	other := d.t.TempDir()
	home, err := os.Getwd()
	d.must(errors.Join(err, os.Chdir(other)))
	r := d.expect(exitDone, command)
	d.must(errors.Join(differs("the other folder", d.files(other), map[string]string{}), os.Chdir(home)))
	return r
}

func retryAfterManyFailures(d *desk) {
	const units = 30
	d.writeJob(units, "timeout: 1m", "max_failures: unlimited")
	d.change(func() { d.failureKind = jobs.FailureTimeout })
	for unit := range units - 1 {
		d.fail(unit + 1)
	}
	printed := d.expect(exitIncomplete, "gridctl submit job.yaml --wait"+allExports).hinted("to rerun the failed units")
	offered := d.retryOfWebUI(units - 1)
	if d.must(differs("the printed command", printed, []string{offered + " -d out --collect files --table t.csv"})); !strings.Contains(offered, "--unit-timeout 2m") {
		d.t.Errorf("%q keeps the limit", offered)
	}
	d.repair()
	d.inAnotherFolder(offered)
	d.checkExports()
}

func (d *desk) checkFilesOfOneLiner() {
	d.t.Helper()
	d.must(errors.Join(checkFile(os.DirFS("."), "r1002.txt", "value 1\n"), checkFile(os.DirFS("."), "r1004.txt", "value 1\n")))
	if table := d.files("t.csv")["t.csv"]; strings.Count(table, "accepted") != 2 {
		d.t.Errorf("the table is %q", table)
	}
}

func retryOneLiner(d *desk) {
	d.writeJob(2)
	d.fail(1)
	d.expect(exitIncomplete, oneLine("--table t.csv"))
	d.repair()
	d.inAnotherFolder(d.retryOfWebUI(1)).mustMention(d.t, "using the flags of the job's command:", "--collect")
	d.checkFilesOfOneLiner()
}

func retryInterruptedOneLiner(d *desk) {
	d.writeJob(2)
	d.fail(1)
	d.interrupt(oneLine("--table t.csv"))
	d.repair()
	d.inAnotherFolder(d.retryOfWebUI(1))
	d.checkFilesOfOneLiner()
}

// The first command's --replace does not cover what the user has written since.
func retryWithEditedTable(d *desk) {
	d.writeJob(2)
	d.fail(1)
	d.expect(exitIncomplete, "gridctl submit job.yaml --wait --replace --table t.csv")
	d.repair()
	d.write("t.csv", "the user's")
	d.expect(exitError, d.retryOfWebUI(1))
	d.must(checkFile(os.DirFS("."), "t.csv", "the user's"))
	d.inAnotherFolder(d.retryOfWebUI(1) + " --replace")
	d.must(d.checkTable("t.csv"))
}

func retryWithOwnFlags(d *desk) {
	d.writeJob(2)
	d.fail(1)
	d.expect(exitIncomplete, "gridctl submit job.yaml --wait"+allExports)
	before := d.files("t.csv")
	d.repair()
	d.expect(exitDone, "gridctl retry study --wait -d other")
	d.must(errors.Join(d.checkFolder("other"), differs("the table", d.files("t.csv"), before)))
}

func retryAfterDownload(d *desk) {
	d.writeJob(2)
	d.fail(1)
	d.expect(exitIncomplete, "gridctl submit job.yaml --wait -d out")
	r := d.expect(exitIncomplete, "gridctl results study")
	d.repair()
	d.follow(r, "to rerun the failed units")
	d.must(d.checkFolder("study-results"))
}

func retryAfterLaterCommand(d *desk) {
	d.writeJob(2)
	d.fail(1)
	d.expect(exitIncomplete, oneLine("--table t.csv"))
	command := d.retryOfWebUI(1)
	d.repair()
	d.expect(exitDone, "gridctl parallel --memory 64MiB --replace --table t.csv {} ::: 1004")
	before := d.files(".")
	d.expect(exitUsage, command).mustMention(d.t, "a later command has run", "--table t.csv")
	d.must(differs("the folder", d.files("."), before))
}

func retryConfidentialJob(d *desk) {
	d.addGroup()
	d.writeJob(2, "timeout: 1m", "group: hr")
	d.change(func() { d.failureKind = jobs.FailureTimeout })
	d.fail(1)
	printed := d.expect(exitIncomplete, "gridctl submit job.yaml --wait"+allExports).hinted("to rerun the failed units")
	offered := d.retryOfWebUI(1)
	d.must(differs("the printed command", printed, []string{offered + " -d out --collect files --table t.csv"}))
	d.repair()
	d.expect(exitDone, offered)
	d.checkExports()
}

func retryWithoutSeal(d *desk) {
	d.writeJob(2)
	for _, retry := range []func() string{
		func() string {
			return d.expect(exitIncomplete, "gridctl submit job.yaml --wait --seal=false -d a").hinted("to rerun the failed units")[0]
		},
		func() string {
			d.expect(exitIncomplete, "gridctl submit job.yaml --wait --seal=false -d b")
			return "gridctl retry study --wait"
		},
		func() string {
			d.expect(exitIncomplete, "gridctl submit job.yaml --wait --seal=false -d again")
			return d.expect(exitIncomplete, "gridctl retry study --wait").hinted("to rerun the failed units")[0]
		},
		func() string {
			d.interrupt("gridctl submit job.yaml --wait -d c")
			return "gridctl retry study --wait --seal=false"
		},
	} {
		d.fail(1)
		command := retry()
		d.repair()
		d.expect(exitDone, command)
		if status := d.expect(exitDone, "gridctl status study").stdout; !strings.Contains(status, " done ") {
			d.t.Errorf("after %s:\n%s", command, status)
		}
	}
}
