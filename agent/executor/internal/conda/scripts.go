package conda

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"slices"
	"strings"
	"time"

	"idlegrid/jobs"
)

// maxOutput is how much of a failed command's output appears in the error.
const maxOutput = 2 << 10

// ShellCheck is the action that Options.OnScript receives for the installer's own test script.
const ShellCheck = "run a test script"

// checkVariable is set by the test script of requireShell.
const checkVariable = "IDLEGRID_SHELL=works"

func (in *installer) runPostLink(ctx context.Context, m *metadata) error {
	script := scriptsFolder + "/." + m.Name + "-post-link" + scriptExtension
	if _, err := in.root.Stat(script); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if err := in.requireShell(ctx, script); err != nil {
		return err
	}
	return in.runScript(ctx, "run the post-link script of "+m.source.Name, in.scriptCommand(script),
		"PREFIX="+withoutDrive(in.prefix), "PKG_NAME="+m.Name, "PKG_VERSION="+m.Version, fmt.Sprint("PKG_BUILDNUM=", m.BuildNumber))
}

// requireShell returns ErrNoScripts if this machine cannot run any script. neededBy is the package's script that is to run next.
// The exit code of that script could not tell whether the machine or the package is at fault, or prove that the script has run.
func (in *installer) requireShell(ctx context.Context, neededBy string) error {
	if in.shellWorks || strings.HasPrefix(in.shell(), in.prefix) { // A package's own shell says nothing about the machine.
		return nil
	}
	const folder = metadataFolder + "/shell-check"
	if err := in.writeScript(folder+"/check"+scriptExtension, setCommand+" "+checkVariable); err != nil {
		return err
	}
	variables, err := in.runActivationScripts(ctx, ShellCheck, folder, nil)
	if err == nil && !slices.Contains(variables, checkVariable) {
		err = errors.New("a test script had no effect")
	}
	switch {
	case err == nil:
		in.shellWorks = true
		return in.root.RemoveAll(folder)
	case isTemporary(err):
		return err
	}
	return fmt.Errorf("%w, and %s is needed: %w", ErrNoScripts, neededBy, err)
}

// runScript is run for the packages' own scripts.
func (in *installer) runScript(ctx context.Context, action string, args []string, variables ...string) error {
	if in.OnScript != nil {
		defer in.OnScript(action)()
	}
	return in.run(ctx, action, args, variables...)
}

// run runs a command with the environment on PATH. action describes the command in errors.
func (in *installer) run(ctx context.Context, action string, args []string, variables ...string) error {
	output, err := in.Run(ctx, args, append(in.baseVariables(), variables...))
	if err != nil {
		return fmt.Errorf("%s: %w", action, &commandError{err: err, output: tail(output)})
	}
	return nil
}

func (in *installer) runDirectly(ctx context.Context, args, env []string) ([]byte, error) {
	var output tailWriter
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = env, &output, &output
	cmd.Stdin = strings.NewReader("") // an AppContainer may be unable to open the null device
	cmd.WaitDelay = time.Second
	if onWindows {
		cmd.Dir = in.path(metadataFolder) // for withoutDrive
	}
	err := cmd.Run()
	// With this error, the command has succeeded, but left a background process that holds its output open.
	return output, jobs.Ignore(err, exec.ErrWaitDelay)
}

func tail(output []byte) []byte { return output[max(0, len(output)-maxOutput):] }

// tailWriter keeps the last maxOutput bytes.
type tailWriter []byte

func (w *tailWriter) Write(p []byte) (int, error) {
	*w = tail(append(*w, p...))
	return len(p), nil
}
