package ctl

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

// TestHintsHelp produces the situation of each hint, runs the commands in gridctl's real output, and checks the files afterwards.
func TestHintsHelp(t *testing.T) {
	testenv.Slow(t)
	gridtest.Long(t)
	for _, test := range []struct {
		name string
		run  func(*desk)
	}{
		{"timeout", hintAfterTimeout},
		{"open units", hintForOpenUnits},
		{"failed units", hintForFailedUnits},
		{"failed units in a table", hintForFailedUnitsInTable},
		{"failed units after a timeout of the wait", hintForFailedUnitsAfterTimeout},
		{"units that exceed their limits", hintForLimits},
		{"timeout of --follow", hintAfterTimeoutOfFollow},
		{"retry without a wait", hintOfRetry},
		{"timeout of a held job", hintAfterTimeoutOfHeldJob},
		{"open units of a held job", hintForHeldJob},
		{"max_failures", hintForFailureLimit},
		{"collect refuses to overwrite", hintForCollect},
		{"parallel refuses to overwrite", hintForParallel},
		{"folder of another job", hintForTakenFolder},
		{"replacing another job", hintToReplaceTakenFolder},
		{"failed combine step", hintForCombine},
		{"verify again", hintToVerifyAgain},
		{"use unverified results", hintToSkipVerification},
		{"download that does not verify", hintToVerify},
		{"results that cannot be fetched", hintForUnavailableResults},
		{"partial job", hintForPartialJob},
		{"outdated name", hintForOutdatedName},
	} {
		t.Run(test.name, func(t *testing.T) { atDesk(t, 1, 3, test.run) })
	}
}

// follow runs the commands in the line that has a text. All must succeed. It returns the last.
func (d *desk) follow(r transcript, text string) transcript {
	d.t.Helper()
	commands := r.hinted(text)
	if commands == nil {
		d.t.Fatalf("no line with %q has a command", text)
	}
	for _, command := range commands {
		r = d.expect(exitDone, command)
	}
	return r
}

// allExports are the flags whose results checkExports checks.
const allExports = " -d out --table t.csv --collect files"

func (d *desk) checkExports() {
	d.t.Helper()
	d.must(errors.Join(d.checkFolder("out"), d.checkTable("t.csv"), d.checkCollected("files")))
}

// fail makes some units fail until repair is called.
func (d *desk) fail(units ...int) {
	d.change(func() {
		for _, unit := range units {
			d.failing[d.units()[unit]] = true
		}
	})
}

func (d *desk) repair() { d.change(func() { clear(d.failing) }) }

// longJob is a number of units that take the grid ten seconds or more.
const longJob = 60

func hintAfterTimeout(d *desk) {
	d.writeJob(longJob)
	d.follow(d.expect(exitTimeout, "gridctl submit job.yaml --wait --timeout 5s -d out --table t.csv --rows"), "the job keeps running")
	d.must(errors.Join(d.checkFolder("out"), d.checkRows("t.csv")))
}

func hintForOpenUnits(d *desk) {
	d.writeJob(longJob)
	d.expect(exitDone, "gridctl submit job.yaml")
	time.Sleep(5 * time.Second)
	toFolder, toStdout := d.expect(exitIncomplete, "gridctl results study"+allExports), d.expect(exitIncomplete, "gridctl results study --concat")
	d.follow(toFolder, "hint: ")
	d.checkExports()
	d.must(d.checkConcatenated(d.follow(toStdout, "hint: ").stdout))
}

func hintForFailedUnits(d *desk) {
	d.writeJob(6)
	d.fail(1, 4)
	r := d.expect(exitIncomplete, "gridctl submit job.yaml --wait"+allExports)
	d.repair()
	d.follow(r, "to rerun the failed units")
	d.checkExports()
}

func hintForFailedUnitsInTable(d *desk) {
	d.writeJob(6)
	d.fail(3)
	d.expect(exitDone, "gridctl submit job.yaml")
	r := d.expect(exitIncomplete, "gridctl results study --wait --table t.csv --rows")
	d.repair()
	d.follow(r, "to rerun the failed units")
	d.must(d.checkRows("t.csv"))
}

func hintForFailedUnitsAfterTimeout(d *desk) {
	d.writeJob(longJob)
	d.fail(3)
	commands := d.expect(exitTimeout, "gridctl submit job.yaml --wait --timeout 5s -d out --table t.csv").hinted("the job keeps running")
	r := d.expect(exitIncomplete, commands[0])
	d.repair()
	d.follow(r, "to rerun the failed units")
	d.must(errors.Join(d.checkFolder("out"), d.checkTable("t.csv")))
}

