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

// noteAbout adds notes about a file or key.
func (l *loader) noteAbout(source string, notes []string) {
	for _, note := range notes {
		l.note("%s: %s", source, note)
	}
}

// noteUnlistedFiles points out arguments that name a file or folder which units will not see. That is no error: it may be an
// output.
func (l *loader) noteUnlistedFiles() {
	values := l.table.Values(l.spec.Job.First, 0)
	args, _ := values.Command(&l.spec.Job)
	words := args[1:]
	if commandColumn(l.spec.Job.Args) != "" {
		words = strings.FieldsFunc(shellScript(args), func(r rune) bool { return strings.ContainsRune(" \t\"';|&<>()", r) })
	}
	for _, word := range words {
		if _, value, isOption := strings.Cut(word, "="); isOption {
			word = value
		}
		if name := path.Clean(word); l.shared[name] == "" && !l.perUnit[name] && l.dir.check(name) == nil {
			l.note("the command names %s, which is not sent with the job: add it to inputs if units read it", name)
		}
	}
	for _, arg := range l.spec.Job.Args[1:] { // A folder that is the same for all units is usually for output.
		name := path.Clean(values.Expand(arg))
		isPart := slices.ContainsFunc(placeholders(arg), func(column string) bool { return l.origins[column].derived })
		if len(placeholders(arg)) > 0 && !isPart && name != "." && l.dir.isFolder(name) && !l.sendsFolder(name) {
			l.note("the command names the folder %s, which is not sent with the job: add %q to inputs if units read it", name, arg)
		}
	}
}

// sendsFolder reports whether the job sends anything from below a folder.
func (l *loader) sendsFolder(name string) bool {
	_, isGroup := l.table.Groups[name]
	inside := func(file string) bool { return strings.HasPrefix(file, name+"/") }
	return isGroup || slices.ContainsFunc(l.spec.Inputs, inside) || slices.ContainsFunc(l.spec.UnitInputs, inside)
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
