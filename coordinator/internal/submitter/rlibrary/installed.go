package rlibrary

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"idlegrid/jobs/textfile"
)

// LockFile is renv's list of a project's packages.
const LockFile = "renv.lock"

// Installation describes the user's R.
type Installation struct {
	Version string // such as 4.2.2; empty if it is unknown
	// Packages has the requested packages and their dependencies, by R's spelling.
	Packages map[string]Package
	// Locked is the content of LockFile, with only the requested packages. It is nil if there is no such file.
	Locked *Installation
	// Doubt is a clause that says why a run in the project's folder may use other packages, or "".
	Doubt string
}

// Package is an installed or locked package.
type Package struct {
	Version string // in conda's spelling, such as 1.5_3; empty if it is malformed
	// Origin is empty for CRAN. Otherwise it is a text such as "Bioconductor", "GitHub" or LocalBuild, and conda-forge's package
	// of the same name may be other software.
	Origin  string
	Library string // its folder; empty for a locked package
}

// maxProjectFile bounds the size of a lock file or a startup file.
const maxProjectFile = 16 << 20

// Installed returns the version of the user's R, and those of the given packages that Rscript would load in a project's folder.
// LockFile stands in only if that is unknown. The result is nil if there is neither that file nor an Rscript on PATH. If only
// that file cannot be read, the error comes with a result.
//
// It starts R once, and runs no code of the project; see findLibraries.
func Installed(ctx context.Context, project Project, packages []string) (*Installation, error) {
	locked, lockErr := readLock(project.Dir, packages)
	r, err := project.findLibraries(ctx)
	if errors.Is(err, exec.ErrNotFound) {
		return locked, lockErr
	} else if err != nil {
		return nil, fmt.Errorf("ask Rscript for its libraries: %w", err)
	}
	found := &Installation{Version: condaVersion(r.version), Packages: map[string]Package{}, Locked: locked, Doubt: r.doubt}
	for todo, isSeen := slices.Clone(packages), map[string]bool{}; len(todo) > 0; todo = todo[1:] {
		name := todo[0]
		if isSeen[name] || !isAddOn(name) {
			continue
		}
		isSeen[name] = true
		d, library, err := findDescription(r.folders, name)
		switch {
		case err != nil:
			return nil, fmt.Errorf("read the version of the R package %s: %w", name, err)
		case r.lacksRenvLibrary && locked != nil && locked.Packages[name] != Package{}:
			found.Packages[name] = locked.Packages[name]
		case d != nil:
			found.Packages[name], todo = d.describe(library), append(todo, d.dependencies()...)
		}
	}
	return found, lockErr
}

// readLock returns nil if the project has no LockFile.
func readLock(projectDir string, packages []string) (*Installation, error) {
	name := filepath.Join(projectDir, LockFile)
	data, exists, err := readProjectFile(name)
	if !exists {
		return nil, err
	}
	var lock struct {
		R        struct{ Version string }
		Packages map[string]description
	}
	if err := json.Unmarshal(data, &lock); err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	locked := &Installation{Version: condaVersion(lock.R.Version), Packages: map[string]Package{}}
	for _, name := range packages {
		if d := lock.Packages[name]; d != nil {
			locked.Packages[name] = d.describe("")
		}
	}
	return locked, nil
}

func readProjectFile(name string) (data []byte, exists bool, err error) {
	if info, err := os.Stat(name); err == nil && (!info.Mode().IsRegular() || info.Size() > maxProjectFile) { // Opening a pipe would block.
		return nil, false, fmt.Errorf("%s is not a regular file of at most %d MiB", name, maxProjectFile>>20)
	}
	if data, err = os.ReadFile(name); errors.Is(err, fs.ErrNotExist) {
		return nil, false, nil
	}
	return textfile.Decode(data), err == nil, err
}
