package parallel

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/bmatcuk/doublestar/v4"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/winpath"
	"idlegrid/jobs"
)

// windowsLine turns the parts of a command line that was typed on Windows into those that a POSIX shell would have passed: wildcards
// are expanded, and paths are relative and have slashes. On other systems its methods change nothing.
type windowsLine struct {
	*Options
	job    *Job
	folder fs.FS
	words  []string        // of the command, as typed
	warned map[string]bool // the formats of the warnings so far
}

func newWindowsLine(j *Job, args []string, o *Options) *windowsLine {
	words, _ := cutCommand(args)
	return &windowsLine{Options: o, job: j, folder: winpath.Folder("."), words: words, warned: map[string]bool{}}
}

// warnOnce warns only of the first of many similar values.
func (w *windowsLine) warnOnce(format, text string) {
	if !w.warned[format] {
		w.warned[format] = true
		w.job.warn(fmt.Sprintf(format, text))
	}
}

// convertOptions converts the options that are always paths.
func (w *windowsLine) convertOptions() {
	if w.WindowsDir == "" {
		return
	}
	convert := func(name string) string {
		name, _ = winpath.Relative(w.WindowsDir, name)
		return strings.TrimPrefix(winpath.ToSlash(name), "./")
	}
	w.Environment, w.Inputs, w.ArgFiles = convert(w.Environment), slices.Clone(w.Inputs), slices.Clone(w.ArgFiles)
	for _, names := range [][]string{w.Inputs, w.ArgFiles} {
		for i := range names {
			names[i] = convert(names[i])
			w.checkCase(names[i])
		}
	}
}

// checkCase warns if a wildcard that is not expanded here matches more files on Windows than in the job.
func (w *windowsLine) checkCase(pattern string) {
	if w.isPOSIXShell() || !winpath.HasWildcard(pattern) {
		return
	}
	matches, _ := winpath.Glob(w.folder, pattern) // Loading the job reports a folder that cannot be read.
	if i := slices.IndexFunc(matches, func(name string) bool { return !doublestar.MatchUnvalidated(winpath.ToSlash(pattern), name) }); i >= 0 {
		w.job.warn(fmt.Sprintf("%s does not match %s here, because the PCs compare names exactly: name that file too", pattern, matches[i]))
	}
}

// expandSources expands the wildcards after ::: and ::::, except in values that the command uses as text.
func (w *windowsLine) expandSources(args []string) ([]string, error) {
	if w.isPOSIXShell() {
		return args, nil
	}
	expanded, separator, position := slices.Clone(w.words), "", len(w.ArgFiles)
	for _, arg := range args[len(w.words):] {
		if isSeparator(arg) {
			separator = arg
		}
		namesFiles := strings.HasPrefix(separator, "::::")
		if isSeparator(arg) != namesFiles { // Each ::: starts a source, and so does each file after ::::.
			position++
		}
		matches := []string{arg}
		if winpath.HasWildcard(arg) && (namesFiles || len(w.words) > 0 && !w.isUsedAsText(position)) {
			var err error
			if matches, err = w.expand(arg); err != nil {
				return nil, err
			}
		}
		expanded = append(expanded, matches...)
	}
	return expanded, nil
}

// bareWildcards matches a text such as * or .*, which may as well be an operator or a regular expression. Quotes cannot settle that,
// because PowerShell removes them.
var bareWildcards = regexp.MustCompile(`^[*?.]+$|^\.[^\\/]*$`)

