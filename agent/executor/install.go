package executor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"idlegrid/agent/executor/internal/child"
	"idlegrid/agent/executor/internal/conda"
	"idlegrid/agent/executor/internal/envcache"
	"idlegrid/agent/executor/internal/host"
	"idlegrid/agent/executor/internal/sandbox"
	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	installTimeout = time.Hour
	// defaultScriptTimeout bounds each post-link script, and the activation. They have no network and usually take seconds.
	defaultScriptTimeout = 5 * time.Minute
	installMemory        = 2 << 30
)

// The installer's exit codes, besides 1 for a failure that may be the packages' fault.
const (
	exitNoSpace      = 73 // the environment exceeds the quota or the disk
	exitMachineFault = 74
	exitNoScripts    = 75
)

// ErrNoScripts is wrapped in the error for packages that need a script, on a machine whose sandbox cannot run scripts.
var ErrNoScripts = conda.ErrNoScripts

// SetEnvironmentQuota sets the function that returns how many bytes the installed environments may take. The least
// recently used ones are deleted to stay within it. Without one there is no limit.
func (p *Pool) SetEnvironmentQuota(quota func() int64) {
	p.native.quota.Store(&quota)
	p.native.startMaintenance()
}

// EnvironmentBytes returns the size of the installed environments. It is cheap: the size is measured after each
// installation and twice a minute.
func (p *Pool) EnvironmentBytes() int64 { return p.native.environmentBytes.Load() }

func (d *nativeDriver) environmentQuota() int64 {
	if quota := d.quota.Load(); quota != nil && *quota != nil {
		return (*quota)()
	}
	return math.MaxInt64
}

func (d *nativeDriver) trimEnvironments() {
	if d.environments == nil {
		return
	}
	if err := d.environments.Trim(); err != nil {
		d.pool.options.Log.Warn("cannot delete installed environments", slog.Any("error", err))
	}
	d.environmentBytes.Store(d.environments.Bytes())
}

// IsInstalled reports whether the packages were installed on this machine. The environment may still turn out to be damaged.
func (p *Pool) IsInstalled(packages []Package) bool {
	return p.native.environments != nil && p.native.environments.Has(environmentKey(packages))
}

func environmentKey(packages []Package) jobs.Digest {
	digests := make([]jobs.Digest, len(packages))
	for i, p := range packages {
		digests[i] = p.Blob.Digest
	}
	return envcache.Key(digests)
}

// acquireFunc is Acquire or AcquireForTrial of envcache.Cache.
type acquireFunc func(*envcache.Cache, context.Context, jobs.Digest, envcache.BuildFunc) (*envcache.Lease, error)

// addEnvironment adds the installed packages to a sandbox's setup. It installs them if they are missing or damaged. They
// stay installed at least until the lease is released. Without packages the lease is nil.
func (d *nativeDriver) addEnvironment(ctx context.Context, prog *Program, setup *gridv1.ExecutorSandbox, acquire acquireFunc) (*envcache.Lease, error) {
	if len(prog.Packages) == 0 {
		return nil, nil
	}
	if d.environments == nil {
		return nil, errors.New("cannot install packages: the pool has no folder for environments")
	}
	lease, err := acquire(d.environments, ctx, environmentKey(prog.Packages), func(ctx context.Context, dir string, maxBytes int64) (err error) {
		packages := prog.Packages
		if prog.FetchPackages != nil {
			if packages, err = prog.FetchPackages(ctx); err != nil {
				return sourceError(ctx, err)
			}
		}
		return d.install(ctx, packages, dir, maxBytes)
	})
	d.environmentBytes.Store(d.environments.Bytes())
	if err != nil {
		return nil, err
	}
	if err := errors.Join(activate(setup, lease.Dir), recordUser(lease, prog)); err != nil {
		lease.Release()
		return nil, err
	}
	return lease, nil
}

// activate adds the environment that is installed in dir to a sandbox's setup.
func activate(setup *gridv1.ExecutorSandbox, dir string) error {
	variables, err := conda.Variables(dir)
	if err != nil {
		return err
	}
	setup.Environment = dir
	for _, v := range variables {
		setup.Variables = host.SetVariable(setup.GetVariables(), v)
	}
	return nil
}

// install installs packages into dir. Packages contain scripts, so the installer runs like a unit: sandboxed, at low
// priority, and frozen when the owner returns.
func (d *nativeDriver) install(ctx context.Context, packages []Package, dir string, maxBytes int64) error {
	d.pool.endIdleSandboxes(0) // so that the cache can evict their environments if this one does not fit
	c, err := d.pool.begin(ctx, nil, childKind{sandbox: true, cores: 1}, nil)
	if err != nil {
		return err
	}
	defer d.pool.end(c)
	took, err := d.runInstaller(ctx, c, packages, dir, maxBytes)
	if err == nil {
		d.pool.options.Log.Info("installed packages", slog.Int("packages", len(packages)), slog.Duration("took", took))
	}
	return err
}

