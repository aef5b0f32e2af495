package ctl

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/pending"
	"idlegrid/jobs"
)

func TestResume(t *testing.T) {
	for name, run := range map[string]func(*desk){
		"from another folder":            resumeFromAnotherFolder,
		"with reuse, verify and a group": resumeWithFeatures,
		"failed units":                   resumeFailedUnits,
		"after a retry":                  resumeAfterRetry,
		"cancelled before verification":  resumeUnverifiable,
		"without the job's files":        resumeWithoutPlan,
		"after a failed verification":    resumeAfterVerdict,
		"and retry in another folder":    resumeAndRetryElsewhere,
		"without a failure's output":     resumeWithoutFailureOutput,
		"after its folder has moved":     resumeWithoutFolder,
		"after a seal":                   resumeAfterSeal,
		"an edited unit":                 resumeWithEditedUnit,
		"a link for its folder":          resumeWithLinkedFolder,
		"an incomplete table":            resumeWithIncompleteTable,
		"edited files":                   resumeWithEditedFiles,
		"after a later job":              resumeAfterLaterJob,
		"several commands":               resumeOneOfSeveral,
		"during a long wait":             resumeDuringLongWait,
		"a job that was not admitted":    resumeUnknownJob,
	} {
		t.Run(name, func(t *testing.T) { atDesk(t, 1, 3, run) })
	}
}

// interrupt presses Ctrl-C when a command has submitted its job, and lets the job finish.
func (d *desk) interrupt(command string) transcript {
	d.t.Helper()
	ctx, cancel := context.WithCancel(d.t.Context())
	defer cancel()
	term := &terminal{}
	term.stderr.onWrite = func(message []byte) {
		if strings.Contains(string(message), "results kept until") {
			cancel()
		}
	}
	r := d.runIn(ctx, term, command)
	d.expectMessage(r, "get its results with: gridctl resume ")
	time.Sleep(time.Minute)
	return r
}

func (d *desk) expectMessage(r transcript, text string) {
	d.t.Helper()
	if strings.Count(r.stderr, text) != 1 {
		d.t.Fatalf("%s: expected %q once", r.command, text)
	}
}

func (d *desk) expectNothingToResume() {
	d.t.Helper()
	d.expectMessage(d.expect(exitError, "gridctl resume"), "nothing to resume")
}

// expectDelivered checks that resume only repeats the output and the exit code of a finished command.
func (d *desk) expectDelivered(code int, command, output string) {
	d.t.Helper()
	r := d.expect(code, command)
	d.expectMessage(r, "this is its output again")
	d.must(differs("the repeated output", r.stdout, output))
}

// oneLine returns a one-line job for the inputs of writeJob(2).
func oneLine(flags string) string {
	return "gridctl parallel --memory 64MiB " + flags + " {} ::: 1002 1004"
}

func resumeFromAnotherFolder(d *desk) {
	d.writeJob(2)
	command := oneLine("--tag -v --joblog log")
	want := d.expect(exitDone, command).stdout
	d.must(os.Remove("log"))
	files := d.files(".")
	d.must(errors.Join(os.Remove("r1002.txt"), os.Remove("r1004.txt")))
	d.expectDelivered(exitDone, "gridctl resume", want)

	d.interrupt(command)
	status := d.expect(exitDone, "gridctl status")
	d.must(os.Chdir("data"))
	d.must(differs("the output", d.follow(status, "has not delivered its results").stdout, want))
	d.must(errors.Join(differs("the log's lines", strings.Count(d.files("log")["log"], "\n"), 3), os.Remove("log")))
	d.must(differs("the files", d.files("."), files))
	d.change(func() { d.must(differs("the runs", d.runs, 4)) })
	d.expectDelivered(exitDone, "gridctl resume", want)
}

