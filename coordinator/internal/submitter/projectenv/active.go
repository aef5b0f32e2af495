package projectenv

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/condaenv"
	"idlegrid/coordinator/internal/submitter/draft/offer"
	"idlegrid/coordinator/internal/submitter/pythonenv"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/jobs/smallfile"
)

// Activate puts the programs of an environment first on this process's PATH, where all discovery searches.
func Activate(prefix string) error {
	folders, search := []string{"bin"}, ""
	if runtime.GOOS == "windows" {
		folders = []string{".", "Library/mingw-w64/bin", "Library/usr/bin", "Library/bin", "Scripts", "bin"}
	}
	for _, folder := range folders {
		search += filepath.Join(prefix, folder) + string(filepath.ListSeparator)
	}
	return os.Setenv("PATH", search+os.Getenv("PATH"))
}

// Active returns the folder of the venv or conda environment that has a Python such as python3, or "". conda's base does not count.
func Active(python string) string {
	if e := pythonenv.Active(python); e != nil && pythonenv.DirOf(filepath.Join(e.Dir, "python")) != "" && !isBase(e.Dir) {
		return e.Dir
	}
	return ""
}

// isBase reports whether a folder is the environment of conda itself.
func isBase(prefix string) bool {
	e, err := condaenv.Open(prefix)
	return err == nil && e.IsBase()
}

// findUpwards returns the path of a file in an absolute folder or the nearest of its parents, or "".
func findUpwards(dir, name string) string {
	if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
		return filepath.Join(dir, name)
	} else if dir == filepath.Dir(dir) {
		return ""
	}
	return findUpwards(filepath.Dir(dir), name)
}

var pinnedVersion = regexp.MustCompile(`(?m)^(?:cpython[-@]|version(?:_info)? *= *)?(\d+\.\d+)`)

// PythonVersion returns the minor version of Python that an environment has, or else that the project in an absolute folder asks for. It
// returns "" if that is unknown. prefix may be empty.
func PythonVersion(prefix, dir string) (string, error) {
	var files []string
	top, _ := offer.HighestRoot(dir)
	for _, name := range []string{".python-version", ".venv/pyvenv.cfg"} {
		if file := findUpwards(provenance.Resolved(dir), name); strings.HasPrefix(file, top) { // That of a home folder concerns no project.
			files = append(files, file)
		}
	}
	if e, err := condaenv.Open(prefix); prefix != "" && err == nil && e.Version("python") != "" {
		return pinnedVersion.FindString(e.Version("python")), nil
	} else if prefix != "" {
		files = append([]string{findUpwards(prefix, "pyvenv.cfg")}, files...)
	}
	for _, file := range slices.DeleteFunc(files, func(file string) bool { return file == "" }) {
		if text, err := smallfile.Head(file, 4096); err != nil {
			return "", err
		} else if match := pinnedVersion.FindSubmatch(text); match != nil {
			return string(match[1]), nil
		}
	}
	return "", nil
}
