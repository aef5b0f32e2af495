package jobfile

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/jobs/jobdir"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/yamlfile"
)

// pathEntry is one entry of units.files or units.folders.
type pathEntry struct {
	field yamlfile.Field
	text  string // as written
	namedPattern
}

func (l *unitLoader) unitFiles(f yamlfile.Field) []dimension {
	return l.unitPaths(f, "file", l.findFiles)
}

func (l *unitLoader) unitFolders(f yamlfile.Field) []dimension {
	return l.unitPaths(f, "folder", l.findFolders)
}

// unitPaths returns a column of the paths that the entries match, sorted, and a column for each named part of the patterns.
// Each path is sent to its units.
func (l *unitLoader) unitPaths(f yamlfile.Field, column string, find func(pathEntry) []string) []dimension {
	var names []string
	parts := map[string]manifest.Values{} // by path
	for _, item := range l.oneOrMany(f) {
		e, ok := l.pathEntry(item)
		if !ok {
			continue
		}
		if len(parts) == 0 {
			names = e.columns()
		}
		if !slices.Equal(slices.Sorted(slices.Values(names)), slices.Sorted(slices.Values(e.columns()))) {
			l.Wrong(item, "names other parts than the entries before it", "use the same {names} in every pattern")
			continue
		}
		maps.Copy(parts, l.splitPaths(e, find(e)))
	}
	d := dimension{{Name: column}}
	for _, name := range names {
		d = append(d, manifest.Column{Name: name})
		l.pointOutBareName(name)
	}
	for _, found := range slices.Sorted(maps.Keys(parts)) {
		for i, name := range names {
			d[i+1].Values = append(d[i+1].Values, parts[found][name])
		}
		if found = folders.Relative(l.spec.Job.StartFolder, found); strings.HasPrefix(found, "-") {
			found = "./" + found // Programs would take it for an option.
		}
		d[0].Values = append(d[0].Values, found)
	}
	l.templates.unitInput(pathTemplate{template: template{f, l.inJobFolder("${" + column + "}")}})
	return []dimension{d}
}

// pathEntry reads an entry. Braces that are part of a real name are taken literally.
func (l *unitLoader) pathEntry(item yamlfile.Field) (pathEntry, bool) {
	clean, ok := l.path(item)
	if !ok {
		return pathEntry{}, false
	}
	text, _ := l.Text(item)
	pattern, err := parsePattern(clean)
	if len(pattern.names) > 0 && (l.dir.IsFolder(clean) || !l.matchesNoFile(clean)) {
		pattern, err = namedPattern{glob: clean}, nil
	}
	if err != nil {
		l.fault(item, text, err)
	}
	return pathEntry{field: item, text: text, namedPattern: pattern}, err == nil
}

// matchesNoFile reports whether a pattern is valid and matches no file.
func (l *unitLoader) matchesNoFile(pattern string) bool {
	found, err := glob(l.dir, pattern)
	return err == nil && len(found.files) == 0 && l.dir.Check(pattern) != nil
}

// findFiles returns the files of an entry, or its folders if it is a glob that ends in / and matches no file.
func (l *unitLoader) findFiles(e pathEntry) []string {
	if !isGlob(e.glob) || l.dir.IsFolder(e.glob) {
		return l.files.match(e.field, e.glob)
	}
	matches, _, err := globFolders(l.dir, e.glob)
	hasFolders, endsInSlash := err == nil && len(matches) > 0, strings.HasSuffix(e.text, "/")
	asFolders := fmt.Sprintf("for a unit per folder, write folders: %q and ${folder}", yamlfile.Clip(e.text))
	switch {
	case !l.matchesNoFile(e.glob):
		if hasFolders && endsInSlash {
			l.note("%s: %q matches files, so its folders are left out: %s", e.field.Name, yamlfile.Clip(e.text), asFolders)
		}
	case endsInSlash:
		return l.findFolders(e)
	case hasFolders:
		l.Wrong(e.field, fmt.Sprintf("%q matches only folders", yamlfile.Clip(e.text)), asFolders+"; for a unit per file in them, add /**")
		return nil
	case len(e.names) > 0 && !jobdir.IsOutsideLink(err):
		l.Wrong(e.field, fmt.Sprintf("%q matches no file", yamlfile.Clip(e.text)), fmt.Sprintf("{%s} stands for one or more characters within a folder", yamlfile.Clip(e.names[0])))
		return nil
	}
	return l.files.match(e.field, e.glob)
}

func (l *unitLoader) findFolders(e pathEntry) []string {
	folders, results, err := globFolders(l.dir, e.glob)
	switch {
	case err != nil:
		l.fault(e.field, e.text, err)
	case len(folders) == 0 && !l.matchesNoFile(e.glob):
		l.Wrong(e.field, fmt.Sprintf("%q matches only files", yamlfile.Clip(e.text)), "for a unit per file, write files: and ${file}")
	case len(folders) == 0:
		l.Wrong(e.field, fmt.Sprintf("%q matches no folder", yamlfile.Clip(e.text)), "paths are relative to the folder of job.yaml")
	case len(results) > 0:
		l.note("%s: %s holds results of gridctl and gets no unit: name it if you mean it", e.field.Name, results[0])
	}
	return folders
}

// splitPaths returns the named parts of each path that fits the entry's pattern.
func (l *unitLoader) splitPaths(e pathEntry, paths []string) map[string]manifest.Values {
	all := map[string]manifest.Values{}
	var unfit, ambiguous string
	for _, name := range paths {
		parts, isAmbiguous := e.split(name)
		if parts == nil {
			unfit = cmp.Or(unfit, name)
			continue
		}
		if all[name] = parts; isAmbiguous {
			ambiguous = cmp.Or(ambiguous, name)
		}
	}
	const sameText = "a name that is used twice must match the same text"
	switch {
	case unfit != "" && len(all) == 0:
		l.Wrong(e.field, fmt.Sprintf("%q matches nothing, not even %q", yamlfile.Clip(e.text), yamlfile.Clip(unfit)), sameText)
	case unfit != "":
		l.note("%s: %s gets no unit, because %s", e.field.Name, unfit, sameText)
	}
	if ambiguous != "" {
		l.note("%s: %s fits the pattern in several ways; ${%s} is %q", e.field.Name, ambiguous, e.names[0], all[ambiguous][e.names[0]])
	}
	return all
}

// pointOutBareName explains that {name} is written ${name} outside the pattern that defines it.
func (l *unitLoader) pointOutBareName(name string) {
	bare := "{" + name + "}"
	hasBare := func(text string) bool { return strings.Contains(strings.ReplaceAll(text, "$"+bare, ""), bare) }
	for i, p := range l.Problems { // inputs and stdin were read before the name was known.
		if !strings.HasPrefix(p.Field, "units") && hasBare(p.Message) {
			l.Problems[i].Hint = "for each unit's value, write $" + bare
		}
	}
	// noteForeignPlaceholders covers whole arguments, and text with spaces may be code.
	if slices.ContainsFunc(l.templates.all, func(t template) bool { return hasBare(t.text) && t.text != bare && !strings.ContainsAny(t.text, " =") }) {
		l.note("%s is passed as it is written: for each unit's value, write $%[1]s", bare)
	}
}