func resumeWithFeatures(d *desk) {
	d.addGroup()
	d.writeJob(6, "reuse: true", "verify: 100%", "group: hr", "combine: {program: combine.wasm}")
	d.expect(exitDone, "gridctl submit job.yaml --wait")
	d.setInput(d.units()[2], 2)
	first := d.interrupt("gridctl submit job.yaml --wait -o json" + allExports)
	d.must(os.Remove("job.yaml"))
	r := d.expect(exitDone, "gridctl resume study")
	d.expectMessage(r, "sampled unit")
	d.expectMessage(d.expect(exitDone, "gridctl status study"), "the job sealed")
	d.checkExports()
	d.must(errors.Join(d.checkCombined("out"), differs("the output", r.stdout, first.stdout)))
}

func resumeFailedUnits(d *desk) {
	d.writeJob(6)
	d.fail(3)
	d.interrupt("gridctl submit job.yaml --wait" + allExports)
	r := d.expect(exitIncomplete, "gridctl resume")
	d.expectDelivered(exitIncomplete, "gridctl resume", r.stdout)
	d.repair()
	d.follow(r, "to rerun the failed units")
	d.checkExports()
}

func resumeAndRetryElsewhere(d *desk) {
	d.writeJob(2)
	d.fail(1)
	d.interrupt("gridctl submit job.yaml --wait --replace --table t.csv")
	d.repair()
	d.followFromAnotherFolder(exitIncomplete, "gridctl resume", "to rerun the failed units")
	d.must(errors.Join(d.checkFolder("study-results"), d.checkTable("t.csv")))
}

func resumeAfterRetry(d *desk) {
	d.writeJob(2)
	d.fail(1)
	d.interrupt(oneLine(""))
	d.repair()
	d.expect(exitDone, "gridctl retry parallel")
	d.must(d.checkConcatenated(d.expect(exitDone, "gridctl resume").stdout))
}

func resumeWithEditedFiles(d *desk) {
	d.writeJob(2)
	d.write("r1004.txt", "older")
	d.must(os.Chtimes("r1004.txt", time.Time{}, time.Now().Add(-time.Hour)))
	d.interrupt(oneLine("--replace --table t.csv --joblog log"))
	here := os.DirFS(".")
	var r transcript
	for _, name := range []string{"t.csv", "log", "r1002.txt"} {
		d.write(name, "edited")
		d.must(os.Chtimes(name, time.Time{}, time.Now().Add(-time.Second)))
		r = d.expect(exitError, "gridctl resume")
		d.expectMessage(r, "since the job was submitted")
		d.must(errors.Join(checkFile(here, name, "edited"), os.Remove(name)))
	}
	d.must(checkFile(here, "r1004.txt", "value 1\n"))
	d.write("r1002.txt", "edited")
	d.follow(r, "to overwrite")
	kept, err := filepath.Glob("parallel-results-*")
	d.must(errors.Join(err, checkFile(here, "r1002.txt", "value 1\n"), differs("the temporary folders", len(kept), 0)))
}

func resumeWithIncompleteTable(d *desk) {
	d.writeJob(2)
	d.fail(1)
	d.interrupt(oneLine("--table t.csv"))
	d.write("t.csv", "mine")
	d.expectMessage(d.expect(exitIncomplete, "gridctl resume --replace"), "move that file away")
	d.must(errors.Join(checkFile(os.DirFS("."), "t.csv", "mine"), os.Remove("t.csv")))
	d.expectMessage(d.expect(exitIncomplete, "gridctl resume"), "wrote t.csv")
	d.expectMessage(d.expect(exitIncomplete, "gridctl resume"), "this is its output again")
}

func resumeWithEditedUnit(d *desk) {
	d.writeJob(2)
	d.interrupt("gridctl submit job.yaml --wait -d out")
	d.expect(exitDone, "gridctl results study -d out")
	d.write("out/units/000000/out/r1002.txt", "edited")
	d.must(errors.Join(checkFile(d.backupsOf(d.expect(exitDone, "gridctl resume")), "out/units/000000/out/r1002.txt", "edited"), d.checkFolder("out")))
}

