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
func (w *workspace) findCommand(name string, env []string) string {
	dirs := []string{w.startDir()}
	if filepath.IsAbs(name) {
		dirs = []string{"/"}
	} else if i := host.IndexVariable(env, "PATH="); i >= 0 && !strings.Contains(name, "/") {
		dirs = append(dirs, filepath.SplitList(env[i][len("PATH="):])...)
	}
	for _, dir := range dirs {
		if !filepath.IsAbs(dir) {
			dir = filepath.Join(w.startDir(), dir)
		}
		path := filepath.Join(dir, name)
		if info, err := os.Stat(w.asInput(path)); err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0 {
			return path
		}
	}
	return ""
}

// asInput maps a path in the working directory, which need not be mounted, to the input that it shows.
func (w *workspace) asInput(path string) string {
	if rest, ok := strings.CutPrefix(path, w.dir+"/"); ok {
		return filepath.Join(InputDir, rest)
	}
	return path
}

// missingCommand returns the name of the command, or of its interpreter, if the sandbox lacks it.
func (s *server) missingCommand(name string, env []string) string {
	w := s.workspace
	path := w.findCommand(name, env)
	if path == "" {
		return name
	}
	line, _ := w.firstLine(path)
	rest, isScript := strings.CutPrefix(line, "#!")
	words := strings.Fields(rest)
	if len(words) == 2 && filepath.Base(words[0]) == "env" && !strings.HasPrefix(words[1], "-") {
		words = words[1:]
	}
	if isScript && len(words) > 0 && w.findCommand(words[0], env) == "" {
		return words[0]
	}
	return ""
}

// firstLine returns the first line of a command, and whether it is readable text.
func (w *workspace) firstLine(path string) (line string, isText bool) {
	head, err := smallfile.Head(w.asInput(path), 256)
	if err != nil || bytes.IndexByte(head, 0) >= 0 {
		return "", false
	}
	line, _, _ = strings.Cut(string(head), "\n")
	return line, true
}

// startCommand starts a unit's first process with the given standard streams.
func (w *workspace) startCommand(args, env []string, streams []uintptr) (pid, pidfd int, err error) {
	path := w.findCommand(args[0], env)
	if path == "" {
		return 0, 0, errors.New("no executable input, package or program of this machine has this name")
	}
	if strings.HasPrefix(w.asInput(path), InputDir+"/") {
		if line, _ := w.firstLine(path); strings.HasSuffix(line, "\r") || strings.HasPrefix(line, "\uFEFF") {
			return 0, 0, errors.New("the script has Windows line endings or a byte order mark; save it as plain UTF-8 with LF line endings")
		}
	}
	attributes := &syscall.ProcAttr{Dir: w.startDir(), Env: env, Files: streams, Sys: &syscall.SysProcAttr{Setpgid: true, PidFD: &pidfd}}
	pid, err = syscall.ForkExec(path, args, attributes)
	switch {
	case errors.Is(err, syscall.ENOEXEC):
		if _, isText := w.firstLine(path); !isText {
			return 0, 0, errors.New("it is built for another operating system or processor")
		}
		pid, err = syscall.ForkExec("/bin/sh", append([]string{"sh", path}, args[1:]...), attributes) // as a shell would
	case errors.Is(err, syscall.ENOENT):
		err = fmt.Errorf("its interpreter or dynamic loader is missing: %w", err)
	}
	return pid, pidfd, err
}
