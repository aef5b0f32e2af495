package conda

import (
	"context"
	_ "embed" // for appContainerModule
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/windows"
	"golang.org/x/text/encoding/unicode"

	"idlegrid/agent/executor/internal/host"
	"idlegrid/agent/executor/internal/pythonstart"
)

const (
	onWindows       = true
	pythonFile      = "python.exe"
	scriptsFolder   = "Scripts"
	scriptExtension = ".bat"
	setCommand      = "@set"
	// entryPointSuffix marks the scripts that the sandbox starts with Python. They get no .exe launcher.
	entryPointSuffix = "-script.py"
	// exitNotFound is the exit code of a shell that cannot find a command.
	exitNotFound = 9009
)

// machineErrnos are the errors of system calls that the content of a package cannot cause.
var machineErrnos = []syscall.Errno{
	windows.ERROR_CRC, windows.ERROR_IO_DEVICE, windows.ERROR_FILE_CORRUPT, windows.ERROR_DISK_CORRUPT, windows.ERROR_WRITE_PROTECT,
	windows.ERROR_SHARING_VIOLATION, windows.ERROR_LOCK_VIOLATION,
	windows.ERROR_NOT_ENOUGH_MEMORY, windows.ERROR_COMMITMENT_LIMIT, windows.ERROR_NO_SYSTEM_RESOURCES,
}

//go:embed appcontainer.py
var appContainerModule string

// inheritedNames are the variables that scripts get from the sandbox. Units get their own values.
var inheritedNames = slices.Concat(host.SystemFolderVariables,
	[]string{"COMSPEC", "PATHEXT", "TEMP", "TMP", "USERPROFILE", "APPDATA", "LOCALAPPDATA", "USERNAME"})

// isInherited accepts a name, or NAME=value.
func isInherited(variable string) bool {
	name, _, _ := strings.Cut(variable, "=")
	return slices.ContainsFunc(inheritedNames, func(inherited string) bool { return strings.EqualFold(inherited, name) })
}

func (in *installer) baseVariables() []string {
	search := ""
	for _, folder := range []string{".", "Library/ucrt64/bin", "Library/mingw-w64/bin", "Library/usr/bin", "Library/bin", scriptsFolder, "bin"} {
		search += in.path(folder) + ";"
	}
	variables := []string{"PATH=" + search + os.Getenv("PATH"), "CONDA_PREFIX=" + in.prefix}
	for _, name := range inheritedNames {
		variables = append(variables, name+"="+os.Getenv(name))
	}
	return variables
}

func (*installer) shell() string { return os.Getenv("ComSpec") }

func (in *installer) scriptCommand(script string, options ...string) []string {
	return slices.Concat([]string{in.shell(), "/d"}, options, []string{"/c", "call", withoutDrive(in.path(script))})
}

// runActivationScripts runs the scripts in a folder of the environment in one cmd.exe, and returns that shell's variables. Like
// conda, it ignores the status of each script.
func (in *installer) runActivationScripts(ctx context.Context, action, folder string, declared []string) ([]string, error) {
	// The prefix is passed in a variable, because cmd.exe reads batch files in the PC's code page.
	const prefixName = "IDLEGRID_PREFIX"
	quoted := func(name string) string { return `"%` + prefixName + `%\` + filepath.FromSlash(name) + "\"\r\n" }
	names, err := in.scriptsIn(folder)
	if err != nil {
		return nil, err
	}
	text := "@echo off\r\n"
	for _, name := range names {
		text += "call " + quoted(name)
	}
	script := metadataFolder + "/" + path.Base(folder) + scriptExtension
	if err := in.writeScript(script, text+"set >"+quoted(shellOutputFile)+"exit /b 0\r\n"); err != nil {
		return nil, err
	}
	// With /u, set writes UTF-16 instead of the PC's code page.
	if err := in.runScript(ctx, action, in.scriptCommand(script, "/u"), append(declared, prefixName+"="+withoutDrive(in.prefix))...); err != nil {
		return nil, err
	}
	lines, err := in.readShellOutput()
	if err != nil {
		return nil, err
	}
	if lines, err = unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewDecoder().Bytes(lines); err != nil {
		return nil, fmt.Errorf("read the activation variables: %w", err)
	}
	return slices.DeleteFunc(strings.FieldsFunc(string(lines), func(c rune) bool { return c == '\r' || c == '\n' }), func(line string) bool {
		name, _, _ := strings.Cut(strings.ToUpper(line), "=")
		return name == "" || name == prefixName
	}), nil
}

// adaptPython makes every Python process of the environment import appcontainer.py.
func (in *installer) adaptPython() error {
	if in.python == nil {
		return nil
	}
	for name, text := range pythonstart.Files("_idlegrid_appcontainer", appContainerModule) {
		if err := in.writeScript(in.sitePackages()+"/"+name, text); err != nil {
			return err
		}
	}
	return nil
}
