package unsent

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"idlegrid/jobs/manifest"
)

var (
	// programName matches scripts and programs. Their siblings are sources, notes and job files, which no unit reads.
	programName = regexp.MustCompile(`(?i)\.(py|r|sh|pl|rb|jl|js|m|lua|wasm|exe)$|^[^.]*$`)
	// leftover matches backups, and the files that SQLite rebuilds.
	leftover = regexp.MustCompile(`(?i)(\.(bak|orig|old|swp|tmp|lock)|~|-shm)$`)
)

// maxLinks bounds the links whose targets are searched for companion files.
const maxLinks = 200

// siblingGroup is the unsent files in one folder that have the same ending after the stem of a sent file.
type siblingGroup struct{ dir, ending string }

// findSiblings adds the files that share the stem of a sent file. Each group is one entry.
func (f *finder) findSiblings() {
	stems := map[string]map[string]string{} // by folder: a sent file for each stem
	for name := range f.sent {
		dir, base := path.Dir(name), path.Base(name)
		if stem := strings.TrimSuffix(base, path.Ext(base)); stem != "" && !programName.MatchString(base) {
			if stems[dir] == nil {
				stems[dir] = map[string]string{}
			}
			if other := stems[dir][stem]; other == "" || name < other {
				stems[dir][stem] = name
			}
		}
	}
	links := 0
	for _, dir := range slices.Sorted(maps.Keys(stems)) {
		groups, owners := map[siblingGroup][]string{}, map[siblingGroup]string{}
		entries, _ := fs.ReadDir(f.files.FS, dir) // See project.
		for _, e := range entries {
			name := path.Join(dir, e.Name())
			_, isSent := f.sent[name]
			if isSent && e.Type() == fs.ModeSymlink && links < maxLinks {
				links++
				f.checkLink(name)
			}
			if isSent || e.IsDir() {
				continue
			}
			if stem := longestStem(e.Name(), stems[dir]); stem != "" && f.isNeededSibling(name) {
				group := siblingGroup{dir, e.Name()[len(stem):]}
				if groups[group] = append(groups[group], name); owners[group] == "" {
					owners[group] = stems[dir][stem]
				}
			}
		}
		for group, names := range groups {
			f.addSiblings(group, names, owners[group])
		}
	}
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
	for _, companion := range manifest.Companions(f.targets[dir], []string{name})[name] {
		ending := companion[min(len(companion), len(name)-len(path.Ext(name))):]
		if _, isSent := f.sent[strings.TrimSuffix(link, path.Ext(link))+ending]; !isSent {
			f.add(Outside, filepath.Join(dir, companion), "beside the target of the link "+link)
		}
	}
}

// longestStem returns the longest of the stems with which a name starts before a dot, or "".
func longestStem(name string, stems map[string]string) string {
	for end := strings.LastIndex(name, "."); end > 0; end = strings.LastIndex(name[:end], ".") {
		if stems[name[:end]] != "" {
			return name[:end]
		}
	}
	return ""
}

func (f *finder) isNeededSibling(name string) bool {
	isReported := f.named[name] || f.found[string(File)+" "+name] != Missing{}
	return !isReported && !f.isExplained(name) && !leftover.MatchString(name) && !programName.MatchString(path.Base(name)) && !f.isUnneeded(name)
}

func (f *finder) addSiblings(group siblingGroup, names []string, owner string) {
	if len(names) == 1 {
		f.add(Sibling, names[0], "named like "+owner)
		return
	}
	pattern := path.Join(group.dir, "*"+group.ending)
	if f.found[string(File)+" "+pattern] == (Missing{}) {
		f.add(Sibling, pattern, "named like sent files, such as "+owner)
	}
}
