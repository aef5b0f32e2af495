package unsent

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/companions"
	"idlegrid/coordinator/internal/submitter/draft/folders"
)

// maxLinks bounds the links whose targets are searched for companion files.
const maxLinks = 200

// checkLinks calls checkLink for the sent files that are symbolic links.
func (f *finder) checkLinks() {
	links := f.sentLinks()
	for _, link := range links[:min(len(links), maxLinks)] {
		f.checkLink(link)
	}
}

// sentLinks examines each file of a small job, which may lie in a large folder, and lists the folders of a large one.
func (f *finder) sentLinks() (links []string) {
	if len(f.sent) <= maxLinks {
		return slices.DeleteFunc(slices.Sorted(maps.Keys(f.sent)), func(name string) bool {
			info, err := fs.Lstat(f.files.FS, name)
			return err != nil || info.Mode().Type() != fs.ModeSymlink
		})
	}
	for _, dir := range append(slices.Sorted(maps.Keys(f.folders)), ".") {
		for _, e := range folders.List(f.files.FS, dir, 0) {
			if e.Type() != fs.ModeSymlink {
				continue
			}
			if _, isSent := f.sent[path.Join(dir, e.Name())]; isSent {
				links = append(links, path.Join(dir, e.Name()))
			}
		}
	}
	slices.Sort(links)
	return links
}

// checkLink adds the companion files beside the target of a link. Programs such as SQLite look for them there, but a unit gets
// the link as a plain file.
func (f *finder) checkLink(link string) {
	target, err := filepath.EvalSymlinks(filepath.Join(f.job.Dir, filepath.FromSlash(link)))
	if err != nil {
		return // Reading the job's files will report it.
	}
	dir, name := filepath.Split(target)
	if f.targets[dir] == nil {
		f.targets[dir] = &cachedFS{FS: os.DirFS(dir), listings: map[string][]fs.DirEntry{}}
	}
	for _, companion := range companions.Find(f.targets[dir], []string{name})[name] {
		ending := companion[min(len(companion), len(name)-len(path.Ext(name))):]
		if _, isSent := f.sent[strings.TrimSuffix(link, path.Ext(link))+ending]; !isSent {
			f.add(Outside, filepath.Join(dir, companion), "beside the target of the link "+link)
		}
	}
}
