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
	// query prints the fields of libraries, between marks that separate them from any output of the user's profile. It applies the
	// project's .Renviron and relative libraries only after R has started, because some variables make R run a file at its start. For
	// the same reason, it loads no package after it has added those libraries.
	query = `local({
	setwd(Sys.getenv("IDLEGRID_PROJECT"))
	named <- function() unlist(strsplit(Sys.getenv(c("R_LIBS", "R_LIBS_USER")), .Platform$path.sep))
	applied <- grep("^([/~\\\\]|.:)", named(), value = TRUE)
	if (nzchar(Sys.getenv("IDLEGRID_RENVIRON"))) readRenviron(".Renviron")
	cache <- tryCatch(file.path(tools::R_user_dir("renv", "cache"), "library"), error = function(e) "")
	standard <- normalizePath(c(applied, .Library.site, .Library), "/", mustWork = FALSE)
	fromProfile <- .libPaths()[cumsum(.libPaths() %in% standard) == 0]
	if (!all(named() %in% applied)) .libPaths(c(fromProfile, vapply(named(), .expand_R_libs_env_var, ""), .libPaths()))
	renv <- Sys.getenv(c("RENV_PROFILE", "RENV_PATHS_LIBRARY", "RENV_PATHS_LIBRARY_ROOT"))
	answer <- c(as.character(getRversion()), R.version$platform, renv[1], path.expand(c(renv[2:3], cache)), .libPaths())
	writeLines(c("<idlegrid>", enc2utf8(answer), "</idlegrid>"), useBytes = TRUE)
})
`
	queryFields = 6 // before the folders
)

var (
	choosesLibrary = regexp.MustCompile(`(?m)^[^#\n]*(\.libPaths\([^)]|\blib\.loc *=|packrat/init\.R|\brenv::(load|activate|use)\(|\bRENV_(PROFILE|PATHS_LIBRARY))`)
	activatesRenv  = regexp.MustCompile(`(?m)^[^#\n]*renv/activate\.R`)
	namesProfile   = regexp.MustCompile(`(?m)^[^#\n]*\.Rprofile`)
	choosesProfile = regexp.MustCompile(`(?m)^[^#\n]*\bR_PROFILE`)
)

// ChoosesLibrary reports whether R code names a folder of packages, so that Installed may describe other packages than it loads.
func ChoosesLibrary(code string) bool { return choosesLibrary.MatchString(code) }

// Project describes how Rscript is started.
type Project struct {
	Dir                        string
	SkipsProfile, SkipsEnviron bool // as with --vanilla
}

// libraries describes where Rscript finds packages.
type libraries struct {
	version, platform string
	// These are renv's variables, and the folder in which it keeps the libraries of projects that are packages.
	renvProfile, renvLibrary, renvRoot, renvCache string

	folders          []string // in the order of the search; the last is R's own
	lacksRenvLibrary bool     // the project uses renv, but its library was not found
	doubt            string   // see Installation
}

