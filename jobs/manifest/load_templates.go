package manifest

import (
	"fmt"
	"slices"
	"strings"

	"idlegrid/jobs/yamlfile"
)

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

// template registers a text, to be checked once the units are known.
func (l *loader) template(f yamlfile.Field, text string) {
	l.templates = append(l.templates, template{f, text})
}

func (l *loader) unitInput(p pathTemplate) {
	l.template(p.field, p.text)
	l.paths = append(l.paths, p)
	l.table.Inputs = append(l.table.Inputs, p.text)
}

// usedColumns returns the placeholders in job.yaml, other than ${unit}. ${a.stem} counts as a use of ${a} too.
func (l *loader) usedColumns() (names []string) {
	for _, t := range l.templates {
		for _, name := range placeholders(t.text) {
			column, _ := cutPathPart(name)
			names = append(names, name, column)
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == unitPlaceholder })
}

// placeholderNames returns the placeholders that the job's units offer.
func (l *loader) placeholderNames() (names []string) {
	for _, c := range l.table.Columns {
		names = append(names, c.Name)
	}
	return append(names, unitPlaceholder)
}

// checkTemplates reports unknown placeholders, and returns whether all templates can be expanded.
func (l *loader) checkTemplates() bool {
	if l.spec.Job.Units == 0 && l.hasValues {
		return false // The units were reported as wrong, so their placeholders are unknown.
	}
	names, problems := l.placeholderNames(), len(l.Problems)
	values := l.table.Values(0, 0)
	for _, t := range l.templates {
		if _, err := expand(t.text, values.lookup); err != nil {
			l.Wrong(t.field, err.Error(), placeholderHint(t.text, names))
		} else if slices.Index(names, unitPlaceholder) < len(names)-1 && slices.Contains(placeholders(t.text), unitPlaceholder) {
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
	used := placeholders(text)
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
