package offer

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/coordinator/internal/submitter/draft/winpath"
	"idlegrid/jobs/manifest"
)

// reason is why a file or folder is never offered. It is empty for one that is offered.
type reason string

const (
	unlisted reason = "stays without a message"

	private     reason = "may be private"
	hasPassword reason = "seems to contain a password"
	tooLarge    reason = "too large"
	cache       reason = "a cache"
	log         reason = "a log"
	outsideLink reason = "a link that is absolute or leads outside"
	nestedLink  reason = "a link behind a link"
	unreadable  reason = "cannot be read"
	invalidName reason = "its name does not work on all PCs"
)

const (
	cacheMarker = "CACHEDIR.TAG"
	loginMarker = "key.pem" // A login also has the commands and answers of other projects.
)

// unneededNames are those that tools and file managers create by themselves.
var unneededNames = strings.Fields("__pycache__ .ipynb_checkpoints .pytest_cache .mypy_cache .ruff_cache .idlegrid .DS_Store desktop.ini Thumbs.db")

// reasonByName applies the rules that hold for files and folders alike.
func (p *project) reasonByName(name string) reason {
	base := path.Base(name)
	switch {
	case slices.Contains(unneededNames, base), strings.HasPrefix(strings.TrimPrefix(base, ".gridctl-"), folders.TemporaryResultsPrefix),
		strings.Contains("/"+name+"/", "/node_modules/"), strings.Contains("/"+name+"/", "/renv/"):
		return unlisted
	case strings.HasPrefix(name, "."), strings.Contains(name, "/."), winpath.IsHidden(p.fsys, name):
		return unlisted
	case sent.LooksPrivate(name):
		return private
	case !manifest.IsValidPath(name):
		return invalidName
	case isInCache(path.Dir(name)): // The job sends another file of that cache.
		return cache
	}
	return ""
}

func isInCache(dir string) bool {
	for name := range strings.SplitSeq(strings.ToLower(dir), "/") {
		if name == "cache" || strings.HasSuffix(name, "_cache") || strings.HasSuffix(name, "-cache") {
			return true
		}
	}
	return false
}

func (p *project) reasonForFile(name string, info fs.FileInfo) reason {
	base := strings.ToLower(path.Base(name))
	isLog := path.Ext(base) == ".log" || base == "log.txt" || base == "nohup.out"
	switch why := p.reasonByName(name); {
	case p.isOwn(info):
		return unlisted
	case why != "":
		return why
	case !info.Mode().IsRegular():
		return unlisted
	case isLog && (p.isTop(path.Dir(name)) || info.Size() == 0):
		return log
	case p.Exclude != nil:
		return reason(p.Exclude(name))
	}
	return ""
}

// isTop reports whether a folder is the job's own, or the one in which its units start.
func (p *project) isTop(dir string) bool { return dir == "." || dir == p.Start }

func (p *project) isOwn(info fs.FileInfo) bool {
	return slices.ContainsFunc(p.Own, func(own fs.FileInfo) bool { return os.SameFile(own, info) })
}

// reasonForFolder applies the rules that need no listing.
func (p *project) reasonForFolder(dir string) reason {
	switch why, base := p.reasonByName(dir), path.Base(dir); {
	case why != "":
		return why
	case (base == "units" || base == "combined") && p.isTop(path.Dir(dir)) && folders.HoldsResults(p.fsys, path.Dir(dir)):
		return unlisted
	case isInCache(base):
		return cache
	}
	return ""
}

// isMarker reports whether an entry may give its folder a reasonByMarker.
func isMarker(e fs.DirEntry) bool {
	return slices.Contains([]string{"job.json", "pyvenv.cfg", "conda-meta", cacheMarker, loginMarker}, e.Name())
}

// reasonByMarker recognises a folder by its entries.
func (p *project) reasonByMarker(dir string) reason {
	switch {
	case folders.IsEnvironment(p.fsys, dir), folders.HoldsResults(p.fsys, dir):
		return unlisted
	case p.exists(path.Join(dir, cacheMarker)):
		return cache
	case p.exists(path.Join(dir, loginMarker)):
		return private
	}
	return ""
}

// resolveLink describes a link's target, or returns why that is not offered. A harmless name must not send a private file.
func (p *project) resolveLink(name string) (fs.FileInfo, reason) {
	info, err := p.root.Stat(name) // It accesses nothing outside. On Windows, that could log in to a server.
	if errors.Is(err, fs.ErrNotExist) {
		return nil, unlisted
	} else if err != nil {
		return nil, outsideLink
	}
	target, err := filepath.EvalSymlinks(filepath.Join(p.resolved, filepath.FromSlash(name)))
	if err == nil {
		target, err = filepath.Rel(p.resolved, target)
	}
	if err != nil {
		return nil, unreadable
	}
	var why reason
	dir := filepath.ToSlash(target)
	if !info.IsDir() {
		p.linkTargets[name] = dir
		why, dir = p.reasonForFile(dir, info), path.Dir(dir)
	}
	for ; why == "" && path.Dir(dir) != dir; dir = path.Dir(dir) {
		why = cmp.Or(p.reasonForFolder(dir), p.reasonByMarker(dir))
	}
	return info, why
}

// excludeByContent leaves out the files that seem to contain a password, or cannot be read. It is the slow part of a search.
func (p *project) excludeByContent(s *survey) {
	s.files = slices.DeleteFunc(s.files, func(f file) bool {
		why, isKnown := p.byContent[f.path]
		if !isKnown {
			why = p.reasonByContent(f)
			p.byContent[f.path] = why
		}
		if why != "" {
			s.excluded = append(s.excluded, exclusion{f.path, why})
		}
		return why != ""
	})
	s.sortExcluded()
}

func (p *project) reasonByContent(f file) reason {
	r, err := p.root.Open(f.path)
	if err != nil {
		return unreadable
	}
	defer r.Close() // It is only read.
	switch line, err := sent.FindPassword(cmp.Or(p.linkTargets[f.path], f.path), "", r); {
	case err != nil:
		return unreadable
	case line > 0:
		return hasPassword
	}
	return ""
}
