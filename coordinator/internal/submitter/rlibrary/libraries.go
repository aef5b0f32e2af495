package rlibrary

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"idlegrid/jobs/tempdir"
)

const (
	queryTimeout = 20 * time.Second
	// query prints R's version, platform and library folders. The marks separate them from any output of the user's profile.
	query = `writeLines(c("<idlegrid>", as.character(getRversion()), R.version$platform, enc2utf8(.libPaths()), "</idlegrid>"), useBytes = TRUE)` + "\n"
)

var (
	choosesLibrary = regexp.MustCompile(`(?m)^[^#\n]*(\.libPaths\([^)]|\blib\.loc *=|packrat/init\.R|\brenv::(load|activate|use)\()`)
	activatesRenv  = regexp.MustCompile(`(?m)^[^#\n]*renv/activate\.R`)
	choosesProfile = regexp.MustCompile(`(?m)^[^#\n]*\bR_PROFILE`)
)

// ChoosesLibrary reports whether R code names a folder of packages, so that Installed may describe other packages than it loads.
func ChoosesLibrary(code string) bool { return choosesLibrary.MatchString(code) }

// libraries describes where Rscript finds packages.
type libraries struct {
	version, platform string
	folders           []string // in the order of the search; the last is R's own
	lacksRenvLibrary  bool     // the project uses renv, but its library was not found
	doubt             string   // see Installation
}

// findLibraries asks Rscript in the project's folder. R then reads the project's .Renviron, which is data, and the user's own profile.
// It does not run the project's .Rprofile, so the library that renv activates there is searched for instead.
func findLibraries(ctx context.Context, projectDir string) (l libraries, err error) {
	profile, hasProfile, profileErr := readProjectFile(filepath.Join(projectDir, ".Rprofile"))
	variables, _, variablesErr := readProjectFile(filepath.Join(projectDir, ".Renviron"))
	if err := cmp.Or(profileErr, variablesErr); err != nil {
		return l, err
	}
	var options []string
	namesProfile := choosesProfile.Match(variables)
	if hasProfile = hasProfile && os.Getenv("R_PROFILE_USER") == ""; namesProfile {
		options = []string{"--no-init-file", "--no-site-file"}
	} else if hasProfile { // It takes the place of the user's.
		options = []string{"--no-init-file"}
	}
	if l, err = askR(ctx, projectDir, options); err != nil {
		return l, err
	}
	if hasProfile && activatesRenv.Match(profile) {
		l.useRenv(projectDir)
	}
	if namesProfile {
		l.doubt = ".Renviron chooses a profile"
	} else if hasProfile && choosesLibrary.Match(profile) {
		l.doubt = ".Rprofile chooses its own R library"
	}
	return l, nil
}

// useRenv replaces the folders by the project's library and R's own, as renv does.
func (l *libraries) useRenv(projectDir string) {
	root := cmp.Or(os.Getenv("RENV_PATHS_LIBRARY"), filepath.Join("renv", "library"))
	if !filepath.IsAbs(root) {
		root = filepath.Join(projectDir, root)
	}
	own := path.Join("R-"+strings.TrimSuffix(l.version, path.Ext(l.version)), l.platform)
	for _, pattern := range []string{path.Join("*", own), own} { // With R 4.4 or later, a folder for the operating system comes first.
		if found, err := fs.Glob(os.DirFS(root), pattern); err == nil && len(found) == 1 {
			l.folders = []string{filepath.Join(root, found[0]), l.folders[len(l.folders)-1]}
			return
		}
	}
	l.lacksRenvLibrary, l.doubt = true, ".Rprofile activates renv, but "+filepath.ToSlash(root)+" has no library for your R"
}

func askR(ctx context.Context, projectDir string, options []string) (l libraries, err error) {
	program, err := exec.LookPath("Rscript")
	if err != nil {
		return l, err
	}
	dir, err := tempdir.New("", "r")
	if err != nil {
		return l, err
	}
	defer func() { err = errors.Join(err, dir.Remove()) }()
	// A file avoids the quoting of Rscript -e, which differs on Windows.
	script, err := filepath.Abs(filepath.Join(dir.Path, "query.R"))
	if err != nil {
		return l, err
	}
	if err := os.WriteFile(script, []byte(query), 0o600); err != nil {
		return l, err
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, program, append(options, "--default-packages=NULL", script)...)
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = projectDir, &stderr, time.Second
	out, err := cmd.Output()
	if ctx.Err() != nil {
		return l, ctx.Err()
	} else if err != nil {
		return l, fmt.Errorf("%w: %.300q", err, bytes.TrimSpace(stderr.Bytes()))
	}
	_, answer, _ := strings.Cut(strings.ReplaceAll(string(out), "\r\n", "\n"), "<idlegrid>\n")
	answer, _, isComplete := strings.Cut(answer, "\n</idlegrid>")
	lines := strings.Split(answer, "\n")
	if !isComplete || len(lines) < 3 {
		return l, fmt.Errorf("unexpected output %.300q", out)
	}
	return libraries{version: lines[0], platform: lines[1], folders: lines[2:]}, nil
}
