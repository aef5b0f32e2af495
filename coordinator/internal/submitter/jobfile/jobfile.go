// Package jobfile loads a job.yaml with the checks and defaults that gridctl and the Go client share.
package jobfile

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/agent/executor"
	"idlegrid/agent/program"
	"idlegrid/agent/stage"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/workbook"
	"idlegrid/jobs"
	"idlegrid/jobs/environment"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
)

// Stdin is the path that stands for standard input.
const Stdin = "-"

// StdinName is the file name in the problems of a job that comes from standard input.
const StdinName = "<stdin>"

// File is a checked job.yaml.
type File struct {
	Spec    *manifest.Spec
	Support map[string]executor.Support // by WebAssembly program

	path     string
	packages environment.Options
}

// Read checks a job.yaml and its programs, without reading its input files. stdin may be nil. Links in the job's folder may lead
// into the folders in allow.
func Read(stdin io.Reader, path string, allow ...string) (f *File, err error) {
	f = &File{Support: map[string]executor.Support{}}
	inspect := func(name string, wasm []byte) (err error) {
		f.Support[name], err = executor.Inspect(wasm)
		return err
	}
	options := manifest.Options{Check: inspect, ReadWorkbook: workbook.Read, Allow: allow, GridLimits: true}
	if path == Stdin && stdin != nil {
		path = StdinName
		f.Spec, err = options.Read(stdin, path, ".")
	} else {
		f.packages.LockFile = strings.TrimSuffix(path, filepath.Ext(path)) + ".lock"
		f.Spec, err = options.Load(path)
	}
	if err != nil {
		return nil, err
	}
	f.path = path
	m, problems := &f.Spec.Job, manifest.Problems(nil)
	if err := results.Fits(m.Units, m.Combine != nil); err != nil {
		problems = append(problems, manifest.Problem{File: path, Field: "units.count", Message: err.Error(), Hint: jobs.HintOf(err)})
	}
	if least := f.Support[f.Spec.Program].Memory; least > m.Memory {
		problems = append(problems, manifest.Problem{
			File: path, Field: "memory", Message: fmt.Sprintf("is %s, and the program begins with %s", program.Bytes(m.Memory), program.Bytes(least)),
			Hint: "let units have more, or link the program with less",
		})
	}
	if len(problems) > 0 {
		return nil, problems
	}
	return f, nil
}

// Prepare reports the job's warnings, applies defaults, and solves and optionally downloads its packages.
func (f *File) Prepare(ctx context.Context, download bool, notify func(notice.Notice)) error {
	for _, folder := range f.Spec.Results {
		notify(notice.Infof("the inputs' ** skips %s, which holds results: name that folder if you mean it", folder))
	}
	for _, line := range f.Spec.Info {
		notify(notice.Infof("%s", line))
	}
	for _, note := range f.Spec.Notes {
		notify(notice.Warningf("%s", note))
	}
	for _, name := range slices.Sorted(maps.Keys(f.Support)) {
		if warning := f.Support[name].Warning; warning != "" {
			notify(notice.Warningf("%s: %s", name, warning))
		}
	}
	m := &f.Spec.Job
	if f.Support[f.Spec.Program].RedirectsStreams {
		m.RequireRedirection()
	}
	m.MaxFailures = cmp.Or(m.MaxFailures, manifest.HoldIfFirstFail)
	f.packages.Download, f.packages.Notify = download, notify
	if err := f.Spec.ResolvePackages(ctx, f.packages); err != nil || m.Combine == nil || !m.Combine.Native {
		return err
	}
	if err := f.CoverPlatforms(ctx, ThisMachine); err != nil {
		return err
	}
	if err := stage.CheckPlatform(m); err != nil {
		notify(notice.Warningf("the combine step cannot run here: %v", err))
	}
	return nil
}

// Interruptibly runs a step that reads files, and returns early when ctx ends. Reading a pipe or a large file cannot be stopped,
// so after an error the step may still be running, and the caller must not use what it writes.
func Interruptibly(ctx context.Context, read func() error) error {
	done := make(chan error, 1)
	go func() { done <- read() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
