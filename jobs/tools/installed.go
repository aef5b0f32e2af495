package tools

import (
	"io/fs"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"
)

const (
	// SandboxPath is the PATH of a unit without packages.
	SandboxPath = "/usr/local/bin:/usr/bin:/bin"
	// SandboxMounts are the folders with programs, or links to them, that the sandbox shares with its machine.
	SandboxMounts = "/usr:/bin:/sbin:/lib:/lib32:/lib64:/etc/alternatives"
	// maxLinks is the number of links that Linux follows in one path.
	maxLinks = 40
)

// Installed returns the table's programs that a unit without packages finds on this machine. It runs none of them. The result
// is empty on systems other than Linux.
func Installed() []string {
	if runtime.GOOS != "linux" {
		return nil
	}
	return installedIn(os.DirFS("/"))
}

func installedIn(root fs.FS) (found []string) {
	folders := strings.Split(SandboxPath, ":")
	for _, program := range Programs() {
		if slices.ContainsFunc(folders, func(folder string) bool { return runsInSandbox(root, folder+"/"+program) }) {
			found = append(found, program)
		}
	}
	return found
}

// runsInSandbox reports whether an absolute path leads to an executable file without leaving the sandbox's mounts at any step.
// An error means no: a unit has no more permissions than its agent.
func runsInSandbox(root fs.FS, file string) bool {
	var mode fs.FileMode
	resolved, rest := "/", strings.Split(file, "/")
	for links := 0; len(rest) > 0; {
		next := path.Join(resolved, rest[0])
		rest = rest[1:]
		if !existsInSandbox(next) || links > maxLinks {
			return false
		}
		info, err := fs.Lstat(root, path.Join(".", next))
		if err != nil {
			return false
		}
		mode = info.Mode()
		if mode.Type() != fs.ModeSymlink {
			resolved = next
			continue
		}
		target, err := fs.ReadLink(root, path.Join(".", next))
		if err != nil {
			return false
		}
		if path.IsAbs(target) {
			resolved = "/"
		}
		rest = append(strings.Split(target, "/"), rest...)
		links++
	}
	return mode.IsRegular() && mode&0o111 != 0
}

// existsInSandbox reports whether a clean, absolute path is inside a mount, or is the parent folder of one.
func existsInSandbox(file string) bool {
	return slices.ContainsFunc(strings.Split(SandboxMounts, ":"), func(mount string) bool {
		return strings.HasPrefix(file+"/", mount+"/") || file == path.Dir(mount)
	})
}