// expand returns the matches of a pattern, or else the pattern itself.
func (w *windowsLine) expand(typed string) ([]string, error) {
	pattern, wasAbsolute := winpath.Relative(w.WindowsDir, typed)
	kind := winpath.Classify(w.folder, pattern)
	switch {
	case kind == winpath.Outside:
		return nil, outsideError(typed)
	case bareWildcards.MatchString(pattern):
		if kind == winpath.Existing {
			w.job.warn(fmt.Sprintf(`%s is passed as text; for the files that it matches, write .\%[1]s`, typed))
		}
		return []string{typed}, nil
	case kind == winpath.Text && (!winpath.HasExtension(pattern) || strings.ContainsAny(pattern, `\/`)):
		return []string{typed}, nil
	case strings.Contains(pattern, "**"):
		return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s: ** is not supported on the command line", typed),
			`in cmd.exe, pipe dir /b /s data\*.csv into gridctl; in PowerShell, write ::: (ls data -Recurse -Filter *.csv).FullName`)
	}
	matches, err := winpath.Glob(w.folder, pattern)
	if err != nil {
		return nil, fmt.Errorf("expand %s: %w", typed, err)
	}
	if len(matches) == 0 {
		w.job.warn(typed + " matches no file, so it is passed as text")
		return []string{typed}, nil
	}
	if wasAbsolute {
		w.job.noteRelative()
	}
	w.job.note(fmt.Sprintf("%s matches %s", typed, program.Count(len(matches), "name")))
	for _, match := range matches {
		w.job.matchedBy[path.Clean(match)] = typed
	}
	return matches, nil
}

// decodeLines converts the lines that dir has written in a legacy code page. A line is converted only if it then names a file,
// because nothing else shows which code page is right.
func (w *windowsLine) decodeLines(lines []string) {
	for i := range lines {
		for _, decode := range w.CodePages {
			if utf8.ValidString(lines[i]) {
				break
			}
			decoded, err := decode(lines[i])
			if name, _ := winpath.Relative(w.WindowsDir, decoded); err == nil && winpath.Classify(w.folder, name) == winpath.Existing {
				lines[i] = decoded
			}
		}
	}
}

// convertValues converts the paths among the values at a position, counted from 1. Without a command, each value is one.
func (w *windowsLine) convertValues(position int, values []string) []string {
	if w.WindowsDir == "" || w.isUsedAsText(position) {
		return values
	}
	converted, known := make([]string, len(values)), map[string]string{} // Linked sources repeat their values.
	for i, value := range values {
		switch _, isKnown := known[value]; {
		case isKnown:
		case len(w.words) == 0:
			known[value] = w.convertTokens(tokenize([]string{value}, false))[0]
		default:
			known[value], _ = w.convertPath(value, value, calls.Path)
		}
		converted[i] = known[value]
	}
	return converted
}

// convertPath returns a path as the units need it, and any other text unchanged. example is the text in the first unit.
func (w *windowsLine) convertPath(text, example string, role calls.Role) (converted string, isPath bool) {
	if role == calls.Text || !strings.ContainsAny(text, `\:`) {
		return text, false
	}
	if relative, wasAbsolute := winpath.Relative(w.WindowsDir, text); wasAbsolute {
		w.job.noteRelative()
		return winpath.ToSlash(relative), true
	}
	switch kind := winpath.Classify(w.folder, example); {
	case kind == winpath.Existing:
		return winpath.ToSlash(text), true
	case role == calls.Printed:
	case kind == winpath.Outside:
		w.warnOnce("the units will not have %s, because it is outside the current folder", text)
	case kind == winpath.New || role == calls.Output:
		return winpath.ToSlash(text), true
	case kind == winpath.Possible:
		w.warnOnce("%s is passed with its backslashes: if it is a path, write it with /", text)
	}
	return text, false
}

// isUsedAsText reports whether the command takes the values at a position only as text, such as the pattern of grep.
func (w *windowsLine) isUsedAsText(position int) (isText bool) {
	var words []string
	for _, word := range w.words {
		words = append(words, w.job.withPositions(word, w.Options))
	}
	if !slices.ContainsFunc(words, replacement.MatchString) {
		words = append(words, "{}")
	}
	for _, t := range tokenize(words, w.Quote) {
		for _, match := range replacement.FindAllStringSubmatch(t.text, -1) {
			if match[0] != "{#}" && (match[1] == "" || match[1] == strconv.Itoa(position)) {
				// {} may stand for a pattern and a file, and {/} shows that the value is a path.
				if isText = t.role == calls.Text && match[2] == "" && (match[1] != "" || position == 1); !isText {
					return false
				}
			}
		}
	}
	return isText
}
