package unsent

import (
	"io/fs"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/winpath"
)

var (
	// appendedGlob matches the text that a script appends to a computed folder, as in folder + r"\*.csv".
	appendedGlob = regexp.MustCompile(`^\*?\\[\w-]*\*[\w-]*\.\w+$`)
	// repeatedClass matches the start of a regular expression such as \d*, which is also a valid glob.
	repeatedClass = regexp.MustCompile(`^\\[dswDSW]\*`)
	// folderOrExtension distinguishes a path with slashes from most labels and regular expressions.
	folderOrExtension = regexp.MustCompile(`^(\./)?[\pL\pN_][^/*?]*/|^\./[\pL\pN_]|[^/]\.\w+$`)
)

// checkSpelling adds a path or glob that finds files only on Windows, even if they are sent.
func (f *finder) checkSpelling(m mention) {
	switch {
	case !f.job.RunsOnLinux:
	case strings.Contains(m.text, `\`) && (f.isWindowsPath(m) || f.differsBelowArgument(m.text)):
		f.add(Spelling, m.text, m.reason()+", with a backslash")
	case f.job.IgnoresCase && (!m.computed && f.dependsOnCase(m) || f.differsBelowArgument(m.text)):
		f.add(Spelling, m.text, m.reason()+", in another letter case than some of its files")
	}
}

func (f *finder) isWindowsPath(m mention) bool {
	var folder fs.FS = f.files
	if f.job.Start != "" {
		folder = winpath.Folder(filepath.Join(f.job.Dir, f.job.Start))
	}
	switch winpath.Classify(folder, m.text) {
	case winpath.Existing: // In f"{a}\t{b}", the wildcards match by chance.
		return hasFixedPart(m.text) || winpath.HasExtension(m.text) || m.use == useList
	case winpath.New: // "results\nTotal" is a message, even if there is such a folder.
		return winpath.HasExtension(m.text) || strings.HasSuffix(m.text, `\*`)
	default: // With GetsPaths, differsBelowArgument decides about \d*.csv by comparing it with the sent files.
		return appendedGlob.MatchString(m.text) && (!f.job.GetsPaths || !repeatedClass.MatchString(m.text))
	}
}

// dependsOnCase reports whether a name or glob matches a sent file only if case is ignored.
func (f *finder) dependsOnCase(m mention) bool {
	pattern := f.inJobFolder(path.Clean(m.text))
	if _, isSent := f.sent[pattern]; isSent || m.use != useList && !winpath.HasExtension(pattern) {
		return false
	}
	if _, err := fs.Stat(f.files, pattern); err != nil && !winpath.HasWildcard(pattern) {
		return false
	}
	lowerCase := strings.ToLower(pattern)
	for name := range f.sent {
		if !matches(pattern, name) && matches(lowerCase, strings.ToLower(name)) {
			return true
		}
	}
	return false
}

// differsBelowArgument reports whether a name or glob matches a sent file or folder only on Windows, if it is appended to some path.
// A glob with backslashes and brackets, which isWindowsPath takes for a regular expression, also counts if it matches an unsent file.
func (f *finder) differsBelowArgument(text string) bool {
	name, hasBackslash := winpath.ToSlash(text), strings.Contains(text, `\`)
	if !f.job.GetsPaths || !folderOrExtension.MatchString(name) {
		return false
	}
	if hasBackslash && strings.Contains(name, "[") {
		if lacks, _ := f.lacksMatch(f.inJobFolder(path.Clean(name))); lacks {
			return true
		}
	}
	pattern := "**/" + winpath.Appended(text) + "/**"
	lowerCase := strings.ToLower(pattern)
	for name := range f.sent {
		if matches(lowerCase, strings.ToLower(name)) && (hasBackslash || !matches(pattern, name)) {
			return true
		}
	}
	return false
}
