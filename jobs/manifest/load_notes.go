package manifest

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"idlegrid/jobs/yamlfile"
)

// note tells the submitter of something that is allowed, but may not be intended.
func (l *loader) note(format string, args ...any) {
	l.spec.Notes = append(l.spec.Notes, fmt.Sprintf(format, args...))
}

// noteUnlistedFiles points out arguments that name a file which units will not see. That is no error: it may be an output.
func (l *loader) noteUnlistedFiles() {
	args, _ := l.table.Values(l.spec.Job.First, 0).Command(&l.spec.Job)
	for _, arg := range args[1:] {
		if _, value, isOption := strings.Cut(arg, "="); isOption {
			arg = value
		}
		if name := path.Clean(arg); l.shared[name] == "" && !l.perUnit[name] && l.dir.check(name) == nil {
			l.note("the command names %s, which is not sent with the job: add it to inputs if units read it", name)
		}
	}
}

// noteForeignPlaceholders points out a placeholder that is spelled as in a shell, Python or GNU parallel, if the job does not
// also use the right spelling. Every unit would get the same literal text.
func (l *loader) noteForeignPlaceholders() {
	var used []string // Paths do not count: ${file} is always in one, and that does not pass it to the command.
	for _, t := range l.templates {
		if !slices.ContainsFunc(l.paths, func(p pathTemplate) bool { return p.template == t }) {
			used = append(used, placeholders(t.text)...)
		}
	}
	args := l.spec.Job.Args
	for i, name := range l.placeholderNames() {
		if slices.Contains(used, name) {
			continue
		}
		spellings := []string{"$" + name, "{" + name + "}", "%" + name + "%"}
		if i == 0 && len(used) == 0 { // {} has no name, so the note suggests the first one.
			spellings = append(spellings, "{}")
		}
		for _, spelling := range spellings {
			// Only whole arguments and values of options count, because code has many dollar signs and braces.
			if slices.ContainsFunc(args, func(arg string) bool { return arg == spelling || strings.HasSuffix(arg, "="+spelling) }) {
				l.note("%s is passed as it is written: for each unit's value, write ${%s}", yamlfile.Clip(spelling), yamlfile.Clip(name))
			}
		}
	}
}

// notePaddedLines points out invisible spaces at the end of a list's lines.
func (l *loader) notePaddedLines(file string, lines []string) {
	if i := slices.IndexFunc(lines, func(line string) bool { return strings.TrimRight(line, " \t\u00a0") != line }); i >= 0 {
		l.note("%s: spaces at the end of a line are part of ${line}, as in %q", file, yamlfile.Clip(lines[i]))
	}
}
