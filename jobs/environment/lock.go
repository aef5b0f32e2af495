package environment

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/environment/internal/pypi"
	"idlegrid/jobs/lazy"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/smallfile"
	"idlegrid/jobs/textfile"
)

const (
	lockVersion = 1
	// maxLockSize bounds a lock file, in bytes. A package takes about 400.
	maxLockSize = 16 << 20
	// solutionLifetime is how long a job without a lock file reuses another job's solution. Reuse also saves the
	// upload and the installation, because the packages are the same.
	solutionLifetime = 7 * 24 * time.Hour
)

// lockFile is the JSON format of a job's lock file and of a cached solution.
type lockFile struct {
	Version   int                        `json:"version"`
	Packages  []string                   `json:"packages"`
	Channels  []string                   `json:"channels"`
	Pip       []string                   `json:"pip"` // the entries that conda packages meet; nil in older files
	Platforms map[string][]lockedPackage `json:"platforms"`
}

// lockedPackage uses the keys of conda's package records.
type lockedPackage struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	File    string `json:"fn"`
	URL     string `json:"url"`
	SHA256  string `json:"sha256"`
	Size    int64  `json:"size"`

	NoPython bool   `json:"no_python,omitempty"` // it does not depend on Python
	Project  string `json:"project,omitempty"`   // the pip project that it provides in place of a namesake
}

var packageFileName = lazy.Regexp(`^\w[\w.+!-]*\.(conda|tar\.bz2)$`)

// asPackage validates the record and returns it without a Path.
func (p lockedPackage) asPackage() (Package, error) {
	digest, err := jobs.ParseDigest(p.SHA256)
	if err != nil || p.Size <= 0 || !packageFileName().MatchString(p.File) {
		return Package{}, fmt.Errorf("package %q lacks a valid file name, size or SHA-256", p.File)
	}
	return Package{Name: p.File, Blob: jobs.Blob{Digest: digest, Size: p.Size}}, nil
}

func checkPackages(packages []lockedPackage) error {
	if len(packages) == 0 {
		return errors.New("the package list is empty")
	}
	for _, p := range packages {
		if _, err := p.asPackage(); err != nil {
			return err
		}
	}
	return nil
}

// versionOf returns the version of the named package, or "" if it is absent.
func versionOf(packages []lockedPackage, name string) string {
	name = pypi.Normalize(name)
	for _, p := range packages {
		if pypi.Normalize(p.Name) == name {
			return p.Version
		}
	}
	return ""
}

func (r *resolver) emptyLock(pip []string) *lockFile {
	return &lockFile{
		Version: lockVersion, Packages: redactAll(r.specs), Channels: redactAll(r.channels), Pip: pip, Platforms: map[string][]lockedPackage{},
	}
}

// matches reports whether a lock file was written for this request.
func (r *resolver) matches(lock *lockFile) bool {
	if !slices.Equal(redactAll(lock.Packages), redactAll(r.specs)) || !slices.Equal(redactAll(lock.Channels), redactAll(r.channels)) {
		return false
	}
	if lock.Pip != nil {
		return slices.Equal(lock.Pip, r.pipIdentity())
	}
	for platform, packages := range lock.Platforms {
		if !r.meetsPipByName(platform, packages) {
			return false
		}
	}
	return true
}

