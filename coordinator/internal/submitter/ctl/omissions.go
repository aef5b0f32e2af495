package ctl

import (
	"context"
	"fmt"
	"time"

	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

const (
	// status looks for omitted files in one of the first sampledUnits, if that needs at most maxSampleBytes and sampleTimeout.
	sampledUnits   = 3
	maxSampleBytes = 16 << 20
	sampleTimeout  = 2 * time.Second

	omissionHint = "a unit returns the regular files that it writes below its working directory; outputs narrows them"
)

// warnOfSampledOmission warns of files that the units of a job did not return, and about their restart files. It checks one unit, and
// gives up quietly, because the job's status must appear even if no holder answers.
func (a *app) warnOfSampledOmission(ctx context.Context, j *job.Job) {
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
		outcome, err := g.Outcome(ctx, run, unit, tries[0])
		if message := jobs.OmissionIn(outcome.Stderr); err == nil && message != "" {
			a.notify(notice.Warningf("files are missing from the result of unit %d: %s", j.NumberOf(run, unit), clean(message)).
				WithHint(omissionHint))
		}
		for _, message := range jobs.RestartMessagesIn(outcome.Stderr) {
			a.warnOfRestartFiles(results.Notice{Units: 1, FirstUnit: j.NumberOf(run, unit), Message: message})
		}
		return
	}
}

func (a *app) warnOfRestartFiles(n results.Notice) {
	a.warnf("restart_files: %s: %s", unitsOf(n), clean(n.Message))
}

// unitsOf names the units that a notice covers.
func unitsOf(n results.Notice) string {
	units := fmt.Sprint("unit ", n.FirstUnit)
	if n.Units > 1 {
		units += fmt.Sprintf(" and %d more", n.Units-1)
	}
	return units
}
