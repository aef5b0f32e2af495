package userfolder

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/agent/peer/durable"
	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

// target is the folder that Collect writes to. The paths in it are chosen by the PCs, so they are untrusted.
type target struct {
	root *os.Root
	dir  string // absolute
	temp string // the name of the file that is being written
	// effects has the folders into which files were written, by their paths.
	effects map[string]folders.Delivery

	windows  bool
	markers  map[string]string      // see markerOf
	isResult func(name string) bool // reports whether the results have a file or folder at a path
	backups  *undo.Backups
	reserved []string // the results folder's own files and folders, as lower-case paths that end in a slash
	table    string   // like an entry of reserved, or empty
}

func openTarget(dir string, from *results.Folder, files fileList, table string) (*target, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	effects := map[string]folders.Delivery{".": effectOn(dir)}
	if err := os.MkdirAll(dir, os.ModePerm); err != nil { //nolint:gosec // The user's umask decides.
		return nil, err
	}
	t := &target{dir: dir, effects: effects, temp: from.ExportTempName(), windows: from.System == "windows", markers: map[string]string{}, backups: from.Backups()}
	t.isResult = func(name string) bool {
		return files.at(from.PathKey(name)) != nil || files.below(from.PathKey(name)) != nil
	}
	if below, err := filepath.Rel(dir, from.Dir()); err == nil { // Otherwise it is on another drive.
		for _, name := range results.OwnNames() {
			t.reserved = append(t.reserved, strings.ToLower(path.Join(filepath.ToSlash(below), name))+"/")
		}
	}
	if table != "" {
		if table, err = filepath.Abs(table); err != nil {
			return nil, err
		}
		if inside, err := filepath.Rel(dir, table); err == nil {
			t.table = strings.ToLower(filepath.ToSlash(inside)) + "/"
		}
	}
	t.root, err = os.OpenRoot(dir)
	return t, err
}

// pathOf returns the absolute form of a path that inspect has accepted.
func (t *target) pathOf(name string) string { return filepath.Join(t.dir, filepath.FromSlash(name)) }

// isOnSearchPath reports whether the user's shell would find programs in a folder, which need not exist yet.
func (t *target) isOnSearchPath(folder string) bool {
	folder = t.pathOf(folder)
	info, statErr := os.Stat(folder)
	searched := filepath.SplitList(os.Getenv("PATH"))
	if home, err := os.UserHomeDir(); err == nil { // A login adds it once it exists.
		searched = append(searched, filepath.Join(home, "bin"))
	}
	return slices.ContainsFunc(searched, func(entry string) bool {
		absolute, _ := filepath.Abs(entry) // It fails only without a current folder, in which no program can be found.
		other, err := os.Stat(absolute)
		return absolute == folder || statErr == nil && err == nil && os.SameFile(info, other)
	})
}

// obstacle is a file, folder or link that keeps a result from its path.
type obstacle struct{ path, reason string }

// inspect returns the regular file at a path, or the obstacle to writing one. Both are nil if the path is free.
func (t *target) inspect(name string) (fs.FileInfo, *obstacle, error) {
	for end := range len(name) + 1 {
		if end < len(name) && name[end] != '/' {
			continue
		}
		at, isLast := name[:end], end == len(name)
		info, err := t.root.Lstat(at)
		if err != nil {
			return nil, nil, durable.IgnoreMissing(err)
		}
		var reason string
		switch isLink := info.Mode()&(fs.ModeSymlink|fs.ModeIrregular) != 0; { // A Windows junction is irregular.
		case isLast && info.Mode().IsRegular():
			return info, nil, nil
		case isLast && info.IsDir():
			reason = fmt.Sprintf("the folder %.200q is in the way", at)
		case isLast && isLink:
			reason = fmt.Sprintf("the link %.200q is in the way", at)
		case isLink:
			if reason, err = t.checkLink(at, name[end:]); err != nil {
				return nil, nil, err
			}
		case !info.IsDir():
			reason = fmt.Sprintf("the file %.200q is in the way", at)
		}
		if reason != "" {
			return nil, &obstacle{at, reason}, nil
		}
	}
	return nil, nil, nil
}

// checkLink returns why the path link+rest must not be followed, or "".
func (t *target) checkLink(link, rest string) (string, error) {
	// Package os exports no error for a link that leaves the root, so any failure counts as one.
	if info, err := t.root.Stat(link); err != nil || !info.IsDir() {
		return fmt.Sprintf("the link %.200q is not a relative link to a folder inside the target folder", link), nil //nolint:nilerr // See above.
	}
	base, baseErr := filepath.EvalSymlinks(t.dir)
	destination, linkErr := filepath.EvalSymlinks(t.pathOf(link))
	relative, err := filepath.Rel(base, destination)
	if err := cmp.Or(baseErr, linkErr, err); err != nil {
		return "", err
	}
	if reason := t.protection(path.Join(filepath.ToSlash(relative), rest)); reason != "" {
		return fmt.Sprintf("the link %.200q leads to %.200q, and %s", link, relative, reason), nil
	}
	return "", nil
}

// write gives a file its name only when it is complete, and returns its digest.
func (t *target) write(name string, content record.Content, executable bool) (jobs.Digest, error) {
	if err := t.makeFolder(path.Dir(name)); err != nil {
		return jobs.Digest{}, err
	}
	temp, sum := path.Join(path.Dir(name), t.temp), sha256.New()
	if err := t.remove(temp); err != nil {
		return jobs.Digest{}, err
	}
	w, err := t.root.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, undo.TempPermissions(t.pathOf(name), results.FilePermissions(executable)))
	if err != nil {
		return jobs.Digest{}, err
	}
	_, err = content.WriteTo(io.MultiWriter(w, sum))
	if err = errors.Join(err, w.Close()); err == nil {
		err = t.backups.Replace(t.pathOf(temp), t.pathOf(name))
	}
	if err != nil {
		return jobs.Digest{}, errors.Join(err, durable.IgnoreMissing(t.root.Remove(temp)))
	}
	return jobs.Digest(sum.Sum(nil)), nil
}

// remove deletes a temporary file or an empty folder.
func (t *target) remove(name string) error {
	return durable.IgnoreMissing(durable.RetryWhileOpen(func() error { return t.root.Remove(name) }))
}

// isEmptyFolder is false for a link to a folder.
func (t *target) isEmptyFolder(name string) (bool, error) {
	if info, err := t.root.Lstat(name); err != nil || !info.IsDir() {
		return false, durable.IgnoreMissing(err)
	}
	folder, err := t.root.Open(name)
	if err != nil {
		return false, err
	}
	defer folder.Close() // It is only read.
	if _, err = folder.Readdirnames(1); errors.Is(err, io.EOF) {
		return true, nil
	}
	return false, err
}

// effectOn returns the effect of writing into a folder now.
func effectOn(dir string) folders.Delivery {
	if _, err := os.Stat(dir); err != nil {
		return folders.Created
	} else if folders.IsEmpty(os.DirFS(dir), ".") {
		return folders.Filled
	}
	return folders.Untouched
}

// makeFolder creates a folder with its parents, and remembers the effect on each.
func (t *target) makeFolder(name string) error {
	for dir := name; ; dir = path.Dir(dir) {
		if _, isKnown := t.effects[dir]; isKnown { // That is always so for the target itself.
			break
		}
		if t.effects[dir] = effectOn(t.pathOf(dir)); t.effects[dir] != folders.Created {
			break
		}
	}
	return t.root.MkdirAll(name, os.ModePerm)
}