func hintForLimits(d *desk) {
	for kind, flag := range map[jobs.FailureKind]string{jobs.FailureTimeout: " --unit-timeout 2m0s ", jobs.FailureMemory: " --memory 128MiB "} {
		d.writeJob(6, "timeout: 1m", "memory: 64MiB")
		d.change(func() { d.failureKind = kind })
		d.fail(3)
		r := d.expect(exitIncomplete, "gridctl submit job.yaml --wait -d "+kind.String())
		d.repair()
		if r = d.follow(r, "to rerun the failed units"); !strings.Contains(r.command, flag) {
			d.t.Errorf("%q lacks %q", r.command, flag)
		}
		d.must(d.checkFolder(kind.String()))
	}
}

func hintAfterTimeoutOfFollow(d *desk) {
	d.writeJob(longJob)
	d.expect(exitDone, "gridctl submit job.yaml")
	r := d.follow(d.expect(exitTimeout, "gridctl results study --follow -o json --timeout 5s"), "the job keeps running")
	if lines := strings.Count(r.stdout, `{"unit":`); lines != longJob {
		d.t.Errorf("the hinted command printed %d units of %d", lines, longJob)
	}
}

func hintOfRetry(d *desk) {
	d.writeJob(6)
	d.fail(3)
	d.expect(exitIncomplete, "gridctl submit job.yaml --wait")
	d.repair()
	d.follow(d.expect(exitDone, "gridctl retry study"), "hint: ")
	d.must(d.checkFolder("study-results"))
}

func (d *desk) submitAndHold() {
	d.writeJob(longJob)
	d.expect(exitDone, "gridctl submit job.yaml")
	d.expect(exitDone, "gridctl hold study")
	time.Sleep(time.Minute)
}

func hintAfterTimeoutOfHeldJob(d *desk) {
	d.submitAndHold()
	d.follow(d.expect(exitTimeout, "gridctl results study --wait --timeout 1m"+allExports), "the job is held")
	d.checkExports()
}

func hintForHeldJob(d *desk) {
	d.submitAndHold()
	d.follow(d.expect(exitIncomplete, "gridctl results study"+allExports), "hint: ")
	d.checkExports()
}

func hintForFailureLimit(d *desk) {
	d.writeJob(longJob, "max_failures: 2")
	d.change(func() {
		for input := range d.inputs {
			d.failing[input] = true
		}
	})
	r := d.expect(exitIncomplete, "gridctl submit job.yaml --wait"+allExports)
	if !strings.Contains(r.stderr, "is held because too many units failed") {
		d.t.Fatal("the job is not held")
	}
	time.Sleep(time.Minute)
	d.repair()
	d.follow(r, "to rerun the failed units")
	d.checkExports()
}

func hintForCollect(d *desk) {
	d.writeJob(6)
	d.write("files/r1002.txt", "the user's")
	r := d.expect(exitError, "gridctl submit job.yaml --wait"+allExports)
	d.must(checkFile(os.DirFS("files"), "r1002.txt", "the user's"))
	d.follow(r, "to overwrite the existing files")
	d.checkExports()
}

func hintForParallel(d *desk) {
	d.writeJob(2)
	d.write("r1002.txt", "the user's")
	r := d.expect(exitError, "gridctl parallel --memory 64MiB {} ::: 1002 1004")
	d.must(checkFile(os.DirFS("."), "r1002.txt", "the user's"))
	d.follow(r, "to overwrite the existing files")
	d.must(errors.Join(checkFile(os.DirFS("."), "r1002.txt", "value 1\n"), checkFile(os.DirFS("."), "r1004.txt", "value 1\n")))
}

func hintToReplaceTakenFolder(d *desk) {
	d.writeJob(6)
	d.expect(exitDone, "gridctl submit job.yaml --wait -d out")
	d.setInput(firstInput, 2)
	d.expect(exitDone, "gridctl submit job.yaml")
	d.follow(d.expect(exitError, "gridctl results study --wait"+allExports), "or replace those")
	d.must(errors.Join(d.checkFolder("out"), d.checkTable("t.csv"), d.checkCollected("files")))
}

func hintForTakenFolder(d *desk) {
	d.writeJob(6)
	d.expect(exitDone, "gridctl submit job.yaml --wait -d out")
	earlier := d.files("out")
	d.setInput(firstInput, 2)
	d.expect(exitDone, "gridctl submit job.yaml")
	d.follow(d.expect(exitError, "gridctl results study --wait"+allExports), "another folder")
	d.must(errors.Join(d.checkFolder("elsewhere"), d.checkTable("t.csv"), d.checkCollected("files"), differs("the folder", d.files("out"), earlier)))
}

