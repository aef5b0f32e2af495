// Package stage prepares a job for the executor: it fetches the blobs that the job's plan names and turns them into an
// executor.Program and its executor.Units. Agents and gridctl differ only in their Fetch function.
package stage

import (
	"context"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/plan"
	"idlegrid/jobs/region"
)

// parallelFetches hides the round trips and disk syncs of many small files.
const parallelFetches = 4

// Fetch makes a blob available on this machine and returns its path. It is called concurrently, for different blobs.
type Fetch func(context.Context, jobs.Blob) (string, error)

// Job is a job whose shared files are on this machine.
type Job struct {
	Plan    *plan.Plan
	Program *executor.Program
	fetch   Fetch

	environments Environments // optional
}

// Environments knows which packages are installed on this machine. An executor.Pool does.
type Environments interface {
	IsInstalled(packages []executor.Package) bool
}

// OpenPlan fetches and reads a job's plan. If the job itself is malformed, the error is an *executor.UnusableError.
func OpenPlan(ctx context.Context, m *manifest.Manifest, fetch Fetch) (p *plan.Plan, err error) {
	err = withReader(ctx, fetch, func(read plan.ReadBlob) (err error) {
		p, err = plan.Open(m, read)
		return err
	})
	return p, err
}

// withReader calls parse with a function that reads fetched blobs. An error that does not come from that function is the job's fault.
func withReader(ctx context.Context, fetch Fetch, parse func(plan.ReadBlob) error) error {
	var readErr error
	err := parse(func(b jobs.Blob) (data []byte, _ error) {
		var source string
		if source, readErr = fetch(ctx, b); readErr == nil {
			data, readErr = os.ReadFile(source)
		}
		return data, readErr
	})
	if err != nil && readErr == nil {
		return unusable(err)
	}
	return err
}

// Load fetches everything that all units of a job share. It leaves out the packages of an installed environment, which are fetched
// later if that has to be installed again. environments may be nil.
func Load(ctx context.Context, environments Environments, p *plan.Plan, fetch Fetch) (*Job, error) {
	m := p.Manifest
	j := &Job{Plan: p, fetch: fetch, environments: environments, Program: &executor.Program{
		Digest: m.Program.Digest, Memory: m.Memory, Cores: int(m.Cores), Outputs: m.Outputs, StdinDigest: m.Stdin.Digest,
		RequiredOutputs: m.RequiredOutputs, Folders: m.Folders, RestartFiles: m.RestartFiles, StartFolder: m.StartFolder,
	}}
	var err error
	if m.IsNative() {
		err = j.loadNative(ctx, m.Args[0])
	} else {
		j.Program.Path, err = fetch.named(ctx, "program", m.Program)
	}
	if err != nil {
		return nil, err
	}
	if j.Program.Stdin, err = fetch.named(ctx, "stdin", m.Stdin); err != nil {
		return nil, err
	}
	if j.Program.Inputs, err = fetch.files(ctx, p.Shared()); err != nil {
		return nil, err
	}
	return j, nil
}

// Combine fetches what a job's combine step needs. The caller adds the units' results to the program's inputs. The units'
// memory limit does not apply to a step that reads the results of all.
// environments is as in Load.
func Combine(ctx context.Context, environments Environments, p *plan.Plan, fetch Fetch) (*executor.Program, *executor.Unit, error) {
	c := p.Manifest.Combine
	j := &Job{Plan: p, fetch: fetch, environments: environments, Program: &executor.Program{Digest: c.Program.Digest, Memory: manifest.MaxMemory}}
	var err error
	if !c.Native {
		j.Program.Path, err = fetch.named(ctx, "combine program", c.Program)
	} else if err = j.loadNative(ctx, c.Args[0]); err == nil {
		j.Program.Memory, j.Program.Folders = manifest.MaxNativeMemory, p.Manifest.Folders
		j.Program.Inputs, err = fetch.files(ctx, p.Shared())
	}
	if err != nil {
		return nil, nil, err
	}
	env := slices.DeleteFunc(slices.Concat(p.Manifest.Region, p.Manifest.Env), func(v manifest.EnvVar) bool {
		return !c.Native || !region.IsVariable(v.Name) || strings.Contains(v.Value, "${")
	})
	return j.Program, &executor.Unit{Args: c.Args, Env: j.localEnv(env), Seed: p.Identity}, nil
}

// localEnv changes TZ in a native unit's variables to the form that this system understands.
func (j *Job) localEnv(env []manifest.EnvVar) []manifest.EnvVar {
	for i, v := range env {
		if v.Name == "TZ" && j.Program.Runtime == executor.RuntimeNative {
			env[i].Value = region.UnitZone(v.Value)
		}
	}
	return env
}

