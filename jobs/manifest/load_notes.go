package manifest

import (
	"fmt"
	"slices"
	"strings"

	"idlegrid/jobs/yamlfile"
)

// note tells the submitter of something that is allowed, but may not be intended.
func (l *loader) note(format string, args ...any) {
	l.spec.Notes = append(l.spec.Notes, fmt.Sprintf(format, args...))
}

// noteAbout adds notes about a file or key.
func (l *loader) noteAbout(source string, notes []string) {
	for _, note := range notes {
		l.note("%s: %s", source, note)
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
