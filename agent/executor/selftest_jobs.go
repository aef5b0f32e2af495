package executor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"idlegrid/agent/executor/internal/host"
	"idlegrid/agent/executor/internal/sandbox"
	"idlegrid/agent/executor/internal/selftest"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// SandboxCheck is the result of trying one thing that real jobs do.
type SandboxCheck struct {
	Name string
	Err  error // has a hint
	// Skipped is set if the failure of an earlier check prevented this one.
	Skipped bool
	// Required is set if no job with packages can run without it. The other checks concern only some programs.
	Required bool
}

// SandboxChecks is the result of Pool.CheckJobs.
type SandboxChecks []SandboxCheck

// PackagesError returns why jobs with packages cannot run on this machine, or nil.
func (checks SandboxChecks) PackagesError() error {
	for _, c := range checks {
		if c.Required && c.Err != nil {
			return fmt.Errorf("the sandbox failed its %s check: %w", c.Name, c.Err)
		}
	}
	return nil
}

// CheckJobs predicts whether real jobs work in a sandbox that has passed CheckNative. It installs a small built-in package with
// the real installer, runs a probe in that environment, and then installs a package with scripts. It takes about a tenth of a
// second on Linux, and does not wait for Allow. The result is not cached.
func (p *Pool) CheckJobs(ctx context.Context) SandboxChecks {
	ctx, cancel := context.WithTimeout(ctx, selfTestTimeout)
	defer cancel()
	ctx, leave, err := p.enter(ctx)
	if err != nil {
		return checksOf(map[string]error{selftest.Install: err})
	}
	defer leave()
	scratch, err := p.scratch.dir()
	var dir string
	if err == nil {
		dir, err = os.MkdirTemp(scratch, "selftest-")
	}
	if err != nil {
		return checksOf(map[string]error{selftest.Install: err})
	}
	defer func() { p.scratch.warn(sandbox.RemoveTree(dir)) }()
	return checksOf(p.native.tryJob(ctx, dir))
}

// checksOf orders the results, which are missing for skipped checks, and adds the remedies.
func checksOf(results map[string]error) SandboxChecks {
	checks := SandboxChecks{
		{Name: selftest.Install, Required: true},
		{Name: selftest.Activation, Required: true},
		{Name: selftest.ChildProcess, Required: true},
		{Name: selftest.Scripts},
		{Name: selftest.NullDevice},
		{Name: selftest.Pipe},
		{Name: selftest.Paths},
	}
	for i := range checks {
		c := &checks[i]
		err, ran := results[c.Name]
		if c.Skipped = !ran; err != nil {
			c.Err = jobs.WithHint(err, "%s", selftest.Remedies[c.Name])
		}
	}
	return checks
}

// tryJob returns the results of the checks by name. If the installation fails, the checks that need no package still run.
func (d *nativeDriver) tryJob(ctx context.Context, dir string) map[string]error {
	setup := &gridv1.ExecutorSandbox{Variables: sandbox.Variables(1, selfTestMemory)}
	prefix := filepath.Join(dir, "plain")
	installErr := d.installTestPackage(ctx, prefix, selftest.WritePlainPackage)
	if installErr == nil {
		installErr = activate(setup, prefix)
	}
	results, err := d.runJobProbe(ctx, setup)
	if err != nil {
		results = map[string]error{selftest.ChildProcess: fmt.Errorf("run a unit: %w", err)}
	}
	if results[selftest.Install] = installErr; installErr != nil {
		delete(results, selftest.Activation)
		delete(results, selftest.ChildProcess)
		return results
	}
	results[selftest.Scripts] = d.tryScripts(ctx, filepath.Join(dir, "scripts")) // last, because a shell that hangs uses up the timeout
	return results
}

func (d *nativeDriver) tryScripts(ctx context.Context, prefix string) error {
	if err := d.installTestPackage(ctx, prefix, selftest.WriteScriptPackage); errors.Is(err, context.DeadlineExceeded) {
		return errors.New("a test script did not finish in time")
	} else if err != nil {
		return err
	}
	return selftest.CheckScripts(prefix)
}

// installTestPackage installs the package that write creates into a new folder.
func (d *nativeDriver) installTestPackage(ctx context.Context, prefix string, write func(path string) error) error {
	file := prefix + ".conda"
	if err := errors.Join(write(file), os.Mkdir(prefix, 0o700)); err != nil {
		return err
	}
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	c, err := startProcess(d.pool.group, host.Low, childKind{sandbox: true, cores: 1})
	if err != nil {
		return err
	}
	defer c.end()
	_, err = d.runInstaller(ctx, c, []Package{{Name: filepath.Base(file), Source: file, Blob: jobs.Blob{Size: info.Size()}}}, prefix, 0)
	if unusable, ok := errors.AsType[*UnusableError](err); ok { // This package cannot be at fault.
		return errors.New(unusable.Failure.Text)
	}
	return err
}

func (d *nativeDriver) runJobProbe(ctx context.Context, setup *gridv1.ExecutorSandbox) (map[string]error, error) {
	c, err := d.startProbeSandbox(ctx, setup)
	if err != nil {
		return nil, err
	}
	defer c.end()
	r, err := d.run(ctx, c, ownUnit(markerJobProbe, nil, selfTestTimeout))
	if err != nil {
		return nil, err
	} else if r.Failure.Failed() {
		return nil, fmt.Errorf("%s (%v)", strings.TrimSpace(string(r.Outcome.Stderr)), r.Failure)
	}
	var texts map[string]string
	if err := json.Unmarshal(r.Outcome.Stdout, &texts); err != nil {
		return nil, fmt.Errorf("read the probe's output: %w", err)
	}
	results := map[string]error{}
	for name, text := range texts {
		if results[name] = nil; text != "" {
			results[name] = errors.New(text)
		}
	}
	return results, nil
}

// jobProbeMain is the main function of the probe of CheckJobs.
func jobProbeMain() (exitCode int) {
	if err := json.NewEncoder(os.Stdout).Encode(selftest.Probe(marker + "=" + markerTestProgram)); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}
