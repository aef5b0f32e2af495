package sandbox

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf16"
	"unsafe"

	"golang.org/x/sys/windows"

	"idlegrid/agent/executor/internal/host"
)

// findCommand returns the words that start a command, or nil if there is none. A bare name is looked up among the inputs
// first, and then in PATH. Batch files are left out, because cmd.exe would interpret their arguments.
func (s *server) findCommand(name string, env []string) []string {
	if self, err := os.Executable(); err == nil && name == Self {
		return []string{self}
	}
	if name == "python3" { // Windows packages have only python.exe
		name = "python"
	}
	if path := s.findFile(name, ".exe", env); path != "" {
		return []string{path}
	}
	suffix := "-script.py" // a package's entry point
	if strings.HasSuffix(name, ".py") {
		suffix = ".py"
	}
	if python, script := s.findFile("python", ".exe", env), s.findFile(name, suffix, env); python != "" && script != "" {
		return []string{python, script}
	}
	return nil
}

// findFile adds suffix to a name that lacks it, and returns the file's path as a unit sees it, or "".
func (s *server) findFile(name, suffix string, env []string) string {
	if !strings.HasSuffix(strings.ToLower(name), suffix) {
		name += suffix
	}
	if input := filepath.Join(s.load.GetSandbox().GetStartFolder(), name); filepath.IsLocal(input) && isLocalFile(filepath.Join(s.workspace.inputs, input)) {
		return filepath.Join(string(s.workspace.work), input)
	}
	dirs := []string{""}
	if i := host.IndexVariable(env, "PATH="); i >= 0 && name == filepath.Base(name) {
		dirs = filepath.SplitList(env[i][len("PATH="):])
	}
	for _, dir := range dirs {
		if path := filepath.Join(dir, name); isLocalFile(path) {
			return path
		}
	}
	return ""
}

// isLocalFile does not look at network paths: the job chooses them, and the server would connect with the PC's credentials.
func isLocalFile(path string) bool {
	if !filepath.IsAbs(path) || len(filepath.VolumeName(path)) != len("C:") {
		return false
	}
	info, err := os.Lstat(path)
	return err == nil && info.Mode().IsRegular()
}

// missingCommand returns the name of the command if the sandbox lacks it.
func (s *server) missingCommand(name string, env []string) string {
	if s.findCommand(name, env) == nil {
		return name
	}
	return ""
}

// startCommand starts a unit's first process in the container and in s.job. It inherits only the three streams.
func (s *server) startCommand(args, env []string, streams [3]*os.File) (*os.Process, error) {
	command := s.findCommand(args[0], env)
	if command == nil {
		return nil, errors.New("no .exe file among the inputs, packages or programs of this machine has this name")
	}
	line, err := windows.UTF16PtrFromString(windows.ComposeCommandLine(append(command, args[1:]...)))
	if err != nil {
		return nil, err
	}
	attributes, err := windows.NewProcThreadAttributeList(2)
	if err != nil {
		return nil, err
	}
	defer attributes.Delete()
	handles := new([3]windows.Handle)
	for i, f := range streams {
		handles[i] = windows.Handle(f.Fd())
		err = errors.Join(err, windows.SetHandleInformation(handles[i], windows.HANDLE_FLAG_INHERIT, windows.HANDLE_FLAG_INHERIT))
	}
	err = errors.Join(err, attributes.Update(windows.PROC_THREAD_ATTRIBUTE_HANDLE_LIST, unsafe.Pointer(handles), unsafe.Sizeof(*handles)))
	if err := errors.Join(err, s.container.confine(attributes)); err != nil {
		return nil, err
	}
	startup := &windows.StartupInfoEx{ProcThreadAttributeList: attributes.List()}
	startup.Cb, startup.Flags = uint32(unsafe.Sizeof(*startup)), windows.STARTF_USESTDHANDLES
	startup.Desktop = windows.StringToUTF16Ptr(s.container.desktop)
	startup.StdInput, startup.StdOutput, startup.StdErr = handles[0], handles[1], handles[2]
	const flags = windows.CREATE_SUSPENDED | windows.CREATE_NO_WINDOW | windows.CREATE_UNICODE_ENVIRONMENT | windows.EXTENDED_STARTUPINFO_PRESENT
	var started windows.ProcessInformation
	if err := windows.CreateProcess(windows.StringToUTF16Ptr(command[0]), line, nil, nil, true, flags, environmentBlock(env),
		windows.StringToUTF16Ptr(filepath.Join(string(s.workspace.work), s.load.GetSandbox().GetStartFolder())), &startup.StartupInfo, &started); err != nil {
		return nil, err
	}
	defer windows.CloseHandle(started.Thread)
	defer windows.CloseHandle(started.Process)
	if err := s.job.Add(started.Process); err != nil {
		return nil, errors.Join(err, windows.TerminateProcess(started.Process, ExitCannotStart))
	}
	if _, err := windows.ResumeThread(started.Thread); err != nil {
		return nil, err
	}
	return os.FindProcess(int(started.ProcessId))
}

func environmentBlock(env []string) *uint16 {
	env = slices.DeleteFunc(slices.Clone(env), func(entry string) bool { return entry == "TZ=" }) // The unit uses the PC's own zone.
	name := func(entry string) string { return strings.ToUpper(strings.SplitN(entry, "=", 2)[0]) }
	sorted := slices.SortedFunc(slices.Values(env), func(a, b string) int { return strings.Compare(name(a), name(b)) })
	return &utf16.Encode([]rune(strings.Join(sorted, "\x00") + "\x00\x00"))[0]
}
