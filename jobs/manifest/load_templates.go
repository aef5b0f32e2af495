package manifest

import (
	"fmt"
	"path"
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

// usedColumns returns the placeholders in job.yaml, other than ${unit}.
func (l *loader) usedColumns() (names []string) {
	for _, t := range l.templates {
		names = append(names, placeholders(t.text)...)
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
	hint := "did you mean ${unit}? It is the only variable; write $${ for ${ itself"
	if len(names) > 1 {
		hint = "this job has ${" + yamlfile.OneLine(strings.Join(names, "}, ${")) + "}; write $${ for ${ itself"
	}
	values := l.table.Values(0, 0)
	for _, t := range l.templates {
		if _, err := expand(t.text, values.lookup); err != nil {
			l.Wrong(t.field, err.Error(), hint)
		} else if slices.Index(names, unitPlaceholder) < len(names)-1 && slices.Contains(placeholders(t.text), unitPlaceholder) {
			l.Wrong(t.field, "has ${unit}, which is both the unit's number and one of its parameters", "rename the parameter or column")
		}
	}
	return len(l.Problems) == problems
}

// resolvePaths finds the files of every unit. It reports the first problem of each template.
func (l *loader) resolvePaths() {
	l.table.Groups = map[string][]string{}
	for _, p := range l.paths {
		seen := map[string]bool{}
		for unit := range min(l.spec.Job.Units, maxTableUnits) {
			values := l.table.Values(l.spec.Job.First, unit)
			if text := values.Expand(p.text); !seen[text] {
				seen[text] = true
				if !l.resolvePath(p, values) || !l.withinFileLimit(p.field) {
					break
				}
			}
		}
	}
}

func (l *loader) resolvePath(p pathTemplate, values Values) bool {
	f := p.field
	f.Name = fmt.Sprintf("%s of unit %s", f.Name, values[unitPlaceholder])
	text := values.Expand(p.text)
	name, err := cleanPath(text)
	for _, used := range placeholders(p.text) {
		if values[used] == "" && (err != nil || l.dir.isFolder(name)) { // Otherwise data/${id} would send all of data.
			err = fault(fmt.Sprintf("names no file, because ${%s} is empty", used), "")
		}
	}
	files := []string{name}
	switch {
	case err != nil:
	case !p.oneFile && l.dir.isFolder(name):
		files = l.match(f, name)
		l.table.Groups[name] = files
	case !p.oneFile && isGlob(p.text):
		literal := Values{} // Only the template is a pattern; values are not.
		for key, value := range values {
			literal[key] = escapeGlob(value)
		}
		files = l.match(f, path.Clean(literal.Expand(p.text)))
		l.table.Groups[name] = files
	default:
		if err = l.checkFile(name); err == nil && p.executable {
			err = l.checkRunnable(name, true)
		}
	}
	if err != nil {
		l.fault(f, text, err)
		return false
	}
	for _, file := range files {
		if l.shared[file] == "" {
			l.perUnit[file] = true
		}
	}
	return len(files) > 0
}
