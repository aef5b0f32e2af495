package sandbox

import (
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"syscall"

	"idlegrid/agent/executor/internal/host"
)

// Requirements is the hint for a machine on which no sandbox can be created.
const Requirements = "it needs Windows 10 or later with AppContainer support and an NTFS disk: see deploy/docs/windows.md"

// StartHint is the hint for a sandbox that did not start.
const StartHint = "check that this computer supports the sandbox for native programs; " + Requirements

// Attributes returns the attributes that start a child as a sandbox's server.
func Attributes() (*syscall.SysProcAttr, error) {
	if runtime.GOARCH != "amd64" {
		return nil, fmt.Errorf("native programs on Windows need amd64, not %s; WebAssembly jobs run here", runtime.GOARCH)
	}
	return host.Attributes(), nil
}

// InstallerFolders returns where the package installer, running as a unit, finds the packages and installs them.
func InstallerFolders() (packages, prefix string) { return ".", os.Getenv("CONDA_PREFIX") }

// systemVariables leaves out the sandbox's own paths, which the server adds.
func systemVariables() []string {
	root := os.Getenv("SystemRoot")
	variables := []string{
		"windir=" + root, "PATH=" + root + `\System32;` + root, "ComSpec=" + root + `\System32\cmd.exe`,
		"PATHEXT=.COM;.EXE;.BAT;.CMD", "OS=Windows_NT", "PROCESSOR_ARCHITECTURE=AMD64", "USERNAME=grid",
		"PYTHONUTF8=1", // as on Linux, instead of the PC's code page
	}
	for _, name := range host.SystemFolderVariables {
		variables = append(variables, name+"="+os.Getenv(name))
	}
	return variables
}

// isOwn prevents hard links to blobs: a link could not be deleted while the blob is being read.
func isOwn(fs.FileInfo) bool { return false }
