package sandbox

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"idlegrid/agent/executor/internal/host"
	"idlegrid/jobs/smallfile"
)

// findCommand returns the path of a command in a fresh working directory, or "" if there is none. A bare name is looked up
// among the inputs first, and then in PATH.
func findCommand(name string, env []string) string {
	dirs := []string{WorkDir}
	if filepath.IsAbs(name) {
		dirs = []string{"/"}
	} else if i := host.IndexVariable(env, "PATH="); i >= 0 && !strings.Contains(name, "/") {
		dirs = append(dirs, filepath.SplitList(env[i][len("PATH="):])...)
	}
	for _, dir := range dirs {
		if !filepath.IsAbs(dir) {
			dir = filepath.Join(WorkDir, dir)
		}
		path := filepath.Join(dir, name)
		if info, err := os.Stat(asInput(path)); err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0 {
			return path
		}
	}
	return ""
}

// asInput maps a path in the working directory, which need not be mounted, to the input that it shows.
func asInput(path string) string {
	if rest, ok := strings.CutPrefix(path, WorkDir+"/"); ok {
		return filepath.Join(InputDir, rest)
	}
	return path
}

// missingCommand returns the name of the command, or of its interpreter, if the sandbox lacks it.
func (*server) missingCommand(name string, env []string) string {
	path := findCommand(name, env)
	if path == "" {
		return name
	}
	line, _ := firstLine(path)
	rest, isScript := strings.CutPrefix(line, "#!")
	words := strings.Fields(rest)
	if len(words) == 2 && filepath.Base(words[0]) == "env" && !strings.HasPrefix(words[1], "-") {
		words = words[1:]
	}
	if isScript && len(words) > 0 && findCommand(words[0], env) == "" {
		return words[0]
	}
	return ""
}

// firstLine returns the first line of a command, and whether it is readable text.
func firstLine(path string) (line string, isText bool) {
	head, err := smallfile.Head(asInput(path), 256)
	if err != nil || bytes.IndexByte(head, 0) >= 0 {
		return "", false
	}
	line, _, _ = strings.Cut(string(head), "\n")
	return line, true
}

// startCommand starts a unit's first process with the given standard streams.
func startCommand(args, env []string, streams []uintptr) (pid, pidfd int, err error) {
	path := findCommand(args[0], env)
	if path == "" {
		return 0, 0, errors.New("no executable input, package or program of this machine has this name")
	}
	if strings.HasPrefix(asInput(path), InputDir+"/") {
		if line, _ := firstLine(path); strings.HasSuffix(line, "\r") || strings.HasPrefix(line, "\uFEFF") {
			return 0, 0, errors.New("the script has Windows line endings or a byte order mark; save it as plain UTF-8 with LF line endings")
		}
	}
	attributes := &syscall.ProcAttr{Dir: WorkDir, Env: env, Files: streams, Sys: &syscall.SysProcAttr{Setpgid: true, PidFD: &pidfd}}
	pid, err = syscall.ForkExec(path, args, attributes)
	switch {
	case errors.Is(err, syscall.ENOEXEC):
		if _, isText := firstLine(path); !isText {
			return 0, 0, errors.New("it is built for another operating system or processor")
		}
		pid, err = syscall.ForkExec("/bin/sh", append([]string{"sh", path}, args[1:]...), attributes) // as a shell would
	case errors.Is(err, syscall.ENOENT):
		err = fmt.Errorf("its interpreter or dynamic loader is missing: %w", err)
	}
	return pid, pidfd, err
}