// CheckPlatform returns an error unless the job's native commands are meant for this machine's platform.
func CheckPlatform(m *manifest.Manifest) error {
	if here := jobs.Platform(); !slices.Contains(m.Platforms, here) {
		return jobs.Errorf(jobs.Unsupported, "job %s runs on %s, and this machine is %s", m.Name, strings.Join(m.Platforms, " and "), here)
	}
	return nil
}

func (j *Job) loadNative(ctx context.Context, command string) error {
	m := j.Plan.Manifest
	if err := CheckPlatform(m); err != nil {
		return err
	}
	if err := m.Needs().Check(); err != nil {
		return err
	}
	digest, err := m.Digest()
	if err != nil {
		return err
	}
	j.Program.Runtime, j.Program.Digest = executor.RuntimeNative, digest // Jobs never share a sandbox.
	j.Program.AbsolutePath = m.AbsolutePath
	if !strings.Contains(command, "${") {
		j.Program.Command = command
	}
	packages := j.Plan.Packages(jobs.Platform())
	for _, p := range packages {
		j.Program.Packages = append(j.Program.Packages, executor.Package{Name: path.Base(p.Path), Blob: p.Blob})
	}
	fetchPackages := func(ctx context.Context) ([]executor.Package, error) {
		files, err := j.fetch.files(ctx, packages)
		fetched := slices.Clone(j.Program.Packages)
		for i, f := range files {
			fetched[i].Source = f.Source
		}
		return fetched, err
	}
	if j.environments != nil && j.environments.IsInstalled(j.Program.Packages) {
		j.Program.FetchPackages = fetchPackages
		return nil
	}
	j.Program.Packages, err = fetchPackages(ctx)
	return err
}

// Unit fetches the files of one unit and describes it for the executor. If the job lacks one of them, the error is an
// *executor.UnusableError. The unit's own files come from the function that Load was given, or from wrap of it if wrap is not nil.
func (j *Job) Unit(ctx context.Context, n uint64, wrap func(fetch Fetch) Fetch) (*executor.Unit, error) {
	fetch := j.fetch
	if wrap != nil {
		fetch = wrap(fetch)
	}
	planned, err := j.Plan.Unit(n)
	if err != nil {
		return nil, unusable(err)
	}
	m := j.Plan.Manifest
	u := &executor.Unit{
		Args: planned.Args, Env: j.localEnv(planned.Env), Seed: planned.Seed, Timeout: m.Timeout, Succeeded: m.Succeeded, StdinDigest: planned.Stdin.Blob.Digest,
	}
	if u.Inputs, err = fetch.files(ctx, planned.Inputs); err != nil {
		return nil, err
	}
	if u.Stdin, err = fetch.named(ctx, "stdin", planned.Stdin.Blob); err != nil {
		return nil, err
	}
	return u, nil
}

// named fetches an optional blob and names it in the error.
func (fetch Fetch) named(ctx context.Context, name string, b jobs.Blob) (string, error) {
	if b.IsZero() {
		return "", nil
	}
	source, err := fetch(ctx, b)
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return source, nil
}

func (fetch Fetch) files(ctx context.Context, inputs []manifest.Input) ([]executor.File, error) {
	if len(inputs) == 0 {
		return nil, nil
	}
	sources := make(map[jobs.Blob]*string, len(inputs))
	queue := make(chan *manifest.Input, len(inputs))
	for i, in := range inputs {
		if sources[in.Blob] == nil {
			sources[in.Blob] = new(string)
			queue <- &inputs[i]
		}
	}
	close(queue)
	g, ctx := errgroup.WithContext(ctx)
	for range min(parallelFetches, len(sources)) {
		g.Go(func() (err error) {
			for in := range queue {
				if err = context.Cause(ctx); err == nil {
					*sources[in.Blob], err = fetch.named(ctx, "input "+in.Path, in.Blob)
				}
				if err != nil {
					break
				}
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	files := make([]executor.File, len(inputs))
	for i, in := range inputs {
		files[i] = executor.File{
			Path: in.Path, Source: *sources[in.Blob], Size: in.Blob.Size, Executable: in.Executable, Digest: in.Blob.Digest,
			PrefersCopy: in.Role == manifest.RolePerUnit,
		}
	}
	return files, nil
}

func unusable(err error) error {
	text := err.Error()
	text = strings.ToValidUTF8(text[:min(len(text), jobs.MaxFailureText)], "")
	return &executor.UnusableError{Failure: jobs.Failure{Kind: jobs.FailureInput, Text: text}}
}
