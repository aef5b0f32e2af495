// Package local runs the units of a job on this machine, without a grid.
package local

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/shirou/gopsutil/v3/mem"

	"idlegrid/agent/executor"
	"idlegrid/agent/stage"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/reuse"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/upload"
)

// Job is a job whose units are ready to run. Its files are read in place.
type Job struct {
	Staged *stage.Job
	built  *upload.Build
	parts  map[jobs.Blob]upload.File // the blobs that are only a part of a file
}

// Build reads a job's files and builds its manifest and plan. The manifest has no real submitter, so it cannot be signed.
func Build(spec *jobfile.Spec) (*upload.Build, *plan.Plan, error) {
	build, err := spec.Build(jobs.KeyID(jobs.DigestOf(nil)), time.Now())
	if err != nil {
		return nil, nil, err
	}
	p, err := plan.Open(build.Manifest, build.ReadBlob)
	return build, p, err
}

// Stage prepares the result of Build for running.
func Stage(ctx context.Context, build *upload.Build, p *plan.Plan) (*Job, error) {
	staged, err := stage.Load(ctx, nil, p, Fetch(build))
	if err != nil {
		return nil, err
	}
	if m := build.Manifest; m.MemoryGrows() {
		// Units get at once the most that this machine would offer them as a PC of the grid.
		machine, err := mem.VirtualMemoryWithContext(ctx)
		if err != nil {
			return nil, jobs.WithHint(fmt.Errorf("read the size of this computer's memory: %w", err), "set memory in the job file")
		}
		const mebibyte = 1 << 20
		staged.Program.Memory = max(m.Memory, machine.Total/2/mebibyte*mebibyte)
	}
	j := &Job{Staged: staged, built: build, parts: map[jobs.Blob]upload.File{}}
	for _, f := range slices.Concat(build.Files, build.Packed) {
		if f.IsPart() {
			j.parts[f.Blob] = f
		}
	}
	return j, nil
}

// Label returns the label of the job's results folder. Its ID covers everything that the results depend on. See results.Job for replace.
func (j *Job) Label(replace bool) (label results.Job, err error) {
	p, m := j.Staged.Plan, j.built.Manifest
	label = results.Job{ID: p.Identity, Name: m.Name, Units: m.Units, Local: true, Replace: replace}
	if m.Reuses() { // Its identity covers only what all units share.
		label.ID, err = reuse.Fingerprint(p)
		return label, err
	}
	for in := range p.AllInputs() {
		if in.Imported {
			label.ID = jobs.DigestOf(fmt.Appendf(label.ID[:], "%s\x00%s", in.Path, in.Blob.Digest))
		}
	}
	if m.First != 0 {
		label.ID = manifest.Seed(label.ID, m.First)
	}
	return label, nil
}

// Fetch finds a job's blobs among the submitter's own files.
func Fetch(build *upload.Build) stage.Fetch {
	paths := make(map[jobs.Blob]string, len(build.Files))
	for _, f := range slices.Concat(build.Files, build.Packed) {
		paths[f.Blob] = f.Path
	}
	return func(_ context.Context, b jobs.Blob) (string, error) { return filepath.Abs(paths[b]) }
}

// Unchanged returns an error if a file of the job was modified. A result is valid only if this check passes after its run.
func (j *Job) Unchanged() error {
	for _, files := range [][]upload.File{j.built.Files, j.built.Packed} {
		for _, f := range files {
			if err := f.Unchanged(); err != nil {
				return jobs.WithHint(err, "run the job again, with --replace because it has changed")
			}
		}
	}
	return nil
}

// Result is the result of a unit that ran here. Its file, if it has one, stays until it is released or the pool is closed.
type Result struct {
	results.Result
	file *executor.SpooledOutcome
}

// Try runs a unit once. output is optional; see executor.Unit.Output.
func (j *Job) Try(ctx context.Context, pool results.Pool, n uint64, output func(data []byte, stderr bool)) (_ *Result, err error) {
	unit, release, err := j.Unit(ctx, n)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, release()) }()
	unit.Spool, unit.Output = true, output
	ran, err := pool.Run(ctx, j.Staged.Program, unit)
	if err == nil && ctx.Err() != nil {
		ran.Spooled.Release()
		err = context.Cause(ctx) // An interrupt may have hit the executor first, which then looks like a crash.
	}
	if errors.Is(err, executor.ErrSource) {
		if err := j.Unchanged(); err != nil {
			return nil, err // It explains an edited file better.
		}
	}
	if err != nil {
		return nil, fmt.Errorf("run unit %d: %w", n, err)
	}
	r := &Result{file: ran.Spooled, Result: results.Result{
		Status: ledger.Accepted, Stream: ran.Data(), Failure: ran.Failure, Times: ran.Times,
		Runtime: results.RuntimeOf(j.Staged.Program), Platform: Platform(),
	}}
	if r.Failure.Failed() {
		r.Status = ledger.Failed
	}
	return r, nil
}

// retry runs a unit as often as the manifest allows, until it succeeds.
func (j *Job) retry(ctx context.Context, pool results.Pool, n uint64) (*Result, error) {
	for attempt := uint32(0); ; attempt++ {
		r, err := j.Try(ctx, pool, n, nil)
		if err != nil {
			return nil, err
		}
		r.Attempt = attempt
		if !r.Failure.Failed() || attempt >= j.built.Manifest.Retries || j.built.Manifest.IsFinalFailure(r.Failure.Kind) {
			return r, nil
		}
		r.file.Release()
	}
}
