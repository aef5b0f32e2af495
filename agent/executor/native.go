package executor

import (
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"idlegrid/agent/executor/internal/child"
	"idlegrid/agent/executor/internal/envcache"
	"idlegrid/agent/executor/internal/host"
	"idlegrid/agent/executor/internal/sandbox"
	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	gridv1 "idlegrid/proto/grid/v1"
)

// ErrNoCommand is wrapped in the error for a Program.Command that no input, package or program of this machine provides.
var ErrNoCommand = errors.New("command not found")

// ErrScratchFull is wrapped in the error of Run if the unit itself filled the scratch space that this machine could give it.
// Other units may still fit. Its kind is jobs.Exhausted.
var ErrScratchFull = jobs.Errorf(jobs.Exhausted, "the unit ran out of scratch space")

// errDiskFull means that the disk was full before a unit started, or that something else filled it.
var errDiskFull = jobs.Errorf(jobs.Exhausted, "the disk for the units' working files is full")

// diskFullError returns the error of a unit that was stopped by a full disk. Other units and the owner's programs write to
// the same disk, so the unit is the cause only if it took more than half of the space that was available at its start.
func diskFullError(used, available int64) error {
	if available <= 0 || used <= available/2 {
		return errDiskFull
	}
	const mebibyte = 1 << 20
	return fmt.Errorf("%w: it wrote %.1f MiB, and %.1f MiB were available", ErrScratchFull, float64(used)/mebibyte, float64(available)/mebibyte)
}

const (
	// sandboxMemory is added to a unit's hard memory limit, for the sandbox's first process and the kernel.
	sandboxMemory = 48 << 20
	// sandboxIdleTime is how long a sandbox waits for its next unit.
	sandboxIdleTime = 30 * time.Second
)

// NativeRuntime names the native runtime of this machine in reports and checkpoints, such as "native linux-64".
func NativeRuntime() string { return RuntimeNative + " " + jobs.Platform() }

// nativeDriver runs native programs in sandboxes.
type nativeDriver struct {
	pool             *Pool
	environments     *envcache.Cache // nil without Options.Environments
	quota            atomic.Pointer[func() int64]
	environmentBytes atomic.Int64
	scriptTimeout    time.Duration
	maintenance      sync.Once
	check            selfTest

	isLive            atomic.Pointer[func(jobs.JobID) bool]
	searchedForWheels sync.Once
}

func newNativeDriver(p *Pool) *nativeDriver {
	d := &nativeDriver{pool: p, scriptTimeout: defaultScriptTimeout}
	if p.options.Environments != "" {
		d.environments = envcache.New(p.options.Environments, d.environmentQuota)
		d.environmentBytes.Store(d.environments.Bytes())
	}
	return d
}

// prepare starts a sandbox once, which installs the packages and looks for the command.
func (d *nativeDriver) prepare(ctx context.Context, prog *Program) error {
	trial := *prog
	trial.Stdin, trial.StdinDigest = "", jobs.Digest{}
	trial.Inputs = slices.DeleteFunc(slices.Clone(prog.Inputs), func(f File) bool { return !f.Executable && !prog.isCommand(f.Path, prog.Command) })
	trial.Cores = 1
	wasInstalled := d.pool.IsInstalled(prog.Packages)
	c, err := d.startWith(ctx, &trial, nil, (*envcache.Cache).AcquireForTrial)
	if err != nil && wasInstalled && !errors.Is(err, ErrDropped) { // A damaged environment may be the cause.
		c, err = d.start(ctx, &trial, nil)
	}
	if err == nil {
		d.pool.end(c)
	}
	return err
}

func (d *nativeDriver) start(ctx context.Context, prog *Program, frozen func(bool)) (*process, error) {
	return d.startWith(ctx, prog, frozen, (*envcache.Cache).Acquire)
}

func (d *nativeDriver) startWith(ctx context.Context, prog *Program, frozen func(bool), acquire acquireFunc) (*process, error) {
	if prog.Memory == 0 {
		return nil, jobs.Errorf(jobs.Invalid, "a native program needs a memory limit")
	}
	d.startMaintenance()
	cores := d.pool.cores(prog)
	variables := sandbox.Variables(cores, prog.Memory)
	if prog.MemoryCeiling > prog.Memory {
		variables = host.SetVariable(variables, sandbox.GrowingJavaVariable(cores, prog.MemoryCeiling))
	}
	setup := &gridv1.ExecutorSandbox{
		Variables: variables, Command: prog.Command, RestartFiles: prog.RestartFiles, StartFolder: prog.StartFolder, AbsolutePath: prog.AbsolutePath,
	}
	environment, err := d.addEnvironment(ctx, prog, setup, acquire)
	if err != nil {
		return nil, err
	}
	c, err := d.pool.begin(ctx, nil, childKind{sandbox: true, cores: cores}, frozen)
	if err != nil {
		environment.Release()
		return nil, err
	}
	c.environment, c.cleanups = environment, append(c.cleanups, environment.Release)
	if err := d.load(ctx, c, prog, setup); err != nil {
		d.pool.end(c)
		return nil, err
	}
	return c, nil
}