func resumeWithLinkedFolder(d *desk) {
	d.writeJob(2)
	d.interrupt(oneLine(""))
	d.write("r1002.txt", "in the way")
	d.expect(exitError, "gridctl resume")
	kept, err := filepath.Glob("parallel-results-*")
	d.must(errors.Join(err, os.RemoveAll(kept[0])))
	if err := os.Symlink("data", kept[0]); err != nil {
		d.t.Skip("this needs symbolic links:", err)
	}
	d.expectMessage(d.expect(exitError, "gridctl resume"), "is no longer a folder")
}

func resumeAfterLaterJob(d *desk) {
	const command = "gridctl submit job.yaml --wait --replace -d out"
	d.writeJob(2)
	first := d.interrupt(command).stdout[:12]
	d.setInput(d.units()[0], 2)
	d.expectMessage(d.expect(exitDone, command), "the same command submitted job")
	d.expectMessage(d.expect(exitError, "gridctl resume "+first), "out has changed since the job was submitted")
	d.must(d.checkFolder("out"))
}

func resumeOneOfSeveral(d *desk) {
	d.writeJob(2)
	d.interrupt(oneLine("--name first"))
	if r := d.interrupt(oneLine("--name second")); strings.Contains(r.stderr, "the same command") {
		d.t.Error("another command counts as the same")
	}
	r := d.expect(exitUsage, "gridctl resume")
	d.expectMessage(r, "--name first")
	d.expectMessage(d.follow(r, "choose one"), "--name second")
	d.expect(exitDone, "gridctl cancel first --yes")
	d.must(d.checkConcatenated(d.follow(d.expect(exitError, "gridctl resume first"), "has ended, but").stdout))
}

func resumeUnverifiable(d *desk) {
	d.writeJob(2, "verify: 100%")
	d.interrupt("gridctl submit job.yaml --wait --replace" + allExports)
	id := d.jobID().Short()
	d.expect(exitDone, "gridctl cancel study --yes")
	d.followFromAnotherFolder(exitUsage, "gridctl resume "+id, "anyway")
	d.checkExports()
}

// followFromAnotherFolder runs resume and one of its hints in an unrelated folder, which must stay as it is.
func (d *desk) followFromAnotherFolder(code int, command, hint string) {
	d.t.Helper()
	other := d.t.TempDir()
	home, err := os.Getwd()
	d.must(errors.Join(err, os.Chdir(other)))
	d.write("t.csv", "unrelated")
	r := d.expect(code, command)
	d.must(os.Chdir(other)) // resume has moved this process, but would not move a shell.
	d.follow(r, hint)
	d.must(errors.Join(differs("the other folder", d.files("."), map[string]string{"t.csv": "unrelated"}), os.Chdir(home)))
}

func resumeAfterVerdict(d *desk) {
	d.writeJob(2, "verify: 100%")
	d.interrupt("gridctl submit job.yaml --wait --replace --collect .")
	d.write("r1002.txt", "edited")
	d.change(func() { d.noisy = true })
	r := d.expect(exitIncomplete, "gridctl resume")
	d.expectMessage(r, "anyway, overwriting even files that you have changed")
	d.change(func() { d.noisy = false })
	d.expectMessage(d.expect(exitError, r.hinted("to verify again")[0]), "has changed here since")
	d.must(checkFile(os.DirFS("."), "r1002.txt", "edited"))
}

func resumeWithoutPlan(d *desk) {
	d.writeJob(2)
	d.fail(1)
	d.grid.Work(func(u gridtest.Unit) gridtest.Result {
		r := d.work(u)
		r.Outcome.Stderr = []byte("model.txt: No such file or directory")
		return r
	})
	d.interrupt("gridctl submit job.yaml --wait")
	submitted := d.grid.Coordinator.LiveJobs()[0]
	for _, m := range append([]*gridtest.Machine{d.grid.Coordinator}, d.grid.Agents...) {
		for _, blob := range submitted.Manifest.Blobs() {
			d.must(os.RemoveAll(filepath.Join(m.State, "blobs", blob.Digest.String())))
		}
	}
	d.expectMessage(d.expect(exitIncomplete, "gridctl resume"), "cannot check whether the failed unit lacked a file")
}