func hintForCombine(d *desk) {
	d.writeJob(6, "combine: {program: combine.wasm}")
	d.write("combine.wasm", strings.Replace(indexPrinter(), "\x10\x02\x1a", "\x10\x02\x00", 1)) // It traps at its end.
	r := d.expect(exitError, "gridctl submit job.yaml --wait -d out")
	d.write("combine.wasm", indexPrinter())
	d.follow(r, "to run a corrected combine step")
	d.must(errors.Join(d.checkFolder("out"), d.checkCombined("out")))
}

// failVerification returns a submission whose verification has not passed, because only the checks gave other results.
func (d *desk) failVerification() transcript {
	d.writeJob(12, "verify: 100%")
	term := &terminal{}
	term.stderr.onWrite = func(message []byte) {
		if strings.HasPrefix(string(message), "verifying: ") {
			d.change(func() { d.noisy = true })
		}
	}
	r := d.runIn(d.t.Context(), term, "gridctl submit job.yaml --wait"+allExports)
	if r.code != exitIncomplete || len(d.files("t.csv"))+len(d.files("files")) > 0 {
		d.t.Fatalf("exit code %d, with the files %v and %v", r.code, d.files("t.csv"), d.files("files"))
	}
	return r
}

func hintToVerifyAgain(d *desk) {
	r := d.failVerification()
	d.change(func() { d.noisy = false })
	if r = d.follow(r, "to verify again"); !strings.Contains(r.stderr, "12 of 12 sampled units confirmed") {
		d.t.Error("the results were not verified")
	}
	d.checkExports()
}

func hintToSkipVerification(d *desk) {
	d.follow(d.failVerification(), "to use the results anyway")
	d.checkExports()
}

func hintToVerify(d *desk) {
	d.writeJob(6, "verify: 100%")
	const confirmed = "6 of 6 sampled units confirmed"
	waited := d.follow(d.expect(exitDone, "gridctl submit job.yaml"), "verify takes effect")
	d.must(d.checkFolder("study-results"))
	verified := d.follow(d.expect(exitDone, "gridctl results study"), "did not verify")
	if !strings.Contains(waited.stderr, confirmed) || !strings.Contains(verified.stdout, confirmed) {
		d.t.Error("the results were not verified")
	}
}

func hintForUnavailableResults(d *desk) {
	d.writeJob(6)
	d.expect(exitDone, "gridctl submit job.yaml")
	d.expect(exitDone, "gridctl wait study")
	d.losePack(0)
	r := d.expect(exitIncomplete, "gridctl results study"+allExports)
	time.Sleep(2 * time.Minute) // The agents notice the loss.
	d.follow(r, "fetch the missing results")
	d.checkExports()
}

func hintForPartialJob(d *desk) {
	d.writeJob(6, "reuse: true")
	d.expect(exitDone, "gridctl submit job.yaml --wait")
	changed := []uint64{d.units()[2], d.units()[5]}
	for _, input := range changed {
		d.setInput(input, 2)
	}
	d.expect(exitDone, "gridctl submit job.yaml")
	d.expect(exitDone, "gridctl wait study")
	useCache(d.t, d.t.TempDir()) // as on another PC
	d.follow(d.expect(exitError, "gridctl results study -d out"), "only the changed units")
	d.must(d.checkUnits(os.DirFS("elsewhere"), changed))
}

func hintForOutdatedName(d *desk) {
	d.writeJob(6, "reuse: true")
	d.expect(exitDone, "gridctl submit job.yaml --wait -d first --seal=false")
	all := d.allStdout()
	d.removeInput(d.units()[0])
	d.expect(exitDone, "gridctl submit job.yaml")
	r := d.expect(exitError, "gridctl results study --concat")
	// This hint has the parts of two commands.
	submit, _, found := strings.Cut(r.hinted("hint: ")[0], " writes these results")
	_, id, foundID := strings.Cut(r.stderr, "use its ID: ")
	if !found || !foundID {
		d.t.Fatal("the hint has changed")
	}
	d.expect(exitDone, submit+" job.yaml")
	d.must(d.checkFolder("study-results"))
	d.must(differs("the earlier job", d.expect(exitDone, "gridctl results --concat "+id).stdout, strings.Join(all, "")))
}