// load stages the program's files and lets a new child build its sandbox.
func (d *nativeDriver) load(ctx context.Context, c *process, prog *Program, setup *gridv1.ExecutorSandbox) error {
	dir, err := d.pool.scratch.dir()
	if err != nil {
		return err
	}
	if c.stage, err = sandbox.NewStage(dir, &d.pool.verifier); err != nil {
		return fmt.Errorf("create a sandbox: %w", err)
	}
	c.cleanups = append(c.cleanups, func() { d.pool.scratch.warn(c.stage.Remove()) })
	if setup.GetEnvironment() != "" { // units run in another folder
		if setup.Environment, err = filepath.Abs(setup.GetEnvironment()); err != nil {
			return err
		}
	}
	request := loadRequest(prog)
	request.Sandbox, setup.Folder, setup.DiskBytes = setup, c.stage.Dir(), prog.limits().Disk
	stdin := sandbox.Source{Path: prog.Stdin, Digest: prog.StdinDigest}
	if request.Stdin, err = prog.stageFiles(c.stage, prog.Inputs, stdin, nil, prog.Command); err != nil {
		return err
	}
	for _, folder := range append([]string{path.Clean(prog.StartFolder)}, prog.Folders...) {
		if err := c.stage.AddFolder(folder); err != nil {
			return stagingError(err)
		}
	}
	c.stage.Keep()
	if err := c.limit(prog.Memory + sandboxMemory); err != nil {
		return err
	}
	return c.load(ctx, prog, request)
}

func (d *nativeDriver) run(ctx context.Context, c *process, u *Unit) (_ Result, err error) {
	if len(u.Args) == 0 {
		return Result{}, inputError("the command is empty")
	}
	defer func() {
		if err := c.stage.Clear(); err != nil { // the next unit would see this one's files
			d.pool.scratch.warn(err)
			c.kill(err)
		}
	}()
	request := runRequest(u)
	request.Restart = u.Succeeded == nil || !u.Succeeded(sandbox.ExitCheckpoint)
	request.Inputs = filesToProto(u.Inputs)
	stdin := sandbox.Source{Path: u.Stdin, Digest: u.StdinDigest}
	if request.Stdin, err = c.program.stageFiles(c.stage, u.Inputs, stdin, u.Extents, u.Args[0]); err != nil {
		return Result{}, err
	}
	for _, f := range request.GetResume() {
		if f.Source, err = c.stage.AddPrivate("checkpoint", sandbox.Source{Path: f.GetSource()}); err != nil { // the sandbox verifies it
			return Result{}, &ResumeError{Why: err.Error()}
		}
	}
	c.stage.CloseSource()
	result, err := c.run(ctx, u, request, d.pool.scratch, d.pool.options.Log)
	if err == nil && result.Failure.Failed() && errors.Is(context.Cause(ctx), ErrStopped) {
		return result, nil // The failure does not depend on the files.
	}
	if err == nil {
		err = c.verifyFiles(ctx, result.Times.Wall, result.Failure.Failed())
	}
	if errors.Is(err, ErrSource) {
		// Sandboxes keep the damaged files, even after the caller has replaced them.
		c.kill(err)
		d.pool.endIdleSandboxes(0)
	}
	if err != nil {
		result.Spooled.Release()
		return Result{Times: result.Times, Memory: result.Memory}, err
	}
	return result, nil
}

// stageFiles stages inputs and standard input, and returns the staged name of the latter. The input that is the command
// becomes executable, because files from Windows have no such permission.
func (p *Program) stageFiles(stage *sandbox.Stage, inputs []File, stdin sandbox.Source, extents map[jobs.Digest]Extent, command string) (stagedStdin string, err error) {
	locate := func(s sandbox.Source) sandbox.Source {
		if e, ok := extents[s.Digest]; ok {
			s.Extent = (*sandbox.Extent)(&e)
		}
		return s
	}
	for _, f := range inputs {
		err := stage.AddInput(sandbox.Input{
			Source: locate(sandbox.Source{Path: f.Source, Digest: f.Digest}), Name: f.Path, Size: f.Size,
			Executable: f.Executable || p.isCommand(f.Path, command), PrefersCopy: f.PrefersCopy,
		})
		if err != nil {
			return "", stagingError(err)
		}
	}
	if stagedStdin, err = stage.AddPrivate("standard input", locate(stdin)); err != nil {
		return "", stagingError(err)
	}
	return stagedStdin, nil
}

// stagingError tells the faults of the job from those of this machine.
func stagingError(err error) error {
	switch {
	case errors.Is(err, sandbox.ErrPath) || errors.Is(err, syscall.ENAMETOOLONG):
		return inputError(jobs.Outside(err))
	case durable.IsDiskFull(err):
		return errDiskFull
	}
	return fmt.Errorf("%w: %w", ErrSource, err)
}

func (p *Program) isCommand(input, command string) bool {
	if path.IsAbs(command) {
		return path.Clean(command) == path.Join(sandbox.InputDir, input)
	}
	return path.Join(p.StartFolder, command) == input
}

func inputError(text string) error {
	return &UnusableError{Failure: jobs.Failure{Kind: jobs.FailureInput, Text: child.Text(text)}}
}

// startMaintenance starts, once, to free the disk space of idle sandboxes, and of environments that are private to ended jobs
// or beyond the quota.
func (d *nativeDriver) startMaintenance() {
	d.maintenance.Do(func() {
		ctx, leave, err := d.pool.enter(context.Background())
		if err != nil {
			return // the pool is closed
		}
		go func() {
			defer leave()
			for tick := time.Tick(sandboxIdleTime); await.Next(ctx, tick); {
				d.pool.endIdleSandboxes(sandboxIdleTime)
				d.purgeEnvironments(ctx)
				d.pool.purgeCompiled()
				d.trimEnvironments()
			}
		}()
	})
}