// findLibraries asks Rscript in an empty folder, so that it runs the user's own profile, but no code of the project. The library that
// renv activates in the project's .Rprofile is searched for instead.
func (p Project) findLibraries(ctx context.Context) (l libraries, err error) {
	if p.Dir, err = filepath.Abs(p.Dir); err != nil {
		return l, err
	}
	profile, hasProfile, profileErr := readProjectFile(filepath.Join(p.Dir, ".Rprofile"))
	variables, hasVariables, variablesErr := readProjectFile(filepath.Join(p.Dir, ".Renviron"))
	if err := cmp.Or(profileErr, variablesErr); err != nil {
		return l, err
	}
	var options []string
	if p.SkipsEnviron {
		options = []string{"--no-environ"}
	}
	env := []string{"IDLEGRID_PROJECT=" + p.Dir}
	if hasVariables && !p.SkipsEnviron && os.Getenv("R_ENVIRON_USER") == "" { // The project's file replaces the user's.
		env = append(env, "IDLEGRID_RENVIRON=1", "R_ENVIRON_USER="+os.DevNull)
	} else {
		variables = nil
	}
	if named := os.Getenv("R_PROFILE_USER"); p.SkipsProfile || named != "" && named != ".Rprofile" {
		profile, hasProfile = nil, false
	}
	if p.SkipsProfile || hasProfile && !namesProfile.Match(profile) { // The project's profile replaces the user's, unless it sources that.
		options = append(options, "--no-init-file")
	}
	if l, err = askR(ctx, env, options); err != nil {
		return l, err
	}
	if activatesRenv.Match(profile) {
		err = l.useRenv(p.Dir)
	}
	if choosesProfile.Match(variables) && !p.SkipsProfile {
		l.doubt = ".Renviron chooses a profile"
	} else if choosesLibrary.Match(profile) {
		l.doubt = ".Rprofile chooses its own R library"
	}
	return l, err
}

// useRenv replaces the folders by the project's library and R's own, as renv does.
func (l *libraries) useRenv(projectDir string) error {
	chosen, _, err := readProjectFile(filepath.Join(projectDir, "renv", "profile"))
	if err != nil {
		return err
	}
	var profile string
	if name := cmp.Or(l.renvProfile, strings.TrimSpace(string(chosen))); name != "" && name != "default" {
		profile = filepath.Join("profiles", name, "renv")
	}
	type place struct{ root, glob string }
	shared := filepath.Base(projectDir) + "-????????" // A hash of the project's path ends its name.
	places := []place{{filepath.Join("renv", profile, "library"), "."}, {filepath.Join(l.renvCache, profile), shared}}
	if l.renvLibrary != "" {
		places = []place{{filepath.Join(l.renvLibrary, profile), "."}}
	} else if l.renvRoot != "" {
		places = []place{{filepath.Join(l.renvRoot, profile), shared}}
	}
	own := path.Join("R-"+strings.TrimSuffix(l.version, path.Ext(l.version)), l.platform)
	for _, p := range places {
		if !filepath.IsAbs(p.root) {
			p.root = filepath.Join(projectDir, p.root)
		}
		for _, system := range []string{"*", "."} { // With R 4.4 or later, a folder for the operating system comes first.
			if found, err := fs.Glob(os.DirFS(p.root), path.Join(p.glob, system, own)); err == nil && len(found) == 1 {
				l.folders = []string{filepath.Join(p.root, found[0]), l.folders[len(l.folders)-1]}
				return nil
			}
		}
	}
	l.lacksRenvLibrary, l.doubt = true, ".Rprofile activates renv, but its library for your R was not found"
	return nil
}

// askR runs the query. env has its variables.
func askR(ctx context.Context, env, options []string) (l libraries, err error) {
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
	if err := os.WriteFile(filepath.Join(dir.Path, "query.R"), []byte(query), 0o600); err != nil {
		return l, err
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, program, append(options, "--default-packages=NULL", "query.R")...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = dir.Path, &stderr, time.Second
	out, err := cmd.Output()
	if ctx.Err() != nil {
		return l, ctx.Err()
	} else if err != nil {
		return l, fmt.Errorf("%w: %.300q", err, bytes.TrimSpace(stderr.Bytes()))
	}
	_, answer, _ := strings.Cut(strings.ReplaceAll(string(out), "\r\n", "\n"), "<idlegrid>\n")
	answer, _, isComplete := strings.Cut(answer, "\n</idlegrid>")
	lines := strings.Split(answer, "\n")
	if !isComplete || len(lines) <= queryFields {
		return l, fmt.Errorf("unexpected output %.300q", out)
	}
	return libraries{
		version: lines[0], platform: lines[1], renvProfile: lines[2], renvLibrary: lines[3], renvRoot: lines[4], renvCache: lines[5],
		folders: lines[queryFields:],
	}, nil
}
