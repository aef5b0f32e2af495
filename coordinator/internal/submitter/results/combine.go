package results

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

// maxCombineFiles bounds what a combine program sees: all of it is listed to its executor at once.
const maxCombineFiles = 1 << 18

// combineLimits are what a combine program may write: as much as an outcome holds, since it has what all units wrote.
var combineLimits = executor.Limits{Stdout: record.MaxOutcome / 4, OutBytes: record.MaxOutcome / 8 * 5, OutFiles: record.MaxOutcomeFiles}

// Pool runs units; executor.Pool does.
type Pool interface {
	// Prepare returns an error when no unit of the program can run.
	Prepare(context.Context, *executor.Program) error
	// Run returns an error only when the unit could not be run; what it did wrong is in the result.
	Run(context.Context, *executor.Program, *executor.Unit) (executor.Result, error)
}

// Combine is how a job's results become one.
type Combine struct {
	Program  executor.Program // Combine adds the results to its inputs
	Unit     executor.Unit
	Platform string
}

// Combine runs a combine program on what the folder holds and Save wrote: at /in it sees units.json and the
// units' folders beside its own inputs. What it gives goes into combined/, in place of what is there, even when
// it failed: see Result.Failure. An error means that it could not be run or its results not be written.
func (f *Folder) Combine(ctx context.Context, pool Pool, c Combine) (*Result, error) {
	program := c.Program
	program.Limits = combineLimits
	var err error
	if program.Inputs, err = f.inputs(program.Runtime != executor.RuntimeNative); err != nil {
		return nil, err
	}
	program.Inputs = append(program.Inputs, c.Program.Inputs...)
	if err := pool.Prepare(ctx, &program); err != nil {
		return nil, fmt.Errorf("combine: %w", err)
	}
	ran, err := pool.Run(ctx, &program, &c.Unit)
	if err != nil {
		return nil, fmt.Errorf("combine: %w", err)
	}
	r := &Result{
		Status: ledger.Accepted, Outcome: ran.Outcome, Failure: ran.Failure, Times: ran.Times,
		Runtime: RuntimeOf(&program), Platform: c.Platform,
	}
	if r.Failure.Failed() {
		r.Status = ledger.Failed
	}
	if _, err := f.write(combinedFolder, r, nil); err != nil {
		return nil, fmt.Errorf("write the combined result: %w", err)
	}
	f.mu.Lock()
	f.combined = true
	f.mu.Unlock()
	return r, nil
}

// RuntimeOf names the runtime of a program, for Result.Runtime.
func RuntimeOf(p *executor.Program) string {
	if p.Runtime == executor.RuntimeNative {
		return executor.NativeRuntime()
	}
	return executor.Runtime()
}

// Combined returns the folder of what was combined.
func (f *Folder) Combined() string { return filepath.Join(f.dir, combinedFolder) }

// CombinedFile returns where a file of its outcome is.
func (f *Folder) CombinedFile(name string) string {
	if renamed, err := f.readRenames(combinedFolder); err == nil { // otherwise the original name is the best guess
		name = renamed.apply(name)
	}
	return filepath.Join(f.Combined(), outFolder, filepath.FromSlash(name))
}

// inputs returns what a combine program sees. Only a virtual file system can restore the names of renamed files.
func (f *Folder) inputs(restoreNames bool) ([]executor.File, error) {
	originals := renames{}
	var found []File
	for row := range f.Rows().All() {
		if row.Digest.IsZero() {
			continue // What lies there may be what a revoked agent made of the unit.
		}
		files, err := list(f.root, unitFolder(row.Unit))
		if err != nil {
			return nil, fmt.Errorf("list the results: %w", err)
		}
		found = append(found, files...)
		if restoreNames {
			renamed, err := f.readRenames(unitFolder(row.Unit))
			if err != nil {
				return nil, fmt.Errorf("read %s of unit %d: %w", renamesFile, row.Unit, err)
			}
			maps.Copy(originals, renamed.inverse(unitFolder(row.Unit)+"/"+outFolder))
		}
	}
	index, err := list(f.root, indexFile)
	if err != nil {
		return nil, fmt.Errorf("list the results: %w", err)
	}
	found = append(found, index...)
	if len(found) > maxCombineFiles {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Exhausted, "the results are %d files, a combine program sees at most %d",
			len(found), maxCombineFiles), "let each unit do more of the work, or write fewer files")
	}
	files := make([]executor.File, len(found))
	for i, file := range found {
		files[i] = executor.File{
			Path: originals.apply(file.Path), Source: filepath.Join(f.dir, filepath.FromSlash(file.Path)), Size: file.Size,
		}
	}
	return files, nil
}
