//go:build !windows

package conda

import (
	"context"
	"os"
	"strings"
	"syscall"
)

const (
	onWindows        = false
	pythonFile       = "bin/python"
	scriptsFolder    = "bin"
	scriptExtension  = ".sh"
	setCommand       = "export"
	entryPointSuffix = ""
	// exitNotFound is the exit code of a shell that cannot find a command.
	exitNotFound = 127

	// activationScript ignores the status of each script, as conda activate does.
	activationScript = `grid_folder=$1 grid_output=$2; shift 2
for grid_script in "$grid_folder"/*.sh; do
	if [ -f "$grid_script" ]; then . "$grid_script"; fi
done
/usr/bin/env -0 >"$grid_output"`
)

// machineErrnos are the errors of system calls that the content of a package cannot cause.
var machineErrnos = []syscall.Errno{
	syscall.EIO, syscall.EROFS, syscall.ESTALE, syscall.EBUSY, syscall.ETXTBSY, syscall.ENOMEM, syscall.EAGAIN, syscall.EMFILE, syscall.ENFILE,
}

func (in *installer) baseVariables() []string {
	return []string{"PATH=" + in.prefix + "/bin:/usr/local/bin:/usr/bin:/bin", "CONDA_PREFIX=" + in.prefix, "HOME=/tmp", "LANG=C.UTF-8"}
}

func (in *installer) scriptCommand(script string) []string {
	return []string{in.shell(), in.path(script)}
}

// shell prefers bash, which most packages' scripts assume.
func (in *installer) shell() string {
	for _, candidate := range []string{in.prefix + "/bin/bash", "/bin/bash"} {
		if _, err := os.Stat(candidate); err == nil {
			return candidate
		}
	}
	return "/bin/sh"
}

// runActivationScripts runs the scripts in a folder of the environment in one shell, and returns that shell's variables.
func (in *installer) runActivationScripts(ctx context.Context, action, folder string, declared []string) ([]string, error) {
	args := []string{in.shell(), "-c", activationScript, "activate", in.path(folder), in.path(shellOutputFile)}
	if err := in.runScript(ctx, action, args, declared...); err != nil {
		return nil, err
	}
	text, err := in.readShellOutput()
	return strings.Split(string(text), "\x00"), err
}

// isInherited is false, because scripts get no variable from the sandbox.
func isInherited(string) bool { return false }

// adaptPython does nothing: Python works unchanged in the Linux sandbox.
func (*installer) adaptPython() error { return nil }