func resumeWithoutFailureOutput(d *desk) {
	d.writeJob(1)
	d.fail(0)
	d.grid.Work(func(u gridtest.Unit) gridtest.Result {
		r := d.work(u)
		r.Outcome.Stdout = []byte("the files differ")
		return r
	})
	d.interrupt("gridctl submit job.yaml --wait")
	d.losePack(0)
	r := d.expect(exitIncomplete, "gridctl resume")
	d.expectMessage(r, "the output of 1 failed unit could not be fetched\nhint")
	d.expectMessage(d.expect(exitIncomplete, r.hinted("to fetch it later")[0]), "resuming job")
}

func resumeWithoutFolder(d *desk) {
	d.writeJob(2)
	d.must(errors.Join(os.Mkdir("work", 0o700), os.Chdir("work")))
	d.interrupt("gridctl submit ../job.yaml --wait --table t.csv")
	d.must(errors.Join(os.Chdir(".."), os.Rename("work", "moved")))
	d.follow(d.expect(exitError, "gridctl resume"), "in a new, empty folder")
	d.must(d.checkTable("t.csv"))
}

func resumeAfterSeal(d *desk) {
	d.writeJob(2)
	d.interrupt("gridctl submit job.yaml --wait")
	d.expect(exitDone, "gridctl results study --seal")
	d.expectNothingToResume()
}

func resumeDuringLongWait(d *desk) {
	d.writeJob(2)
	d.grid.Work(func(u gridtest.Unit) gridtest.Result {
		r := d.work(u)
		r.Takes = 3 * time.Minute
		return r
	})
	ended := make(chan transcript)
	go func() { ended <- d.run(oneLine("")) }()
	time.Sleep(time.Minute)
	second := d.run("gridctl resume")
	d.expectMessage(<-ended, "you may switch this computer off now")
	d.expectMessage(second, "another gridctl is delivering it")
}

func resumeUnknownJob(d *desk) {
	d.writeJob(2)
	d.expect(exitDone, oneLine("")) // Its output must not be taken for that of the next command.
	store, storeErr := pending.Open(d.login.Login)
	folder, err := pending.CurrentFolder()
	d.must(errors.Join(storeErr, err))
	claim, err := store.Create(pending.Record{Job: jobs.JobID{1}, Expires: time.Now().Add(time.Hour), Folder: folder}, pending.Details{})
	d.must(err)
	d.must(claim.Release())
	d.expect(exitDone, "gridctl status") // It saves the agents' addresses.
	d.grid.Coordinator.Stop()
	d.expectMessage(d.expect(exitError, "gridctl resume"), "to continue: gridctl resume")
	d.grid.Coordinator.Start()
	time.Sleep(time.Minute)
	d.expectMessage(d.expect(exitError, "gridctl resume"), "run the command again")
	d.expectDelivered(exitError, "gridctl resume", "")
}

func TestStatusShowsAConfidentialCommandOnlyToItsSubmitter(t *testing.T) {
	atDesk(t, 1, 3, func(d *desk) {
		d.addGroup()
		d.writeJob(2)
		d.interrupt("gridctl parallel --memory 64MiB --in-group hr {} salaries ::: 1002")
		d.interrupt("gridctl parallel --memory 64MiB {} weather ::: 1004")
		for _, isOperator := range []bool{false, true} {
			if isOperator {
				d.login = d.grid.NewUser(peer.Operator, "it").Login()
			}
			for _, format := range []string{console.FormatTable, console.FormatWide, console.FormatJSON, console.FormatYAML} {
				if out := d.expect(exitDone, "gridctl status -o "+format).stdout; !strings.Contains(out, "weather") || strings.Contains(out, "salaries") == isOperator {
					d.t.Errorf("operator: %t, got %s", isOperator, out)
				}
			}
		}
	})
}
