package job

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/draft/jobfile/jobfiletest"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/reuse"
	"idlegrid/coordinator/internal/submitter/storetest"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/record"
	"idlegrid/jobs/upload"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func useNewCache(t *testing.T) {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"HOME", "XDG_CACHE_HOME", "LocalAppData"} {
		t.Setenv(name, dir)
	}
}

// changedJob is a job of five units, of which 0 and 2 are reused from a run on the PC source. Its units 1, 3 and 4 are submitted.
type changedJob struct {
	*storetest.Client
	t        *testing.T
	source   jobs.AgentID
	original records.Job
}

func newChangedJob(t *testing.T) *changedJob {
	t.Helper()
	useNewCache(t)
	c := &changedJob{Client: storetest.New(t), t: t, source: jobs.AgentID{7}}
	earlier, _ := c.selectUnits("[a, c]")
	for n, text := range []string{"a", "c"} {
		earlier.Save(uint64(n), &results.Result{Status: ledger.Accepted, Agent: c.source, Outcome: record.Outcome{Stdout: []byte(text)}})
	}
	selection, build := c.selectUnits("[a, b, c, d, e]")
	subset, err := selection.Subset(build)
	must(t, err)
	must(t, selection.Record(subset.ID(), build))
	c.original = c.AddJob(subset.Manifest)
	return c
}

func (c *changedJob) selectUnits(values string) (*Selection, *upload.Build) {
	dir := c.t.TempDir()
	must(c.t, os.WriteFile(filepath.Join(dir, "p.wasm"), []byte(jobfiletest.Module("")), 0o600))
	text := "name: j\nprogram: p.wasm\nargs: ['${v}']\nreuse: true\nretries: 0\nbundle: 1\nunits: {parameters: {v: " + values + "}}"
	spec, err := jobfiletest.Read(text, dir)
	must(c.t, err)
	build, err := spec.Build(c.ID(), time.Now())
	must(c.t, err)
	selection, err := Select(c.t.Context(), c.Client.Client, build, SelectOptions{Notify: notice.AsText(func(m string) { c.t.Error(m) })})
	must(c.t, err)
	return selection, build
}

// finish reports a unit of a run with an output, or as failed if that is empty.
func (c *changedJob) finish(run records.Job, index uint64, text string) {
	outcome := record.Outcome{Stdout: []byte(text)}
	report := record.UnitReport{Unit: index, Outcome: outcome.Digest()}
	if text == "" {
		report.Failure = jobs.Failure{Kind: jobs.FailureTrap, Text: "bad"}
	}
	c.AddReport(run, c.Authority.Agent(), c.AddPack(run, packOf(outcome, index)), report)
}

// read returns the output of each unit, or else its status and reason.
func (c *changedJob) read(j *Job) []string {
	w, err := j.Window(0, j.Units())
	must(c.t, err)
	units := make([]string, j.Units())
	rows, err := j.Fetch(c.t.Context(), w, Receiver{Put: func(unit uint64, r *results.Result) error {
		text, err := r.Data().Stdout.Bytes()
		units[unit] = string(text)
		return err
	}})
	must(c.t, err)
	for _, row := range rows {
		if row.Status != ledger.Accepted {
			units[row.Unit] = strings.TrimSpace(fmt.Sprint(row.Status, " ", row.Reason))
		}
	}
	return units
}

func (c *changedJob) expect(j *Job, want ...string) {
	c.t.Helper()
	if got := c.read(j); !slices.Equal(got, want) {
		c.t.Errorf("units %q, expected %q", got, want)
	}
}

func TestOneListOfUnitsFromRunsAndTheCache(t *testing.T) {
	c := newChangedJob(t)
	c.finish(c.original, 0, "b")
	c.finish(c.original, 1, "")
	j := Of(c.Client.Client, c.original, Options{})
	c.expect(j, "a", "b", "c", "failed trap: bad", "open")

	retry := c.AddJob(rerunTemplate(j.Runs(), retrySuffix).RerunOf(j.ID(), []uint64{1}))
	c.expect(j, "a", "b", "c", "open", "open")
	c.finish(retry, 0, "d")
	c.finish(c.original, 2, "e")
	byRetry := Of(c.Client.Client, retry, Options{})
	c.expect(byRetry, "a", "b", "c", "d", "e")
	if byRetry.ID() != j.ID() || byRetry.IsRetry() || j.NumberOf(retry, 0) != 3 || j.Partial() || j.Reused() != 2 {
		t.Errorf("the retry leads to job %s, and its unit is number %d", byRetry.ID(), j.NumberOf(retry, 0))
	}
	if w, err := j.Window(3, 4); err != nil || w.Units[0].Run.ID != retry.ID {
		t.Errorf("a window in the middle: %+v, %v", w, err)
	}
}

func TestAnInterruptedFetchKeepsReusedUnitsAccepted(t *testing.T) {
	c := newChangedJob(t)
	j := Of(c.Client.Client, c.original, Options{})
	w, err := j.Window(0, j.Units())
	must(t, err)
	saved := record.Outcome{Stdout: []byte("c")}
	for _, has := range []bool{true, false} {
		ctx, interrupt := context.WithCancel(t.Context())
		rows, err := j.Fetch(ctx, w, Receiver{
			Put: func(uint64, *results.Result) error { interrupt(); return nil },
			Has: func(unit uint64) (jobs.Digest, bool) { return saved.Digest(), has && unit == 2 },
		})
		if !errors.Is(err, context.Canceled) || (rows[2].Status == ledger.Accepted) != has {
			t.Errorf("saved %t: %+v, %v", has, rows[2], err)
		}
	}
}

func TestJobIsPartialWithoutItsCache(t *testing.T) {
	c := newChangedJob(t)
	observed := Of(c.Client.Client, c.original, Options{Observer: true})
	useNewCache(t)
	for _, j := range []*Job{observed, Of(c.Client.Client, c.original, Options{})} {
		if !j.Partial() || j.Units() != 3 || j.PartialError() == nil {
			t.Errorf("partial: %t, with %d units", j.Partial(), j.Units())
		}
	}
}

func TestResultsOfADistrustedPCAreNotReused(t *testing.T) {
	c := newChangedJob(t)
	cache, err := reuse.UserStore()
	must(t, err)
	must(t, cache.Distrust(c.source))
	distrusted := "open " + reuse.Distrusted
	c.expect(Of(c.Client.Client, c.original, Options{}), distrusted, "open", distrusted, "open", "open")
	if selection, _ := c.selectUnits("[a, c]"); selection.Reused() != 0 {
		t.Errorf("a new job reuses %d results", selection.Reused())
	}
}
