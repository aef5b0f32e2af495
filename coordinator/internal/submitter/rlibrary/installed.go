package rlibrary

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"idlegrid/jobs/tempdir"
)

// Installation describes the user's R.
type Installation struct {
	Version  string             // such as 4.2.2; empty if it is unknown
	Packages map[string]Package // by R's spelling
}

// Package is an installed or locked package.
type Package struct {
	Version string // in conda's spelling, such as 1.5_3; empty if it is malformed
	// Origin is empty for CRAN. Otherwise it is a text such as "Bioconductor", "GitHub" or "a local build", and conda-forge's package
	// of the same name may be other software.
	Origin string
}

const (
	maxLockBytes = 16 << 20
	queryTimeout = 20 * time.Second
	// query prints R's version and library folders. The marks separate them from any output of the user's profile.
	query = `writeLines(c("<idlegrid>", as.character(getRversion()), enc2utf8(.libPaths()), "</idlegrid>"), useBytes = TRUE)` + "\n"
)

// Installed returns the version of the user's R, and those of the given packages that it has. The project's renv.lock takes
// precedence. The result is nil if there is neither that file nor an Rscript on PATH.
//
// It starts R once and loads no package. R reads the startup files in the user's home folder, which may add libraries, but not
// those of the project.
func Installed(ctx context.Context, projectDir string, packages []string) (*Installation, error) {
	lock, err := readLock(filepath.Join(projectDir, "renv.lock"))
	if err != nil {
		return nil, err
	}
	version, libraries, err := askR(ctx)
	if err != nil && !errors.Is(err, exec.ErrNotFound) {
		return nil, fmt.Errorf("ask Rscript for its libraries: %w", err)
	}
	if lock.R.Version != "" {
		version = lock.R.Version
	}
	if version == "" && lock.Packages == nil {
		return nil, nil
	}
	found := &Installation{Version: condaVersion(version), Packages: map[string]Package{}}
	for _, name := range packages {
		d := lock.Packages[name]
		if d == nil && isAddOn(name) {
			if d, err = findDescription(libraries, name); err != nil {
				return nil, fmt.Errorf("read the version of the R package %s: %w", name, err)
			}
		}
		if d != nil {
			found.Packages[name] = Package{Version: condaVersion(d.field("Version")), Origin: d.origin()}
		}
	}
	return found, nil
}

func askR(ctx context.Context) (version string, libraries []string, err error) {
	program, err := exec.LookPath("Rscript")
	if err != nil {
		return "", nil, err
	}
	dir, err := tempdir.New("", "r")
	if err != nil {
		return "", nil, err
	}
	defer func() { err = errors.Join(err, dir.Remove()) }()
	// A file avoids the quoting of Rscript -e, which differs on Windows.
	if err := os.WriteFile(filepath.Join(dir.Path, "query.R"), []byte(query), 0o600); err != nil {
		return "", nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, program, "--default-packages=NULL", "query.R")
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = dir.Path, &stderr, time.Second
	out, err := cmd.Output()
	if ctx.Err() != nil {
		return "", nil, ctx.Err()
	} else if err != nil {
		return "", nil, fmt.Errorf("%w: %.300q", err, bytes.TrimSpace(stderr.Bytes()))
	}
	_, answer, _ := strings.Cut(strings.ReplaceAll(string(out), "\r\n", "\n"), "<idlegrid>\n")
	answer, _, isComplete := strings.Cut(answer, "\n</idlegrid>")
	if !isComplete {
		return "", nil, fmt.Errorf("unexpected output %.300q", out)
	}
	lines := strings.Split(answer, "\n")
	return lines[0], lines[1:], nil
}

type lockFile struct {
	R        struct{ Version string }
	Packages map[string]description
}

// readLock returns the zero value if the file does not exist.
func readLock(name string) (lock lockFile, err error) {
	if info, err := os.Stat(name); err == nil && (!info.Mode().IsRegular() || info.Size() > maxLockBytes) { // Opening a pipe would block.
		return lock, fmt.Errorf("%s is not a regular file of at most %d MiB", name, maxLockBytes>>20)
	}
	data, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return lock, nil
	} else if err != nil {
		return lock, err
	}
	if err := json.Unmarshal(bytes.TrimPrefix(data, []byte("\uFEFF")), &lock); err != nil {
		return lockFile{}, fmt.Errorf("read %s: %w", name, err)
	}
	return lock, nil
}

// description has the fields of a DESCRIPTION file, or of a package in renv.lock.
type description map[string]any

// findDescription reads the first line of each field. It returns nil if no library has the package.
func findDescription(libraries []string, pkg string) (description, error) {
	for _, library := range libraries {
		data, err := os.ReadFile(filepath.Join(library, pkg, "DESCRIPTION"))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return nil, err
		}
		d := description{}
		for line := range strings.Lines(string(data)) {
			name, value, _ := strings.Cut(line, ":")
			d[name] = strings.TrimSpace(value)
		}
		if d.field("Package") == pkg { // The file system may ignore case, but R does not.
			return d, nil
		}
	}
	return nil, nil
}

// field returns a text field, or "".
func (d description) field(name string) string {
	text, _ := d[name].(string)
	return text
}

func (d description) origin() string {
	source := strings.ToLower(d.field("Source") + " " + d.field("RemoteType"))
	repository := strings.ToLower(d.field("Repository"))
	switch {
	case strings.Contains(source, "github"):
		return "GitHub"
	case containsAny(source+" "+repository, "cran", "rspm", "p3m", "ppm") || d.field("Priority") == "recommended":
		return "" // RSPM, P3M and PPM are names of Posit's mirror.
	case strings.Contains(source+" "+repository, "bioc") || d["biocViews"] != nil:
		return "Bioconductor"
	case containsAny(source, "git", "bitbucket"):
		return "a Git repository"
	case repository != "":
		return "a repository other than CRAN"
	default:
		return "a local build"
	}
}

// condaVersion returns "" for a malformed version, which could otherwise change the meaning of a package specification.
func condaVersion(version string) string {
	if version == "" || !isDigit(rune(version[0])) || strings.Trim(version, "0123456789.-") != "" {
		return ""
	}
	return strings.ReplaceAll(version, "-", "_")
}
