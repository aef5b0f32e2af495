package jobfile

import (
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/jobs"
	"idlegrid/jobs/jobdir"
	"idlegrid/jobs/manifest"
)

// isGlob reports whether a path names files by pattern.
func isGlob(p string) bool { return strings.ContainsAny(p, "*?[") }

// escapeGlob returns the pattern that matches exactly name.
func escapeGlob(name string) string {
	return strings.NewReplacer("*", "[*]", "?", "[?]", "[", "[[]").Replace(name)
}

// globResult is the files that a pattern matches, and the entries that it skips although a person might expect them.
type globResult struct {
	files []string // sorted

	results      []string // folders of results, below **
	links        []string // links to folders, below **
	outside      []string // links that may be folders, but lead outside the allowed folders
	hidden       []string // names that start with a dot
	folders      []string // folders that match the last segment
	emptyFolders []string // below a final **
}

// glob returns the files that match, at most a little over MaxFiles. * and ? stay within a folder, and ** is any number of
// folders. As in a shell, names that start with a dot need a pattern that does.
func glob(d *jobdir.Dir, pattern string) (*globResult, error) {
	segments := strings.Split(pattern, "/")
	if strings.Count(pattern, "**") > 1 {
		return nil, jobs.Fault("has ** more than once", "")
	}
	for _, s := range segments {
		if _, err := path.Match(s, ""); err != nil {
			return nil, jobs.Fault("is no glob: "+err.Error(), "")
		}
	}
	g := globber{fsys: d.FS(), found: make(map[string]bool)}
	start := "."
	for len(segments) > 1 && !isGlob(segments[0]) && d.IsFolder(path.Join(start, segments[0])) {
		start, segments = path.Join(start, segments[0]), segments[1:] // Saves listing the parents for each unit's folder.
	}
	if err := g.expand(start, segments); err != nil {
		return nil, jobdir.Unreadable(err)
	}
	g.files = slices.Sorted(maps.Keys(g.found))
	return &g.globResult, nil
}

type globber struct {
	globResult
	fsys  fs.FS
	found map[string]bool
}

// expand matches the entries of dir against the remaining segments of a pattern.
func (g *globber) expand(dir string, segments []string) error {
	if len(g.found) > manifest.MaxFiles {
		return nil
	}
	if segments[0] == "**" && len(segments) > 1 {
		if err := g.expand(dir, segments[1:]); err != nil {
			return err
		}
	}
	entries, err := fs.ReadDir(g.fsys, dir)
	if err != nil {
		return err
	}
	if slices.Equal(segments, []string{"**"}) && dir != "." && !slices.ContainsFunc(entries, folders.IsContent) {
		g.emptyFolders = append(g.emptyFolders, dir)
	}
	for _, e := range entries {
		if err := g.entry(path.Join(dir, e.Name()), e, segments); err != nil {
			return err
		}
	}
	return nil
}

func isVisible(e fs.DirEntry) bool { return !strings.HasPrefix(e.Name(), ".") }

func (g *globber) entry(name string, e fs.DirEntry, segments []string) error {
	pattern, rest := segments[0], segments[1:]
	if ok, err := path.Match(pattern, e.Name()); err != nil || !ok {
		return err
	}
	switch isDir, isOutside := g.follow(name, e); {
	case !isVisible(e) && !strings.HasPrefix(pattern, "."):
		if isDir || len(rest) == 0 {
			g.hidden = append(g.hidden, name)
		}
	case !isDir:
		if len(rest) == 0 {
			g.found[name] = true
		} else if isOutside {
			g.outside = append(g.outside, name)
		}
	case pattern != "**" && len(rest) == 0:
		g.folders = append(g.folders, name)
	case pattern != "**":
		return g.expand(name, rest)
	case !e.IsDir(): // Links may form a cycle.
		g.links = append(g.links, name)
	case folders.IsTemporary(name): // It gets no note, because it may hold this command's own standard input.
	case e.Name() == "__pycache__": // Python rebuilds it, and a direct run must not change the job.
	case holdsResults(g.fsys, name) || (name == "units" || name == "combined") && holdsResults(g.fsys, "."):
		g.results = append(g.results, name)
	default:
		return g.expand(name, segments)
	}
	return nil
}

// holdsResults reports whether a folder is a results folder of gridctl. Earlier results are no inputs unless they are named.
func holdsResults(fsys fs.FS, dir string) bool {
	return folders.IsTemporary(dir) || folders.HoldsResults(fsys, dir) // Another command may be creating or deleting a temporary one.
}

// follow follows a link. One that is broken or leads outside counts as a file, so that it is reported when the files are checked.
func (g *globber) follow(name string, e fs.DirEntry) (isDir, isOutside bool) {
	if !jobdir.MayBeLink(e) {
		return e.IsDir(), false
	}
	info, err := fs.Stat(g.fsys, name)
	return err == nil && info.IsDir(), jobdir.IsOutsideLink(err)
}
