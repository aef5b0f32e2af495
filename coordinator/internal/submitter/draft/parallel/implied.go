package parallel

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/folders"
)

var (
	// withoutExtension matches the placeholder for {.} at the start of a name. It captures the column, and the text that continues the name.
	withoutExtension = regexp.MustCompile(`(?:^(?:-\w)?|[\s=,:"'(])(?:\./)?\$\{(arg\d*)\.noext\}([\pL\pN_./$-]*)`)
	usedColumn       = regexp.MustCompile(`\$\{arg\d*`)
)

// wholeValuesOf returns a word {} for each {.} to which the program may add the extension, as gmx mdrun -deffnm {.} does. A word such
// as {.}.png or out/{.} names another file.
func (j *Job) wholeValuesOf(w word) (wholes []word) {
	for _, match := range withoutExtension.FindAllStringSubmatch(w.Value, -1) {
		whole, suffix := "${"+match[1]+"}", match[2]
		restoresName := func(value string) bool { return path.Ext(value) == suffix } // as in python -c "open('{.}.csv')"
		if w.Role.MayBeRead() && (suffix == "" || suffix == "." && !w.IsGlob || strings.Contains(w.Value, "(") && slices.ContainsFunc(expansions(whole, j.values), restoresName)) {
			wholes = append(wholes, word{Value: whole, Role: calls.File})
		}
	}
	return wholes
}

// appendImplied adds the inputs for words that are not arguments of the command itself. It skips those whose files the units get
// anyway, because a further entry would change the job's seeds.
func (j *Job) appendImplied(inputs []string, words []word, o *Options) ([]string, error) {
	named := cleanPaths(slices.Concat(inputs, o.Inputs))
	templates := slices.DeleteFunc(slices.Collect(maps.Keys(named)), func(entry string) bool { return !hasValue(word{Value: entry}) })
	isLacking := func(name string) bool {
		return !folders.IsInside(path.Clean(name), named) && !matchesAny(path.Clean(name), o.Inputs)
	}
	for _, w := range words {
		names := expansions(w.Value, j.values)
		namesSameFiles := func(template string) bool {
			return usedColumn.FindString(template) == usedColumn.FindString(w.Value) && maps.Equal(cleanPaths(expansions(template, j.values)), cleanPaths(names))
		}
		if !slices.ContainsFunc(names, isLacking) || slices.ContainsFunc(templates, namesSameFiles) {
			continue
		}
		entries, err := j.inputsFor(w, names, o)
		if err != nil {
			return nil, err
		}
		inputs = append(inputs, entries...)
	}
	return inputs, nil
}
