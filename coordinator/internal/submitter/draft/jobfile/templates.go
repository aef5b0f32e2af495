package jobfile

import (
	"fmt"
	"slices"
	"strings"

	"idlegrid/jobs/lazy"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/yamlfile"
)

// templateSet collects the texts that may have placeholders, and checks them against the units' values.
type templateSet struct {
	*keyReader
	all     []template
	paths   []pathTemplate    // those of them that name files
	origins map[string]origin // of the values, by column; nil if the units differ only by number
}

// template is a text that may have placeholders, and its place in job.yaml.
type template struct {
	field yamlfile.Field
	text  string
}

// pathTemplate names files of each unit.
type pathTemplate struct {
	template
	oneFile    bool // no glob or folder
	executable bool
}

// add registers a text, to be checked once the units are known.
func (l *templateSet) add(f yamlfile.Field, text string) {
	l.all = append(l.all, template{f, text})
}

func (l *templateSet) unitInput(p pathTemplate) {
	l.add(p.field, p.text)
	l.paths = append(l.paths, p)
	l.table.Inputs = append(l.table.Inputs, p.text)
}

// usedColumns returns the placeholders in job.yaml, other than ${unit}. ${a.stem} counts as a use of ${a} too.
func (l *templateSet) usedColumns() (names []string) {
	for _, t := range l.all {
		for _, name := range manifest.Placeholders(t.text) {
			column, _ := cutPathPart(name)
			names = append(names, name, column)
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == manifest.UnitPlaceholder })
}

// placeholderNames returns the placeholders that the job's units offer.
func (l *templateSet) placeholderNames() (names []string) {
	for _, c := range l.table.Columns {
		names = append(names, c.Name)
	}
	return append(names, manifest.UnitPlaceholder)
}

// checkTemplates reports unknown placeholders, and returns whether all templates can be expanded.
func (l *templateSet) checkTemplates() bool {
	if l.spec.Job.Units == 0 && l.origins != nil {
		return false // The units were reported as wrong, so their placeholders are unknown.
	}
	names, problems := l.placeholderNames(), len(l.Problems)
	values := l.table.Values(0, 0)
	for _, t := range l.all {
		if err := values.Check(t.text); err != nil {
			l.Wrong(t.field, err.Error(), placeholderHint(t.text, names))
		} else if slices.Index(names, manifest.UnitPlaceholder) < len(names)-1 && slices.Contains(manifest.Placeholders(t.text), manifest.UnitPlaceholder) {
			l.Wrong(t.field, "has ${unit}, which is both the unit's number and one of its parameters", "rename the parameter or column")
		}
	}
	return len(l.Problems) == problems
}

// placeholderHint says how to correct the first unknown placeholder in text. names are the known ones.
func placeholderHint(text string, names []string) string {
	if len(names) == 1 {
		return "did you mean ${unit}? It is the only variable; write $${ for ${ itself"
	}
	used := manifest.Placeholders(text)
	if i := slices.IndexFunc(used, func(name string) bool { return !slices.Contains(names, name) }); i >= 0 {
		unknown := used[i]
		if end := strings.IndexAny(unknown, "./%#"); end > 0 && slices.Contains(names[:len(names)-1], unknown[:end]) {
			if unknown[end] == '/' { // a shell's replacement, as in ${file/_R1/_R2}
				return `name the common part, as in files: "reads/{sample}_R1.fq", and add "reads/${sample}_R2.fq" to inputs`
			}
			return fmt.Sprintf("the parts of a path are ${%[1]s.name}, ${%[1]s.stem} and ${%[1]s.dir}", yamlfile.Clip(unknown[:end]))
		}
	}
	return "this job has ${" + yamlfile.OneLine(strings.Join(names, "}, ${")) + "}; write $${ for ${ itself"
}

// noteForeignPlaceholders points out a placeholder that is spelled as in a shell, Python or GNU parallel, if the job does not
// also use the right spelling. Every unit would get the same literal text.
func (l *templateSet) noteForeignPlaceholders() {
	var used []string // Paths do not count: ${file} is always in one, and that does not pass it to the command.
	for _, t := range l.all {
		if !slices.ContainsFunc(l.paths, func(p pathTemplate) bool { return p.template == t }) {
			used = append(used, manifest.Placeholders(t.text)...)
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

// mentions reports whether the command, an argument or a variable's value contains the text.
func (l *templateSet) mentions(text string) bool {
	return slices.ContainsFunc(l.all, func(t template) bool { return strings.Contains(t.text, text) })
}

var onePlaceholder = lazy.Regexp(`^\$\{[^}]*\}$`)

// IsPlaceholder reports whether a template only passes on one of a unit's values.
func IsPlaceholder(text string) bool { return onePlaceholder().MatchString(text) }
