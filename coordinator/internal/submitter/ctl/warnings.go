package ctl

import (
	"context"
	"fmt"
	"time"

	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/warnings"
	"idlegrid/jobs/ledger"
)

// status looks for warnings in one of the first sampledUnits, if that needs at most maxSampleBytes and sampleTimeout.
const (
	sampledUnits   = 3
	maxSampleBytes = 16 << 20
	sampleTimeout  = 2 * time.Second
)

func showWarnings(con *Console, all []warnings.Warning) {
	for _, w := range all {
		con.notify(w.Notice)
	}
}

// showUnitWarnings prints the warnings about the delivered units.
func (d *delivery) showUnitWarnings(ctx context.Context) {
	remedy := func(packages []string) string { return d.softwareRemedy(ctx, packages) }
	showWarnings(d.con, warnings.Job{Caller: d.adviser.Caller, Reuses: d.manifest.Reuses(), RemedyForR: remedy}.OfUnits(d.Notices, d.Rows))
}

// showRunWarnings prints the warnings about a single run on this machine.
func showRunWarnings(con *Console, subject string, r *results.Result) error {
	stderr, err := r.Data().Stderr.Bytes()
	if err != nil {
		return fmt.Errorf("read the standard error of %s: %w", subject, err)
	}
	showWarnings(con, warnings.Job{}.OfRun(subject, stderr))
	return nil
}

// showSampledWarnings prints the warnings about one accepted unit of a job. It gives up quietly, because the job's status must appear
// even if no holder answers.
func showSampledWarnings(ctx context.Context, con *Console, j *job.Job) {
	g, run := j.Client(), j.Selected()
	if !run.Manifest.IsNative() && len(run.Manifest.Outputs) == 0 && !run.Manifest.IsEncrypted() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	for unit := range min(run.Manifest.Units, sampledUnits) {
		tries, err := g.Tries(ctx, run, unit, false)
		if err != nil || len(tries) == 0 || tries[0].Failure.Failed() || tries[0].From.Pack.Size > maxSampleBytes {
			continue
		}
		if outcome, err := g.Outcome(ctx, run, unit, tries[0]); err == nil {
			showWarnings(con, warnings.Job{Reuses: run.Manifest.Reuses()}.Of(results.NoticesOf(j.NumberOf(run, unit), ledger.Accepted, outcome.Stderr)))
		}
		return
	}
}

// softwareRemedy is draft.Draft.SoftwareRemedy. It returns "" without a draft.
func (d *delivery) softwareRemedy(ctx context.Context, rPackages []string) string {
	if d.draft == nil {
		return ""
	}
	return d.draft.SoftwareRemedy(ctx, rPackages)
}
