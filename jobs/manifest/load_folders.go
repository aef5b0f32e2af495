package manifest

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"idlegrid/jobs/internal/lazy"
	"idlegrid/jobs/yamlfile"
)

const (
	// maxFoundFolderBytes bounds the names of the empty folders that a job gets without naming them, because a manifest is small.
	maxFoundFolderBytes = 2048
	// maxFolderDepth bounds the search for empty folders.
	maxFolderDepth = 4
)

// createsFolder matches a statement that creates a folder, in a shell, Python or R.
var createsFolder = lazy.Regexp(`[^;&\n]*(mkdir|makedirs|dir\.create)[^;&\n]*`)

// stringOrComment matches a string as its first group, or a comment.
var stringOrComment = lazy.Regexp(`("[^"\n]*"|'[^'\n]*')|(?:^|[\s;])#.*`)

// endsPathIn reports whether name is the whole last element of a path in text.
func endsPathIn(text, name string) bool {
	return strings.Contains(text, name) &&
		regexp.MustCompile(`(^|[^\pL\pN_.-])`+regexp.QuoteMeta(strings.ToValidUTF8(name, "\ufffd"))+`/?($|[\s"'),}|>\\]|\.mkdir)`).MatchString(text)
}

// emptyFolder is an empty folder that an entry of inputs names or contains.
type emptyFolder struct {
	name  string
	item  yamlfile.Field
	alone bool // the entry names no file
}

// folders decides which folders exist in a unit without any input: those that job.yaml names, and the project's empty ones.
func (l *loader) folders(f yamlfile.Field) {
	l.detectOutputFolders()
	var named, found []string
	for _, item := range l.oneOrMany(f) {
		if name, ok := l.path(item); ok && l.requireNative(item) && l.checkFolderName(item, name) {
			named = append(named, name)
		}
	}
	for _, e := range l.emptyFolders {
		switch {
		case !e.alone:
			found = append(found, e.name)
		case l.runsNative():
			named = append(named, e.name)
		default:
			l.Wrong(e.item, fmt.Sprintf("%q is an empty folder", yamlfile.Clip(e.name)), "a WebAssembly program must create its folders itself")
		}
	}
	j := &l.spec.Job
	if !l.runsNative() {
		return
	}
	text := strings.Join(slices.Concat(j.Args, j.Outputs, j.RequiredOutputs, []string{l.scriptText}), "\n")
	isMentioned := func(name string) bool { return strings.Contains(text, path.Base(name)) }
	creations := strings.Join(createsFolder().FindAllString(stringOrComment().ReplaceAllString(text, "$1"), -1), "\n")
	isCreated := func(name string) bool { return endsPathIn(creations, path.Base(name)) } // mkdir would fail on it.
	found = append(found, l.dir.findEmptyFolders(".", isMentioned, maxFolderDepth)...)
	found = l.limitFolders(slices.DeleteFunc(found, isCreated), isMentioned)

	// Older agents create no folders. They can still run a job that merely lies beside one.
	if len(named) > 0 || slices.ContainsFunc(found, isMentioned) {
		j.Features = append(j.Features, featureFolders)
	}
	j.Folders = slices.Compact(slices.Sorted(slices.Values(append(named, found...))))
}

func (l *loader) checkFolderName(item yamlfile.Field, name string) bool {
	if name == "." || strings.Contains(name, "${") || isGlob(name) && !l.dir.isFolder(name) {
		l.Wrong(item, fmt.Sprintf("%q is not the name of a folder", yamlfile.Clip(name)), "name each folder, without placeholders or globs")
		return false
	}
	for part := name; part != "."; part = path.Dir(part) {
		if l.shared[part] != "" || l.perUnit[part] {
			l.Wrong(item, fmt.Sprintf("%q is an input file", yamlfile.Clip(part)), "")
			return false
		}
	}
	return true
}

// limitFolders returns as many folders as fit into a manifest, starting with the preferred ones.
func (l *loader) limitFolders(all []string, prefer func(string) bool) (kept []string) {
	all = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(all))), func(name string) bool { return !validPath(name) })
	others := slices.DeleteFunc(slices.Clone(all), prefer)
	preferred := slices.DeleteFunc(all, func(name string) bool { return !prefer(name) })
	bytes := 0
	for _, name := range append(preferred, others...) {
		if bytes += len(name) + 3; bytes > maxFoundFolderBytes {
			l.note("there are too many empty folders to create them all in each unit, such as %s: list the needed ones in folders", name)
			break
		}
		kept = append(kept, name)
	}
	return kept
}

// findEmptyFolders returns the folders in dir that have no visible entry. It searches deeper only in those that enter accepts,
// because a job may lie in a very large tree.
func (d *folder) findEmptyFolders(dir string, enter func(string) bool, depth int) (empty []string) {
	entries, err := fs.ReadDir(d.root.FS(), dir)
	if err != nil {
		return nil // No input needs this folder, so it may be unreadable.
	}
	for _, e := range entries {
		switch name := path.Join(dir, e.Name()); {
		case !e.IsDir() || !isVisible(e) || holdsResults(d.root.FS(), name):
		case d.isEmptyFolder(name):
			empty = append(empty, name)
		case depth > 1 && enter(name):
			empty = append(empty, d.findEmptyFolders(name, enter, depth-1)...)
		}
	}
	return empty
}

// isEmptyFolder reports whether a folder has at most a few hidden entries, such as .gitkeep.
func (d *folder) isEmptyFolder(name string) bool {
	const few = 8
	f, err := d.root.Open(name)
	if err != nil {
		return false
	}
	defer f.Close() // It was only read.
	entries, err := f.ReadDir(few)
	return (err == nil || errors.Is(err, io.EOF)) && len(entries) < few && !slices.ContainsFunc(entries, isVisible)
}
