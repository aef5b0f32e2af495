package runlocal

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/load"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/draft/jobfile/jobfiletest"
	"idlegrid/coordinator/internal/submitter/local"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
)

// poolFunc runs units by a function.
type poolFunc func() executor.Result

func (poolFunc) Prepare(context.Context, *executor.Program) error { return nil }

func (f poolFunc) Run(context.Context, *executor.Program, *executor.Unit) (executor.Result, error) {
	return f(), nil
}

// newTestJob is a job of three units with an input file, whose path it returns.
func newTestJob(t *testing.T) (job *localJob, input string) {
	t.Helper()
	dir := t.TempDir()
	input = filepath.Join(dir, "rate.txt")
	for name, text := range map[string]string{"job.yaml": "name: j\nprogram: p\ninputs: [rate.txt]\nunits: {count: 3}\n", "p": jobfiletest.Module(""), "rate.txt": "0.5"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	spec, err := jobfiletest.Read(string(testenv.Must(os.ReadFile(filepath.Join(dir, "job.yaml")))), dir)
	if err != nil {
		t.Fatal(err)
	}
	loaded := &load.Built{Draft: &draft.Draft{Spec: spec}}
	if loaded.Build, loaded.Plan, err = local.Build(spec); err == nil {
		job, err = newLocalJob(t.Context(), loaded)
	}
	if err != nil {
		t.Fatal(err)
	}
	return job, input
}

// runTestJob runs the units of a job in order, calls during in each, and returns those that are not in the folder then. The job
// has so many files that the result of the second unit waits for the third.
func runTestJob(ctx context.Context, t *testing.T, during func(unit int, input string)) ([]uint64, error) {
	t.Helper()
	job, input := newTestJob(t)
	job.Build.Files = slices.Repeat(job.Build.Files, 5000)
	unit := 0
	pool := poolFunc(func() executor.Result {
		during(unit, input)
		unit++
		return executor.Result{}
	})
	label, err := job.Label(false)
	if err != nil {
		t.Fatal(err)
	}
	sink := &collect.Folder{Dir: t.TempDir(), Label: label}
	defer sink.Close()
	_, err = (&deliver.Local{Job: job.Job, Label: label, Pool: pool, Cores: 1}).Fill(ctx, sink, collect.Options{})
	var missing []uint64
	for n := range label.Units {
		if _, has := sink.Has(n); !has {
			missing = append(missing, n)
		}
	}
	return missing, err
}

// TestInputsThatChange: no result is kept of a unit that may have seen another input than the others.
func TestInputsThatChange(t *testing.T) {
	left, err := runTestJob(t.Context(), t, func(unit int, input string) {
		if unit == 1 {
			if err := os.Chtimes(input, time.Time{}, time.Now().Add(time.Minute)); err != nil {
				t.Error(err)
			}
		}
	})
	if err == nil || !strings.Contains(err.Error(), "rate.txt changed") || !strings.HasPrefix(jobs.HintOf(err), "run the job again") {
		t.Errorf("%v, hint %q", err, jobs.HintOf(err))
	}
	if !slices.Equal(left, []uint64{1, 2}) {
		t.Errorf("units %v have no result, expected 1 and 2", left)
	}
}

// TestInputThatChangesUnderOneUnit: with --unit the output has been printed by then, so the command must fail.
func TestInputThatChangesUnderOneUnit(t *testing.T) {
	job, input := newTestJob(t)
	con := &console.Console{Stdout: t.Output(), Stderr: t.Output()}
	err := runUnit(t.Context(), con, job, poolFunc(func() executor.Result {
		if err := os.WriteFile(input, []byte("0.75"), 0o600); err != nil {
			t.Error(err)
		}
		return executor.Result{Outcome: record.Outcome{Stdout: []byte("by which rate?")}}
	}), Options{})
	if err == nil || !strings.Contains(err.Error(), "rate.txt changed") {
		t.Errorf("error: %v", err)
	}
}

// TestResultsThatWait for a look at the job's files are kept at the end of a run, and when it is interrupted.
func TestResultsThatWait(t *testing.T) {
	if left, err := runTestJob(t.Context(), t, func(int, string) {}); err != nil || len(left) > 0 {
		t.Errorf("units %v have no result: %v", left, err)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	left, err := runTestJob(ctx, t, func(unit int, _ string) {
		if unit == 2 {
			interrupt()
		}
	})
	if !errors.Is(err, context.Canceled) || !slices.Equal(left, []uint64{2}) {
		t.Errorf("interrupted in unit 2, and units %v have no result: %v", left, err)
	}
}

// TestFailureKeepsAnEarlierResult: who tries a unit again does not lose what it gave before.
func TestFailureKeepsAnEarlierResult(t *testing.T) {
	job, _ := newTestJob(t)
	con, o := &console.Console{Stderr: t.Output()}, Options{unit: 2}
	o.Results.Dir = t.TempDir()
	good := &results.Result{Status: ledger.Accepted, Outcome: record.Outcome{Stdout: []byte("good")}}
	bad := &results.Result{Status: ledger.Failed, Failure: jobs.Failure{Kind: jobs.FailureTimeout, Text: "late"}}
	folder, err := openResults(con, job, o)
	if err != nil {
		t.Fatal(err)
	}
	defer folder.Close()
	for _, r := range []*results.Result{bad, good, bad} {
		if err := keepUnit(con, folder, r, o); err != nil {
			t.Fatal(err)
		}
	}
	if text, err := os.ReadFile(filepath.Join(o.Results.Dir, "units", "000002", "stdout")); string(text) != "good" {
		t.Errorf("unit 2 has %q, %v", text, err)
	}
}
