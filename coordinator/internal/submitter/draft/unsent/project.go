package unsent

import (
	"cmp"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/coordinator/internal/submitter/draft/sent"
)

// maxListings bounds the folders that one search lists, because a job may lie in a very large tree.
const maxListings = 5000

// maxFilesRead bounds the files that one search examines for passwords.
const maxFilesRead = 1000

// project answers questions about the job's folder. A file that cannot be read counts as absent: the units cannot miss it.
type project struct {
	job     *Job
	files   *cachedFS
	sent    map[string]bool // files, and whether every unit gets them
	folders map[string]bool // those with a sent file at any depth
	checked map[mention]bool

	filesRead int
}

func newProject(j *Job) *project {
	p := &project{
		job: j, sent: make(map[string]bool, len(j.Shared)+len(j.PerUnit)), folders: map[string]bool{}, checked: map[mention]bool{},
		files: &cachedFS{FS: os.DirFS(j.Dir), listings: map[string][]fs.DirEntry{}},
	}
	for i, names := range [][]string{j.PerUnit, j.Shared} {
		for _, name := range names {
			p.sent[name] = i == 1
			folders.AddWithParents(p.folders, path.Dir(name))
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

// matches reports whether a pattern is a file's path, one of its folders, or a glob for it.
func matches(pattern, name string) bool {
	return name == pattern || strings.HasPrefix(name, pattern+"/") || doublestar.MatchUnvalidated(pattern, name)
}

// isIgnored reports whether no unit needs a file or folder.
func isIgnored(ignored []string, name string) bool {
	return strings.Contains("/"+name, "/__pycache__/") || slices.ContainsFunc(ignored, func(pattern string) bool { return matches(pattern, name) })
}

// inJobFolder makes a path that starts where the units do relative to the job's folder. It leaves an absolute one as it is.
func (p *project) inJobFolder(name string) string {
	if p.job.Start == "" || path.IsAbs(name) {
		return name
	}
	return path.Join(p.job.Start, name)
}

// checkPath adds what the units lack of a mentioned file, folder or pattern.
func (f *finder) checkPath(m mention) {
	if m.text == "" || f.checked[m] || strings.ContainsAny(m.text, "\n\x00") {
		return
	}
	f.checked[m] = true
	f.checkSpelling(m)
	name := path.Clean(strings.ReplaceAll(m.text, `\`, "/"))
	if !fs.ValidPath(f.inJobFolder(name)) || strings.HasPrefix(name, "~/") || filepath.VolumeName(m.text) != "" {
		f.checkOutside(m)
		return
	}
	if m.computed { // The name is only known when the script runs.
		return
	}
	for _, base := range slices.Compact([]string{path.Clean(f.job.Start), path.Dir(cmp.Or(m.script, f.inJobFolder("command")))}) { // A script may start from its own folder.
		found := Missing{Kind: File, Name: path.Join(base, name), Reason: m.reason()}
		lacks, hasInputs := f.lacksListed(found.Name, m.use == useList)
		if !hasInputs && found.Name != "." && found.Name != f.job.Start {
			found.MayBeOutput = found.Name
		}
		if lacks || f.lacksFile(found.Name) {
			f.addMissing(found)
		}
	}
}

// lacksFile reports whether a regular file is here, and no unit gets it.
func (p *project) lacksFile(name string) bool {
	if _, isSent := p.sent[name]; isSent {
		return false
	}
	info, err := p.files.Stat(name)
	return err == nil && info.Mode().IsRegular() && !isIgnored(p.job.Ignored, name)
}

// lacksListed is lacksMatch for a glob, or for a folder that a script lists.
func (p *project) lacksListed(name string, isListed bool) (lacks, hasInputs bool) {
	switch info, err := p.files.Stat(name); {
	case err == nil && info.IsDir() && isListed:
		return p.lacksMatch(path.Join(escape(name), "**"))
	case err != nil && strings.ContainsAny(name, "*?[") && (isListed || hasFixedPart(name)):
		return p.lacksMatch(name)
	}
	return false, false
}

// hasFixedPart reports whether a pattern has a fixed folder or starts with a fixed name. Others, such as "*.csv", are often
// applied to a folder or name that is not known here.
func hasFixedPart(pattern string) bool { return !strings.ContainsAny(pattern[:1], "*?[") }

var globSyntax = regexp.MustCompile(`[][*?{}\\]`)

func escape(name string) string { return globSyntax.ReplaceAllString(name, `\$0`) }

// lacksMatch reports whether a unit lacks a visible file that matches a pattern, and whether the job sends any match.
func (p *project) lacksMatch(pattern string) (lacks, hasInputs bool) {
	// The only errors are fs.SkipAll and that of an invalid pattern, which names no file.
	_ = doublestar.GlobWalk(p.files, pattern, func(name string, _ fs.DirEntry) error {
		isShared, isSent := p.sent[name]
		if strings.Contains("/"+name, "/.") && !strings.Contains("/"+pattern, "/.") || !isSent && isIgnored(p.job.Ignored, name) {
			return nil
		}
		if lacks, hasInputs = lacks || !isSent || !isShared && len(p.job.PerUnit) > 1, hasInputs || isSent; lacks && hasInputs {
			return fs.SkipAll
		}
		return nil
	}, doublestar.WithFilesOnly(), doublestar.WithNoFollow())
	return lacks, hasInputs
}

// coversPassword reports whether a file, folder or glob has an unsent file that seems to contain a password.
func (p *project) coversPassword(name string) (found bool) {
	examine := func(match string, e fs.DirEntry) error {
		if _, isSent := p.sent[match]; isSent || !e.Type().IsRegular() {
			return nil
		}
		if p.filesRead++; found || p.filesRead > maxFilesRead {
			return fs.SkipAll
		}
		if f, err := p.files.Open(match); err == nil { // See project.
			line, _ := sent.FindPassword(match, "", f)
			found = line > 0
			_ = f.Close() // It was only read.
		}
		return nil
	}
	for _, pattern := range []string{name, path.Join(escape(name), "**")} {
		_ = doublestar.GlobWalk(p.files, pattern, examine, doublestar.WithNoFollow()) // See lacksMatch.
	}
	return found
}

// providedPath matches the places that a unit has itself, and computed paths that may be anywhere.
var providedPath = regexp.MustCompile(`^/(usr|bin|sbin|lib\w*|etc|proc|sys|in|out|work|checkpoint)(/|$)|^/dev/(fd/)?[^/]*$|^(/(tmp|var|var/tmp|dev/shm|home|mnt|opt|run)|~/\.cache)/?$|^[./]*$|^/(tmp/)?\*`)

// checkOutside adds a mentioned path that exists outside the job's folder.
func (f *finder) checkOutside(m mention) {
	name := m.text
	if rest, inHome := strings.CutPrefix(name, "~/"); inHome {
		home, _ := f.env.lookup("HOME")
		name = filepath.Join(home, rest)
	} else if !filepath.IsAbs(name) {
		name = filepath.Join(f.job.Dir, f.job.Start, name)
	}
	// On Windows, a look at \\server\share would log in to that server.
	if providedPath.MatchString(m.text) || strings.HasPrefix(filepath.ToSlash(name), "//") || strings.Trim(m.text, "*./~") == "" {
		return
	}
	if found, _ := filepath.Glob(name); len(found) > 0 { // An invalid pattern names no file.
		f.add(Outside, m.text, m.reason())
	}
}
