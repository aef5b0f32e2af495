// Package environment turns a job's package requirements into the exact files that agents install: conda packages in
// link order, followed by Python wheels.
//
// It runs on the submitter's machine. micromamba solves the requirements once, a lock file records the solution, and
// packages are downloaded into a cache shared by all of the user's jobs. With a matching lock file and a full cache,
// neither micromamba nor a network is needed. This package installs nothing and runs no code from any package.
package environment

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/environment/internal/pypi"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/notice"
)

// Request lists what a job needs.
type Request struct {
	Packages  []string // conda match specs, such as python=3.12
	Channels  []string // in order of priority; conda-forge is added unless "nodefaults" is listed
	Pip       []string // pip requirements; each is met by a wheel of the project, or else by a conda package
	Wheels    []string // paths of local .whl files
	Platforms []string // conda platform names; empty means DefaultPlatform

	// Constraints are pip requirements that limit the versions of projects without asking for them.
	Constraints []string

	// Positions locates the entries above in the files that ParseFiles read. IncludedFrom names the file of each entry that is not
	// in the main one. Notes describe skipped entries. Resolve uses none of them.
	Positions    map[string]Position
	IncludedFrom map[string]string
	Notes        []string
}

// Position is a place in a file. Both numbers start at 1.
type Position struct{ Line, Column int }

// Options configures Resolve.
type Options struct {
	LockFile string // read if it matches the request, written otherwise; optional
	Cache    string // folder for downloads and solutions; empty means idlegrid/packages in the user's cache folder
	Download bool   // if false, conda packages are not downloaded and have no Path
	// CacheAttempts also caches failures to solve, for a day. It is for callers that fall back to another request.
	CacheAttempts bool
	// Notify receives progress and warnings. It is optional.
	Notify func(notice.Notice)
	// BackUp saves LockFile before the versions in it are replaced. After an error, that file stays. It is optional.
	BackUp func(path string) error
}

// Set is the environment for one platform.
type Set struct {
	Platform string
	Packages []Package // in link order, wheels last
	// Private is set if a conda package comes from a channel that is not known to be public.
	Private bool
	// Namesakes lists the pip projects whose conda packages are not Python packages, and so may be other software.
	Namesakes []string
	// Versions has the version of each conda package, by name.
	Versions map[string]string
	// Requested has the sorted names of the conda packages that the request asks for, without their dependencies.
	Requested []string
}

// Package is a conda package or a wheel.
type Package struct {
	Name string // the file name, ending in .conda, .tar.bz2 or .whl
	Path string // the local file
	Blob jobs.Blob
}

// SolveError reports an entry of a Request that cannot be satisfied. Its kind is jobs.Invalid.
type SolveError struct {
	Spec    string // the entry exactly as in the Request; empty if no single entry is at fault
	Message string // may have several lines
	Hint    string

	conflict *conflict // nil unless the solver has found one
}

// Error returns the message without the hint.
func (e *SolveError) Error() string { return e.Message }

// As exposes the kind and the hint to jobs.KindOf and jobs.HintOf.
func (e *SolveError) As(target any) bool {
	kind, ok := target.(**jobs.Error)
	if ok {
		*kind = &jobs.Error{Kind: jobs.Invalid, Hint: e.Hint, Err: errors.New(e.Message)}
	}
	return ok
}

// Resolve returns one Set for each requested platform, sorted by platform. It fails if any of them cannot be solved.
// After a download it trims the cache, so the packages' paths are valid for a day.
func Resolve(ctx context.Context, request Request, options Options) ([]Set, error) {
	r, err := newResolver(request, options)
	if err != nil {
		return nil, err
	}
	solved, err := r.lock(ctx)
	if err != nil {
		return nil, err
	}
	r.warnIfPythonDiffers(solved)
	var sets []Set
	for _, platform := range r.platforms {
		packages := solved.Platforms[platform]
		wheels, err := selectWheels(r.wheels, platform, versionOf(packages, "python"))
		if err != nil {
			return nil, err
		}
		if err := r.checkWheelVersions(wheels, pypi.Target{Platform: platform, Python: versionOf(packages, "python")}); err != nil {
			return nil, err
		}
		files, err := r.fetchAll(ctx, platform, packages)
		if err != nil {
			return nil, err
		}
		for _, w := range wheels {
			files = append(files, w.Package)
		}
		sets = append(sets, Set{
			Platform: platform, Packages: files, Private: slices.ContainsFunc(packages, lockedPackage.isPrivate), Namesakes: r.namesakes(platform, packages),
			Versions: versionsOf(packages), Requested: r.requested(platform, packages),
		})
	}
	r.reportOtherVersions(sets)
	if r.downloaded {
		if err := trimCache(r.Cache, maxCacheBytes, time.Now()); err != nil {
			r.notify(notice.Warningf("cannot trim the package cache: %v", err))
		}
	}
	return sets, nil
}

// resolver is a validated request with its defaults filled in.
type resolver struct {
	Options
	specs     []string // sorted
	channels  []string
	platforms []string // sorted
	wheels    []wheel
	pip       []pipEntry

	downloaded bool   // the cache has grown
	solving    string // the platform of the last progress message
}

func newResolver(request Request, options Options) (*resolver, error) {
	r := &resolver{Options: options, platforms: sortedSet(request.Platforms)}
	if r.Cache == "" {
		base, err := os.UserCacheDir()
		if err != nil {
			return nil, fmt.Errorf("find a folder for the package cache: %w", err)
		}
		r.Cache = filepath.Join(base, "idlegrid", "packages")
	}
	if len(r.platforms) == 0 {
		r.platforms = []string{DefaultPlatform}
	}
	for _, platform := range r.platforms {
		if err := checkPlatform(platform); err != nil {
			return nil, err
		}
	}
	var err error
	if r.specs, err = condaSpecs(request); err != nil {
		return nil, err
	}
	if r.pip, err = parsePip(request); err != nil {
		return nil, err
	}
	if r.wheels, err = lists.TryMap(sortedSet(request.Wheels), readWheel); err != nil {
		return nil, err
	}
	for _, channel := range request.Channels {
		if err := checkChannel(channel); err != nil {
			return nil, err
		}
	}
	if slices.Contains(request.Channels, "defaults") {
		r.notify(notice.Infof("using %s for the channel \"defaults\"", defaultChannel))
	}
	r.channels = condaChannels(request.Channels)
	return r, nil
}

func (o *Options) notify(n notice.Notice) {
	if o.Notify != nil {
		o.Notify(n)
	}
}

// logList reports items after a heading, unless there are none.
func (r *resolver) logList(newf func(string, ...any) notice.Notice, heading string, items []string) {
	if len(items) > 0 {
		r.notify(newf("%s: %s", heading, strings.Join(sortedSet(items), ", ")))
	}
}

func (r *resolver) warnIfPythonDiffers(solved *lockFile) {
	var versions, described []string
	for _, platform := range r.platforms {
		version := minorVersion(versionOf(solved.Platforms[platform], "python"))
		versions = append(versions, version)
		described = append(described, version+" on "+platform)
	}
	if len(sortedSet(versions)) > 1 {
		r.notify(notice.MayDiffer.Newf("Python versions differ (%s); pin one, such as python=%s", strings.Join(described, ", "), versions[0]))
	}
}

func sortedSet(items []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(items)))
}