// runInstaller runs the installer in a new child.
func (d *nativeDriver) runInstaller(ctx context.Context, c *process, packages []Package, dir string, maxBytes int64) (took time.Duration, err error) {
	prog := &Program{Runtime: RuntimeNative, Memory: installMemory}
	args := []string{strconv.FormatInt(maxBytes, 10)}
	for _, p := range packages {
		prog.Inputs = append(prog.Inputs, File{Path: p.Name, Source: p.Source, Size: p.Blob.Size, Digest: p.Blob.Digest})
		args = append(args, p.Name)
	}
	if err := d.load(ctx, c, prog, &gridv1.ExecutorSandbox{Environment: dir, Install: true, Variables: sandbox.Variables(1, prog.Memory)}); err != nil {
		return 0, err
	}
	installer, scripts := ownUnit(markerInstall, args, installTimeout), &scriptTimer{child: c, timeout: d.scriptTimeout}
	installer.Output = scripts.receive
	r, err := d.run(ctx, c, installer)
	scripts.stop()
	c.units = 0 // its CPU time is overhead
	switch {
	case errors.Is(err, ErrScratchFull):
		return 0, errDiskFull // the installer is not one of the job's units
	case err == nil && r.Failure.Failed() && scripts.expired:
		return 0, scripts.timeoutError(r)
	case err == nil && r.Failure.Failed():
		return 0, installError(r)
	}
	return r.Times.Wall, err
}

// scriptTimer ends an installer one of whose scripts hangs. The installer prints a line with the action when a script starts,
// and an empty line when it ends. It cannot keep the time itself, because it does not know when it is frozen.
type scriptTimer struct {
	child   *process
	timeout time.Duration

	pending   string      // the start of a line
	action    string      // of the latest script
	stopTimer func() bool // nil unless a script runs
	expired   bool
}

// maxActionLine bounds a line from the installer, in whose sandbox the packages' code runs.
const maxActionLine = 1 << 10

func (t *scriptTimer) receive(data []byte, stderr bool) {
	if stderr {
		return
	}
	lines := strings.Split(t.pending+string(data), "\n")
	last := lines[len(lines)-1]
	t.pending = last[:min(len(last), maxActionLine)]
	for _, line := range lines[:len(lines)-1] {
		if t.stop(); line != "" && !t.expired {
			t.action, t.stopTimer = line, t.child.after(t.timeout, func() { t.child.kill(errTimeout) })
		}
	}
}

func (t *scriptTimer) stop() {
	if t.stopTimer != nil {
		t.expired, t.stopTimer = !t.stopTimer(), nil
	}
}

// timeoutError is installError for an installer that the timer has ended.
func (t *scriptTimer) timeoutError(r Result) error {
	r.Failure.Text = fmt.Sprintf("%s: timed out after %v", t.action, t.timeout)
	if t.action == conda.ShellCheck {
		return noScriptsError(": " + r.Failure.Text)
	}
	return installError(r)
}

// noScriptsError returns ErrNoScripts with the rest of its sentence.
func noScriptsError(rest string) error {
	return jobs.WithHint(fmt.Errorf("%w%s", ErrNoScripts, rest), "run the job on another platform, or leave out the package that has a script")
}

// installError returns an *UnusableError for a failure that may be the fault of the packages, and a plain error for one that is
// clearly this machine's.
func installError(r Result) error {
	why := r.Failure.String()
	if message := strings.TrimSpace(string(r.Outcome.Stderr)); r.Failure.Kind == jobs.FailureExit && message != "" {
		why = message
	}
	text := child.Text("cannot install the packages: " + why)
	switch needed, tooLarge := conda.NeededBytes(why); {
	case r.Outcome.ExitCode == exitNoSpace && tooLarge:
		return envcache.TooLarge(needed, text)
	case r.Outcome.ExitCode == exitNoSpace:
		return jobs.Errorf(jobs.Exhausted, "%s", text)
	case r.Outcome.ExitCode == exitNoScripts:
		return noScriptsError(child.Text(strings.TrimPrefix(why, ErrNoScripts.Error())))
	case r.Killed && r.Outcome.ExitCode != sandbox.ExitCannotStart:
		return &UnusableError{Failure: jobs.Failure{Kind: jobs.FailureCrash, Text: text}, Killed: true}
	case r.Outcome.ExitCode == exitMachineFault, r.Outcome.ExitCode == sandbox.ExitCannotStart, r.Failure.Kind == jobs.FailureCrash:
		return errors.New(text) // The installer is this program, so the packages cannot keep it from starting.
	}
	return inputError(text)
}

// installMain is the main function of the installer. Its arguments are the size limit and the packages' names.
func installMain(args []string) (exitCode int) {
	source, prefix := sandbox.InstallerFolders()
	var packages []conda.Package
	for _, name := range args[1:] {
		packages = append(packages, conda.Package{Name: name, Path: filepath.Join(source, name)})
	}
	maxBytes, err := strconv.ParseInt(args[0], 10, 64)
	if err == nil {
		err = conda.Install(context.Background(), prefix, packages, conda.Options{MaxBytes: maxBytes, OnScript: announceScript})
	}
	if err == nil {
		return 0
	}
	fmt.Fprintln(os.Stderr, host.WithErrorCode(err))
	switch {
	case conda.IsOutOfSpace(err) || durable.IsDiskFull(err):
		return exitNoSpace
	case errors.Is(err, ErrNoScripts):
		return exitNoScripts
	case conda.IsMachineFault(err):
		return exitMachineFault
	}
	return 1
}

// announceScript prints the lines that scriptTimer reads.
func announceScript(action string) (ended func()) {
	fmt.Fprintln(os.Stdout, action)
	return func() { fmt.Fprintln(os.Stdout) }
}
