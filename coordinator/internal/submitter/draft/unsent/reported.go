package unsent

import (
	"cmp"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// maxReportedLines bounds the error messages that are examined for one unit, and maxReportedLine their length in bytes.
const maxReportedLines, maxReportedLine = 200, 1000

var (
	// missingFileError matches the words in which common languages and tools report a missing file, folder or module.
	missingFileError = regexp.MustCompile(`no such file|not found|not ?exist|non-?existent|no module named|\.\./.*read-only file system|read-only file system.*\.\./|` +
		`(cannot|can't|could not|couldn't|unable to|failed to) (open|find|access|stat|create|read|cd)`)
	// Each match has one of errorWords. They are much faster to find, and a unit may have a megabyte of standard error.
	errorWords = []string{"such file", "found", "exist", "module named", "only file", "cannot", "could not", "'t ", "unable to", "failed to"}
	// systemError matches the system's own words for a failed write above the job's folder.
	systemError = regexp.MustCompile(`(?i)no such file|directory nonexistent|read-only file system`)
	// pathInMessage matches a quoted text or a word.
	pathInMessage = regexp.MustCompile(`['"‘“\x60]([^'"’”]+)['"’”]|([^\s'"‘“\x60:,()\[\]]+)`)
	// failedDeletion matches the messages of a script that cleans up before it starts.
	failedDeletion = regexp.MustCompile(`^(\S*/)?rm(dir)?: |cannot remove`)
)

// ReportedMissing returns the files and folders that a unit's standard error reports as missing, and that exist on this machine. Their
// paths are relative to Dir. Each reason is the unit's message, which is untrusted. The latest message comes first.
//
// A path that does not exist here gives its folder, with the kind Folder. A systemError about a path above Dir counts even if that does not exist
// here, because a direct run may create it. The caller must remove whatever the unit had.
func (r *Review) ReportedMissing(stderr []byte) (found []Missing) {
	for _, line := range slices.Backward(missingFileErrors(stderr)) {
		for _, name := range r.pathsIn(line) {
			m := locateReported(r.Dir, name)
			if strings.HasPrefix(name, "../") && systemError.MatchString(line) {
				m = Missing{Kind: Outside, Name: name}
			}
			if m.Name != "" && !slices.ContainsFunc(found, func(other Missing) bool { return other.Name == m.Name }) {
				m.Reason = line
				found = append(found, m)
			}
		}
	}
	return found
}

// missingFileErrors returns the last different lines that report a missing file.
func missingFileErrors(stderr []byte) (lines []string) {
	lowerCase := strings.ToLower(string(stderr))
	words := slices.DeleteFunc(slices.Clone(errorWords), func(word string) bool { return !strings.Contains(lowerCase, word) })
	if len(words) == 0 {
		return nil
	}
	isSeen := map[string]bool{}
	for line := range strings.Lines(string(stderr)) {
		line = strings.TrimSpace(line[:min(len(line), maxReportedLine)])
		lower := strings.ToLower(line)
		hasWord := slices.ContainsFunc(words, func(word string) bool { return strings.Contains(lower, word) })
		if hasWord && !isSeen[line] && missingFileError.MatchString(lower) && !failedDeletion.MatchString(line) {
			lines, isSeen[line] = append(lines, line), true
		}
	}
	return lines[max(0, len(lines)-maxReportedLines):]
}

// pathsIn returns the paths that a message may mean.
func (r *Review) pathsIn(line string) (paths []string) {
	for _, match := range pathInMessage.FindAllStringSubmatch(line, -1) {
		text := strings.ReplaceAll(match[1]+match[2], `\`, "/")
		if strings.Contains(line, "No module named") && match[1] != "" {
			text = strings.ReplaceAll(text, ".", "/")
			paths = append(paths, path.Join(r.Start, text+".py"))
		}
		name, isInside := strings.CutPrefix(text, cmp.Or(r.AbsolutePath, "/work")+"/")
		if name = path.Clean(name); !isInside && !path.IsAbs(name) {
			name = path.Join(r.Start, name)
		}
		// A bare word of the message, such as "file", is no path even if the job's folder has one of that name.
		if match[1] != "" || strings.ContainsAny(match[2], "./") || strings.Contains(line, " "+match[2]+": No such") || strings.HasSuffix(line, "cd to "+match[2]) {
			paths = append(paths, name)
		}
	}
	return paths
}

// locateReported returns the thing on this machine that a reported path means, or the zero value. A cleaned path cannot name a server.
func locateReported(dir, name string) Missing {
	exists := func(name string) (found, isFolder bool) {
		if !path.IsAbs(name) {
			name = filepath.Join(dir, name)
		}
		info, err := os.Stat(name)
		return err == nil, err == nil && info.IsDir()
	}
	if providedPath.MatchString(name) {
		return Missing{}
	}
	found, _ := exists(name)
	_, parentExists := exists(path.Dir(name))
	switch isLocal := filepath.IsLocal(name); {
	case found && isLocal:
		return Missing{Kind: File, Name: name}
	case found:
		return Missing{Kind: Outside, Name: name}
	case parentExists && isLocal && path.Dir(name) != ".":
		return Missing{Kind: Folder, Name: path.Dir(name)}
	}
	return Missing{}
}

// GroupOf returns the input that sends a file with its neighbours: its folder, or a glob in the job's own folder.
func GroupOf(name string) string {
	if dir := path.Dir(name); dir != "." {
		return dir
	}
	return patternOf(name)
}

// HadFolder reports whether a result of ReportedMissing is a folder that the units get, or that one has created after a first attempt.
func (r *Review) HadFolder(m Missing) bool {
	return r.SentFolders[m.Name] || m.Kind == Folder && slices.ContainsFunc(r.pathsIn(m.Reason), func(name string) bool { return r.Written[name] })
}
