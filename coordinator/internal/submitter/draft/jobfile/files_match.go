package jobfile

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/jobs"
	"idlegrid/jobs/yamlfile"
)

// match returns the files that one entry names, all of them regular. A folder names all files below it.
func (l *fileSet) match(item yamlfile.Field, pattern string) []string {
	return l.checkMatches(item, pattern, l.find(item, pattern))
}

// matchShared is match for an entry of the shared inputs, which may also name empty folders.
func (l *fileSet) matchShared(item yamlfile.Field, pattern string) []string {
	found := l.find(item, pattern)
	if found == nil || l.hasOnlyEmptyFolders(item, found) {
		return nil
	}
	for _, name := range found.emptyFolders {
		l.emptyFolders = append(l.emptyFolders, emptyFolder{name: name, item: item})
	}
	return l.checkMatches(item, pattern, found)
}

// hasOnlyEmptyFolders reports whether an entry names empty folders and no file, and then records those folders.
func (l *fileSet) hasOnlyEmptyFolders(item yamlfile.Field, found *globResult) bool {
	if found == nil || len(found.files) > 0 {
		return false
	}
	for _, name := range found.emptyFolders {
		l.emptyFolders = append(l.emptyFolders, emptyFolder{name: name, item: item, alone: true})
	}
	return len(found.emptyFolders) > 0
}

// find expands an entry, and notes what it skips. It returns nil after a problem.
func (l *fileSet) find(item yamlfile.Field, pattern string) *globResult {
	if l.dir.IsFolder(pattern) {
		pattern = path.Join(escapeGlob(pattern), "**")
	}
	if !isGlob(pattern) || l.dir.Check(pattern) == nil { // A file may have that very name, such as data[1].csv.
		return &globResult{files: []string{pattern}}
	}
	found, err := glob(l.dir, pattern)
	if err != nil {
		l.fault(item, pattern, err)
		return nil
	}
	l.spec.Results = append(l.spec.Results, found.results...)
	if len(found.files)+len(found.emptyFolders) > 0 {
		l.noteSkipped(item, found.links, "** does not follow links to folders: name the link")
		l.noteSkipped(item, found.outside, "a link that leaves the job's folder needs --allow")
		l.noteSkipped(item, slices.DeleteFunc(found.hidden, isClutter), "a name that starts with a dot needs a pattern that does")
		l.noteSkipped(item, found.folders, "* matches only files: name the folder, or use **")
	}
	return found
}

func (l *fileSet) checkMatches(item yamlfile.Field, pattern string, found *globResult) []string {
	if found == nil {
		return nil
	}
	if len(found.files) == 0 && len(found.outside) > 0 {
		l.fault(item, pattern, l.dir.Check(found.outside[0]))
		return nil
	}
	if len(found.files) == 0 {
		l.Wrong(item, fmt.Sprintf("%q matches no file", yamlfile.Clip(pattern)), l.whyNoMatch(pattern, found))
		return nil
	}
	for _, name := range found.files {
		if err := l.checkFile(name); err != nil {
			if hasBraces(name) {
				err = jobs.WithHint(err, bracesHint)
			}
			l.fault(item, name, err)
			return nil
		}
		l.recordEntry(name, pattern)
	}
	return found.files
}

// skippedFiles are entries that a pattern of job.yaml has skipped, for one reason.
type skippedFiles struct {
	field, reason string
	names         []string
}

// noteSkipped remembers skipped entries. Another entry of job.yaml may still name them.
func (l *fileSet) noteSkipped(item yamlfile.Field, names []string, reason string) {
	if len(names) == 0 {
		return
	}
	i := slices.IndexFunc(l.skipped, func(s skippedFiles) bool { return s.reason == reason })
	if i < 0 {
		i, l.skipped = len(l.skipped), append(l.skipped, skippedFiles{field: item.Name, reason: reason})
	}
	l.skipped[i].names = append(l.skipped[i].names, names...)
}

// reportSkipped notes the skipped entries of which the job sends nothing.
func (l *fileSet) reportSkipped() {
	sent := map[string]bool{}
	for _, name := range slices.Concat(l.spec.Inputs, l.spec.UnitInputs, l.spec.Job.Folders) {
		folders.AddWithParents(sent, name)
	}
	for _, s := range l.skipped {
		slices.Sort(s.names)
		if names := slices.DeleteFunc(slices.Compact(s.names), func(name string) bool { return sent[name] }); len(names) > 0 {
			l.note("%s skips %s; %s", s.field, program.ListSome(names[:1], len(names)), s.reason)
		}
	}
}

// isClutter reports whether a hidden file belongs to version control, an editor or the system, and so to no job.
func isClutter(name string) bool {
	prefixes := []string{".git", ".hg", ".svn", ".DS_Store", "._", ".keep", ".ipynb_checkpoints", ".vscode", ".idea", ".venv", ".Rhistory", ".gridctl"}
	return strings.HasSuffix(name, "_cache") ||
		slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(path.Base(name), prefix) })
}

const bracesHint = "{a,b} is not expanded: list each alternative as an entry of its own"

func hasBraces(pattern string) bool {
	_, rest, opened := strings.Cut(pattern, "{")
	inside, _, closed := strings.Cut(rest, "}")
	return opened && closed && strings.Contains(inside, ",")
}

// whyNoMatch returns the hint for a pattern that matches no file.
func (l *fileSet) whyNoMatch(pattern string, found *globResult) string {
	hidden := slices.DeleteFunc(found.hidden, isClutter)
	switch {
	case len(found.results) > 0:
		return fmt.Sprintf("%s holds results of gridctl, which ** skips: name it", found.results[0])
	case len(found.links) > 0:
		return fmt.Sprintf("%s is a link to a folder, which ** does not follow: name the link", found.links[0])
	case len(hidden) > 0:
		return fmt.Sprintf("%s starts with a dot, so it needs a pattern that does", hidden[0])
	case len(found.emptyFolders) > 0:
		return fmt.Sprintf("%s is an empty folder", found.emptyFolders[0])
	case hasBraces(pattern):
		return bracesHint
	case len(found.folders) > 0:
		return fmt.Sprintf("%s is a folder: * does not look into folders, ** does", found.folders[0])
	}
	dir, base := path.Dir(pattern), path.Base(pattern)
	for isGlob(dir) {
		dir = path.Dir(dir)
	}
	if !l.dir.IsFolder(dir) {
		if err := l.dir.Check(dir); err != nil {
			return fmt.Sprintf("%s %v; %s", dir, err, jobs.HintOf(err))
		}
		return dir + " is a file"
	}
	if deeper, err := glob(l.dir, path.Join(dir, "**", base)); err == nil && len(deeper.files) > 0 {
		return fmt.Sprintf("%s is in another folder: * does not look into folders, ** does", deeper.files[0])
	}
	others, err := glob(l.dir, path.Join(dir, "*"))
	if err != nil || len(others.files)+len(others.folders) == 0 {
		return dir + " is an empty folder"
	}
	for _, name := range others.files {
		if ok, err := path.Match(strings.ToLower(pattern), strings.ToLower(name)); ok && err == nil {
			return fmt.Sprintf("%s differs in upper and lower case", name)
		}
	}
	return "the folder has, for example, " + slices.Concat(others.files, others.folders)[0]
}
