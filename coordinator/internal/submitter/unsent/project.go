package unsent

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"
)

// maxListings bounds the folders that one search lists, because a job may lie in a very large tree.
const maxListings = 5000

// project answers questions about the job's folder. A file that cannot be read counts as absent: the units cannot miss it.
type project struct {
	job     *Job
	files   *cachedFS
	sent    map[string]bool // files, and whether every unit gets them
	folders map[string]bool // those with a sent file at any depth
	checked map[mention]bool

	written   []string // files and folders that a script writes
	explained []string // Job.Explained, and globs of the files that a script writes under computed names
}

func newProject(j *Job) *project {
	p := &project{
		explained: slices.DeleteFunc(slices.Clone(j.Explained), func(pattern string) bool { return strings.Trim(pattern, "*./") == "" }),
		job:       j, sent: make(map[string]bool, len(j.Shared)+len(j.PerUnit)), folders: map[string]bool{}, checked: map[mention]bool{},
		files: &cachedFS{FS: os.DirFS(j.Dir), listings: map[string][]fs.DirEntry{}},
	}
	for i, names := range [][]string{j.PerUnit, j.Shared} {
		for _, name := range names {
			p.sent[name] = i == 1
			for dir := path.Dir(name); dir != "." && !p.folders[dir]; dir = path.Dir(dir) {
				p.folders[dir] = true
			}
		}
	}
	return p
}

// cachedFS lists each folder once, and at most maxListings of them.
type cachedFS struct {
	fs.FS
	listings map[string][]fs.DirEntry
}

func (c *cachedFS) ReadDir(name string) (entries []fs.DirEntry, err error) {
	entries, known := c.listings[name]
	if !known && len(c.listings) < maxListings {
		entries, err = fs.ReadDir(c.FS, name)
		c.listings[name] = entries
	}
	return entries, err
}

func (c *cachedFS) Stat(name string) (fs.FileInfo, error) { return fs.Stat(c.FS, name) }

func matchesAny(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		return name == pattern || strings.HasPrefix(name, pattern+"/") || doublestar.MatchUnvalidated(pattern, name)
	})
}

// isUnneeded reports whether a file or folder is ignored, or a script writes it.
func (p *project) isUnneeded(name string) bool {
	return matchesAny(p.job.Ignored, name) || slices.Contains(p.written, name) || strings.Contains("/"+name, "/__pycache__/")
}

// isExplained reports whether a file is probably an output or another file that units do not read. That overrules a guess, but not
// a script that names or lists the file.
func (p *project) isExplained(name string) bool {
	return matchesAny(p.explained, name) || matchesAny(p.written, name)
}

// checkPath adds what the units lack of a mentioned file, folder or pattern.
func (f *finder) checkPath(m mention) {
	if m.text == "" || f.checked[m] || strings.ContainsAny(m.text, "\n\x00") {
		return
	}
	f.checked[m] = true
	name := path.Clean(strings.ReplaceAll(m.text, `\`, "/"))
	if !fs.ValidPath(name) || strings.HasPrefix(name, "~/") || filepath.VolumeName(m.text) != "" {
		f.checkOutside(m)
		return
	}
	for _, base := range slices.Compact([]string{".", path.Dir(m.script)}) { // A script may start from its own folder.
		if lacking := f.lacking(path.Join(base, name), m); lacking != "" {
			f.add(File, lacking, m.reason())
		}
	}
}

// lacking returns the entry that sends the missing files behind a name, or "".
func (p *project) lacking(name string, m mention) string {
	info, err := p.files.Stat(name)
	switch {
	case err == nil && info.IsDir():
		isListed := m.use == useList
		if (isListed || name != "." && !p.folders[name] && m.use != useLabel && !p.isExplained(name)) && p.lacksMatch(path.Join(escape(name), "**"), isListed) {
			return name
		}
	case err == nil:
		if _, isSent := p.sent[name]; !isSent && m.use != useLabel && info.Mode().IsRegular() && !p.isUnneeded(name) {
			return name
		}
	case m.computed && !hasFixedPart(name), !strings.ContainsAny(name, "*?["):
	case m.use == useList && !m.computed, m.use != useLabel && hasFixedPart(name):
		if p.lacksMatch(name, !m.computed) {
			return name
		}
	}
	return ""
}

// hasFixedPart reports whether a pattern has a fixed folder or starts with a fixed name. Others, such as "*.csv", are often
// applied to a folder or name that is not known here.
func hasFixedPart(pattern string) bool { return !strings.ContainsAny(pattern[:1], "*?[") }

var globSyntax = regexp.MustCompile(`[][*?{}\\]`)

func escape(name string) string { return globSyntax.ReplaceAllString(name, `\$0`) }

// lacksMatch reports whether units lack visible files that match a pattern. With wantsAll, every unit needs all of them; otherwise a
// pattern is satisfied if the job sends any match.
func (p *project) lacksMatch(pattern string, wantsAll bool) (lacks bool) {
	// The only errors are fs.SkipAll and that of an invalid pattern, which names no file.
	_ = doublestar.GlobWalk(p.files, pattern, func(name string, _ fs.DirEntry) error {
		isShared, isSent := p.sent[name]
		if strings.Contains("/"+name, "/.") && !strings.Contains("/"+pattern, "/.") || !isSent && (p.isUnneeded(name) || !wantsAll && p.isExplained(name)) {
			return nil
		}
		if lacks = !isSent || wantsAll && !isShared && len(p.job.PerUnit) > 1; lacks == wantsAll {
			return fs.SkipAll
		}
		return nil
	}, doublestar.WithFilesOnly(), doublestar.WithNoFollow())
	return lacks
}

// providedPath matches the places that a unit has itself.
var providedPath = regexp.MustCompile(`^/(usr|bin|sbin|lib\w*|etc|proc|sys|in|out|work|checkpoint)(/|$)|^/dev/(fd/)?[^/]*$|^/(tmp|var|home|mnt|opt|run)/?$|^[./]*$`)

// checkOutside adds a mentioned path that exists outside the job's folder.
func (f *finder) checkOutside(m mention) {
	name := m.text
	if rest, inHome := strings.CutPrefix(name, "~/"); inHome {
		home, _ := f.env.lookup("HOME")
		name = filepath.Join(home, rest)
	} else if !filepath.IsAbs(name) {
		name = filepath.Join(f.job.Dir, name)
	}
	// On Windows, a look at \\server\share would log in to that server.
	if m.use == useLabel || providedPath.MatchString(m.text) || strings.HasPrefix(filepath.ToSlash(name), "//") || strings.Trim(m.text, "*./~") == "" {
		return
	}
	if found, _ := filepath.Glob(name); len(found) > 0 { // An invalid pattern names no file.
		f.add(Outside, m.text, m.reason())
	}
}