// lock returns a solution for every requested platform and updates the lock file. Platforms already locked keep their versions.
func (r *resolver) lock(ctx context.Context) (*lockFile, error) {
	lock, isOutdated := r.emptyLock(r.pipIdentity()), false
	switch existing, err := readLock(r.LockFile); {
	case r.LockFile == "", errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "cannot read the lock file %s: %w", r.LockFile, err),
			"restore it, or delete it to choose package versions again")
	case r.matches(existing):
		lock.Platforms = existing.Platforms
	default:
		r.notify(notice.Infof("the packages or channels have changed since %s was written", r.LockFile))
		isOutdated = true
	}
	changed := false
	for _, platform := range r.platforms {
		if lock.Platforms[platform] != nil {
			continue
		}
		packages, err := r.solve(ctx, platform)
		if err != nil {
			return nil, err
		}
		if err := r.checkExportIsComplete(platform, packages, lock.Platforms[DefaultPlatform]); err != nil {
			return nil, err
		}
		r.reportExport(platform, packages)
		r.reportPip(platform, packages)
		lock.Platforms[platform], changed = packages, true
	}
	if isOutdated && r.BackUp != nil {
		if err := r.BackUp(r.LockFile); err != nil {
			return nil, err
		}
	}
	if changed && r.LockFile != "" {
		// A job in a read-only folder can still run.
		if err := lock.write(r.LockFile); err != nil {
			r.notify(notice.Warningf("package versions are not locked: %v", err))
		} else {
			r.notify(notice.Detailf("wrote %s", r.LockFile))
		}
	}
	return lock, nil
}

// cachedSolution returns a recent solution of the conda specs and the given pip entries, or calls solve. A damaged cache entry is
// replaced.
func (r *resolver) cachedSolution(platform string, pip []string, solve func() ([]lockedPackage, error)) ([]lockedPackage, error) {
	lock, path := r.emptyLock(pip), r.solutionPath(platform, r.specs, pip)
	if isYoungerThan(path, solutionLifetime) {
		if cached, err := readLock(path); err == nil && cached.Platforms[platform] != nil {
			return cached.Platforms[platform], nil
		}
	}
	packages, err := solve()
	if err != nil {
		return nil, err
	}
	lock.Platforms[platform] = packages
	return packages, lock.write(path)
}

// solutionPath returns the cache entry for some conda specs. details distinguish the entries for the same specs.
func (r *resolver) solutionPath(platform string, specs, details []string) string {
	key := fmt.Appendf(nil, "%q %q %s %q", redactAll(specs), redactAll(r.channels), platform, baselineVariables(platform))
	for _, detail := range details {
		key = fmt.Appendf(key, " %q", detail)
	}
	return filepath.Join(r.Cache, "solutions", jobs.DigestOf(key).String()+".json")
}

// readLockText reads a lock file, which may come from a project of someone else.
func readLockText(path string) ([]byte, error) {
	if info, err := os.Stat(path); err != nil {
		return nil, err
	} else if !info.Mode().IsRegular() { // Opening a pipe would block.
		return nil, errors.New("it is not a regular file")
	}
	text, err := smallfile.Head(path, maxLockSize+1)
	if len(text) > maxLockSize {
		return nil, fmt.Errorf("it has more than %d MiB", maxLockSize>>20)
	}
	return text, err
}

func readLock(path string) (*lockFile, error) {
	text, err := readLockText(path)
	if err != nil {
		return nil, err
	}
	var lock lockFile
	if err := json.Unmarshal(textfile.Decode(text), &lock); err != nil {
		return nil, err
	}
	if lock.Version != lockVersion {
		return nil, fmt.Errorf("its format version is %d, expected %d", lock.Version, lockVersion)
	}
	if len(lock.Platforms) == 0 {
		return nil, errors.New("it lists no platforms")
	}
	for _, packages := range lock.Platforms {
		if err := checkPackages(packages); err != nil {
			return nil, err
		}
	}
	return &lock, nil
}

func (l *lockFile) write(path string) error {
	return writeAtomically(path, func(w io.Writer) error {
		encoder := json.NewEncoder(w)
		encoder.SetIndent("", "  ")
		encoder.SetEscapeHTML(false)
		return encoder.Encode(l)
	})
}

// writeAtomically replaces path only if write succeeds, so that concurrent readers never see a partial file.
func writeAtomically(path string, write func(io.Writer) error) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(path), ".partial-*")
	if err != nil {
		return err
	}
	perm := fs.FileMode(0o644)
	if old, err := os.Stat(path); err == nil {
		perm = old.Mode().Perm()
	}
	if err = errors.Join(write(f), f.Chmod(perm), f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}
