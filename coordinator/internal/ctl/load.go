package ctl

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"idlegrid/agent/executor"
	"idlegrid/agent/stage"
	"idlegrid/coordinator/internal/results"
	"idlegrid/jobs"
	"idlegrid/jobs/environment"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
)

// stdinPath is the job.yaml that comes on standard input.
const stdinPath = "-"

// fileFlag lets the job.yaml of a verb be its argument, or what -f names.
func fileFlag(cmd *cobra.Command, path *string) {
	const name = "file"
	cmd.Flags().StringVarP(path, name, "f", "", "`FILE` in place of the argument; - is standard input, with paths relative to the current folder")
	mustComplete(cmd.MarkFlagFilename(name, "yaml", "yml"))
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		given := cmd.Flags().Changed(name)
		switch {
		case given && len(args) > 0:
			return jobs.Errorf(jobs.Invalid, "%s: one job.yaml, by -f or as argument, not both", cmd.CommandPath())
		case given && *path != "":
			return nil
		}
		if err := exactly("job.yaml")(cmd, args); err != nil {
			return err
		}
		*path = args[0]
		return nil
	}
}

// fileArgument returns how a command line names the job.yaml.
func fileArgument(path string) string {
	if path == stdinPath {
		return "-f -"
	}
	return argument(path)
}

// argument returns a path as a command line has it that is to be typed.
func argument(path string) string {
	if strings.ContainsAny(path, " \t&;()'*") {
		return `"` + path + `"`
	}
	return path
}

// loadedJob is a job.yaml that was checked. The manifest is not to be signed: nobody submits it.
type loadedJob struct {
	spec    *manifest.Spec
	build   *manifest.Build
	plan    *plan.Plan
	support map[string]executor.Support // of each program
}

// checkProgram is the check of a job's programs that needs no executor process.
func (j *loadedJob) checkProgram(name string, wasm []byte) (err error) {
	j.support[name], err = executor.Inspect(wasm)
	return err
}

// loadJob checks a job.yaml, downloads its packages and hashes its files.
func (a *app) loadJob(ctx context.Context, path string) (*loadedJob, error) {
	job, err := a.readJob(ctx, path, true)
	if err != nil {
		return nil, err
	}
	return job, until(ctx, job.hash)
}

// readJob checks a job.yaml and solves its packages, without reading its input files.
func (a *app) readJob(ctx context.Context, path string, download bool) (*loadedJob, error) {
	job := &loadedJob{support: make(map[string]executor.Support)}
	if err := until(ctx, func() error { return job.read(a.stdin, path) }); err != nil {
		return nil, err
	}
	for _, folder := range job.spec.Results {
		a.say("the inputs' ** passes over %s, which holds results: name that folder if you mean it", clean(folder))
	}
	for _, note := range job.spec.Notes {
		a.say("%s", clean(note))
	}
	for _, name := range slices.Sorted(maps.Keys(job.support)) {
		if warning := job.support[name].Warning; warning != "" {
			a.say("warning: %s: %s", clean(name), warning)
		}
	}
	m := &job.spec.Job
	m.MaxFailures = cmp.Or(m.MaxFailures, manifest.HoldIfFirstFail)
	if err := stage.CheckPlatform(m); err != nil && m.Combine != nil && m.Combine.Native {
		a.say("the combine step cannot run here: %v", err)
	}
	o := environment.Options{Download: download, Log: func(line string) { a.say("%s", clean(line)) }}
	if path != stdinPath {
		o.LockFile = strings.TrimSuffix(path, filepath.Ext(path)) + ".lock"
	}
	return job, job.spec.ResolvePackages(ctx, o)
}

// hash reads the job's files and builds its manifest and plan.
func (j *loadedJob) hash() (err error) {
	nobody := jobs.KeyID(jobs.DigestOf(nil))
	if j.build, err = j.spec.Build(nobody, time.Now()); err != nil {
		return err
	}
	j.plan, err = plan.Open(j.build.Manifest, j.build.ReadBlob)
	return err
}

// until does what reads files, and returns when ctx ends. Nothing ends the reading of a pipe or of a large file: that goes on
// until the process has ended, and what it makes must not be looked at.
func until(ctx context.Context, read func() error) error {
	done := make(chan error, 1)
	go func() { done <- read() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (j *loadedJob) read(stdin io.Reader, path string) (err error) {
	if path == stdinPath {
		path = "<stdin>"
		j.spec, err = manifest.Read(stdin, path, ".", j.checkProgram)
	} else {
		j.spec, err = manifest.Load(path, j.checkProgram)
	}
	if err != nil {
		return err
	}
	m, problems := &j.spec.Job, manifest.Problems(nil)
	if err := results.Fits(m.Units, m.Combine != nil); err != nil {
		problems = append(problems, manifest.Problem{File: path, Field: "units.count", Message: err.Error(), Hint: jobs.HintOf(err)})
	}
	if least := j.support[j.spec.Program].Memory; least > m.Memory {
		problems = append(problems, manifest.Problem{
			File: path, Field: "memory", Message: fmt.Sprintf("is %s, and the program begins with %s", bytesText(m.Memory), bytesText(least)),
			Hint: "let units have more, or link the program with less",
		})
	}
	if len(problems) > 0 {
		return problems
	}
	return nil
}
