package jobdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/yamlfile"
)

// maxLinks bounds the links in one path, which may form a cycle.
const maxLinks = 40

// Allowed is a folder from which a job may send files. Both paths are absolute.
type Allowed struct {
	named    string // as the submitter wrote it
	resolved string // without symbolic links
}

func resolveFolder(dir string) (f Allowed, err error) {
	if f.named, err = filepath.Abs(dir); err != nil {
		return f, err
	}
	if f.resolved, err = filepath.EvalSymlinks(f.named); err != nil {
		return f, err
	}
	info, err := os.Stat(f.resolved)
	if err == nil && !info.IsDir() {
		err = errors.New("it is not a folder")
	}
	return f, err
}

// Allow checks the folders into which a job's links may lead. Relative paths start at the current folder.
func Allow(dirs []string) (allowed []Allowed, err error) {
	for _, dir := range dirs {
		if dir == "" { // An unset shell variable must not allow the current folder.
			return nil, errors.New("cannot allow a folder with an empty name")
		}
		f, err := resolveFolder(dir)
		if err != nil {
			return nil, fmt.Errorf("cannot allow the folder %s: %s", dir, Cause(err))
		}
		allowed = append(allowed, f)
	}
	return allowed, nil
}

// openedFolder is a folder of a job. An os.Root opens every element of a path, which costs more than reading a small file, and
// most paths have the same parent as the one before.
type openedFolder struct {
	path string // with a final slash
	root *os.Root
}

func (f *openedFolder) close() error {
	if f == nil {
		return nil
	}
	return f.root.Close()
}

// parent returns the folder with a path that ends in a slash. Another goroutine may close it at any time.
func (d *Dir) parent(dir string) (*os.Root, error) {
	if last := d.last.Load(); last != nil && last.path == dir {
		return last.root, nil
	}
	root, err := throughLinks(d, strings.TrimSuffix(dir, "/"), openSubfolder)
	if err != nil {
		return nil, err
	}
	return root, d.last.Swap(&openedFolder{dir, root}).close()
}

// openSubfolder appends a dot, because OpenRoot would block on a named pipe.
func openSubfolder(root *os.Root, name string) (*os.Root, error) { return root.OpenRoot(name + "/.") }

// inRoot applies an operation to a path in the folder to which its links lead. The operation always goes through an os.Root, so a
// link that changes meanwhile cannot lead anywhere else.
func inRoot[T any](d *Dir, name string, operation func(*os.Root, string) (T, error)) (T, error) {
	if dir, base := path.Split(name); dir != "" && fs.ValidPath(name) {
		if parent, err := d.parent(dir); err == nil {
			if result, err := operation(parent, base); err == nil {
				return result, nil
			}
		}
	}
	return throughLinks(d, name, operation) // The path may be a link that leaves its parent. Errors also name the whole path.
}

// throughLinks is inRoot for the whole path.
func throughLinks[T any](d *Dir, name string, operation func(*os.Root, string) (T, error)) (T, error) {
	result, err := operation(d.job, name)
	if err == nil || !strings.HasSuffix(err.Error(), "path escapes from parent") { // Package os does not export this error.
		return result, err
	}
	folders, err := d.folders()
	if err != nil {
		return result, err
	}
	dir, inside, err := followLinks(folders, name)
	if err != nil {
		return result, err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return result, err
	}
	defer root.Close() // An open file outlives its root.
	return operation(root, inside)
}

// followLinks returns the folder to which a path in folders[0] leads, and the path inside it. filepath.EvalSymlinks would access
// other folders, and does not follow Windows junctions.
func followLinks(folders []Allowed, name string) (dir, inside string, err error) {
	current, elements, links := folders[0].resolved, strings.Split(name, "/"), 0
	for i, element := range elements {
		for pending := []string{element}; len(pending) > 0; {
			current, pending = filepath.Join(current, pending[0]), pending[1:]
			if k := slices.IndexFunc(folders, func(f Allowed) bool { return relativeTo(f.named, current) == "." }); k >= 0 {
				current = folders[k].resolved
			}
			if dir, inside = innermost(folders, current); dir == "" || inside == "." {
				continue
			}
			target, err := os.Readlink(current)
			if err != nil {
				continue // It is not a link. Any other error recurs when the file is opened.
			}
			if links++; links > maxLinks {
				return "", "", errors.New("too many levels of links")
			}
			current = filepath.Dir(current)
			if volume := filepath.VolumeName(target); filepath.IsAbs(target) {
				current, target = volume+string(filepath.Separator), target[len(volume):]
			}
			pending = append(strings.Split(filepath.ToSlash(target), "/"), pending...)
		}
		if dir == "" {
			return "", "", &outsideLinkError{link: strings.Join(elements[:i+1], "/"), target: current}
		}
	}
	return dir, filepath.ToSlash(inside), nil
}

// innermost returns the deepest folder that contains a path, or "", and the path inside it.
func innermost(folders []Allowed, name string) (dir, inside string) {
	for _, f := range folders {
		if relative := relativeTo(f.resolved, name); relative != "" && len(f.resolved) > len(dir) {
			dir, inside = f.resolved, relative
		}
	}
	return dir, inside
}

// relativeTo returns a path relative to dir, or "" if it is outside.
func relativeTo(dir, name string) string {
	if relative, err := filepath.Rel(dir, name); err == nil && filepath.IsLocal(relative) {
		return relative
	}
	return ""
}

// MayBeLink reports whether an entry is a symbolic link or, like a Windows junction, irregular.
func MayBeLink(e fs.DirEntry) bool { return e.Type()&(fs.ModeSymlink|fs.ModeIrregular) != 0 }

// outsideLinkError is a link that leads neither into the job's folder nor into an allowed one.
type outsideLinkError struct{ link, target string }

func (e *outsideLinkError) Error() string {
	return fmt.Sprintf("needs the link %s, which leaves the job's folder", yamlfile.Clip(e.link))
}

func (e *outsideLinkError) fault() error {
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "%w", e),
		"to send files from there, pass --allow with a folder that is or contains %s", yamlfile.OneLine(e.target))
}

// IsOutsideLink reports whether an error is about a link that leads neither into the job's folder nor into an allowed one.
func IsOutsideLink(err error) bool {
	_, ok := errors.AsType[*outsideLinkError](err)
	return ok
}
