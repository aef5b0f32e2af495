package parallel

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// maxExpansions bounds the search for the files that one word names. No job has more files.
const maxExpansions = manifest.MaxFiles

// systemPath matches the files that every PC has itself.
var systemPath = regexp.MustCompile(`^/(usr|bin|sbin|lib\w*|etc|dev|proc)/`)

// findFiles returns the entries for the key inputs. Words that name files or folders are sent.
func (j *Job) findFiles(words []word, o *Options) (inputs []string, err error) {
	var implied []word
	for _, w := range words {
		if w.Role == calls.Excluded || w.Role == calls.Ambiguous {
			j.recordExclusion(w)
			continue
		}
		if !w.Role.MayBeRead() && !w.IsGlob || w.Role == calls.Output {
			continue
		}
		if key, value, found := strings.Cut(w.Value, "="); found && !strings.Contains(key, "/") && !exists(w.Value) {
			w.Value, w.IsGlob = value, false
		}
		if implied = append(implied, j.wholeValuesOf(w)...); w.IsNested {
			implied = append(implied, w)
			continue
		}
		entries, err := j.inputsFor(w, expansions(w.Value, j.values), o)
		if err != nil {
			return nil, err
		}
		inputs = append(inputs, entries...)
	}
	if inputs, err = j.appendImplied(inputs, implied, o); err != nil {
		return nil, err
	}
	slices.Sort(inputs)
	return withoutCovered(slices.Compact(inputs), nil), nil
}

// inputsFor returns the entries of inputs for a word, whose texts in the units are names. It leaves out the files that the units write,
// even if an earlier run has left them here.
func (j *Job) inputsFor(w word, names []string, o *Options) (entries []string, err error) {
	everyUnitHasFiles, label := len(names) > 0, j.firstLabel(w, names, o)
	for _, name := range names {
		if label != "" && isProjectFolder(name) {
			j.Label, j.LabelFolders, everyUnitHasFiles = label, append(j.LabelFolders, path.Clean(filepath.ToSlash(name))), false
			continue
		}
		files, err := j.filesNamedBy(w, name)
		if err != nil {
			return nil, err
		}
		files = slices.DeleteFunc(files, func(file string) bool { return doublestar.MatchUnvalidated(o.Result, file) })
		for _, file := range files {
			j.recordCause(file, w, name)
		}
		entries, everyUnitHasFiles = append(entries, files...), everyUnitHasFiles && len(files) > 0
	}
	if everyUnitHasFiles && hasValue(w) {
		return []string{goPattern(w.Value)}, nil // Each unit gets only its own.
	}
	return entries, nil
}

// firstLabel returns the first of a word's texts that names nothing, or "". Such a text shows that the values are labels, unless the user has
// written the word as a path. A blank line in a list shows nothing.
func (j *Job) firstLabel(w word, texts []string, o *Options) string {
	if w.Role != calls.Path || !hasValue(w) || strings.ContainsAny(w.Value, "/*?[") {
		return ""
	}
	if o.PerUnit > 1 && strings.Contains(j.line, "{}") { // -N has spread one list over the columns.
		texts = nil
		for _, c := range j.values.Columns {
			texts = append(texts, c.Values...)
		}
	}
	for _, text := range texts {
		if strings.TrimSpace(text) != "" && !exists(text) {
			return text
		}
	}
	return ""
}

func hasValue(w word) bool { return strings.Contains(w.Value, "${arg") }

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

// filesNamedBy returns the files and folders of the project that a word names, in a unit where it has the given text.
func (j *Job) filesNamedBy(w word, text string) (files []string, err error) {
	names := []string{text}
	if strings.ContainsAny(w.Value, "*?[") && !exists(text) && isRelative(text) {
		names = visibleMatches(text)
		if calls.HasOnlyWildcards(text) && (!w.IsGlob || !w.Role.MayBeRead()) {
			if !w.IsGlob && len(names) > 0 { // Package unsent warns of the globs that a shell expands.
				j.warn(fmt.Sprintf("%.40q is taken for text, and sends no files: if the program expands it, send them with --input", text))
			}
			return nil, nil
		}
	}
	for _, name := range names {
		send, err := shouldSend(name)
		if err != nil {
			return nil, err
		}
		if takesFolders := w.Role == calls.Path || w.IsGlob; send && (takesFolders || !isProjectFolder(name)) {
			files = append(files, path.Clean(filepath.ToSlash(name)))
		}
	}
	return files, nil
}

// goPattern translates a shell's glob. In Go, [!a] would match the very letter that it excludes.
func goPattern(glob string) string { return strings.ReplaceAll(glob, "[!", "[^") }

// visibleMatches expands a glob. A match is left out if a wildcard stands for a hidden file or folder.
func visibleMatches(glob string) []string {
	names, _ := filepath.Glob(goPattern(glob)) // A word that is no valid pattern names nothing.
	written := strings.Split(filepath.ToSlash(glob), "/")
	return slices.DeleteFunc(names, func(name string) bool {
		return slices.ContainsFunc(strings.Split(filepath.ToSlash(name), "/"), func(element string) bool {
			return strings.HasPrefix(element, ".") && !slices.Contains(written, element)
		})
	})
}

func isProjectFolder(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.IsDir() && isRelative(name)
}

// isRelative reports whether a relative path names something below the current folder, or below one of its parents. Loading the job
// refuses the latter, unless the job has such a root.
func isRelative(name string) bool {
	for name = filepath.Clean(name); strings.HasPrefix(name, ".."+string(filepath.Separator)); {
		name = name[len("../"):]
	}
	return name != "." && filepath.IsLocal(name)
}

// shouldSend reports whether a word names a file or folder of the project.
func shouldSend(name string) (bool, error) {
	info, err := os.Stat(name)
	switch {
	case err != nil || path.Clean(name) == "." || systemPath.MatchString(name):
		return false, nil //nolint:nilerr // Most words are no paths.
	case isRelative(name):
		return true, nil
	case info.IsDir(): // It may be plain text, such as "/" or "..".
		return false, nil
	}
	return false, outsideError(name)
}

func outsideError(name string) error {
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s cannot be sent: units see only paths that are relative to the current folder", name),
		"use a relative path, with --root for a folder above; "+
			"or link their folder here (ln -s DIR data; on Windows, mklink /J data DIR) and pass --allow DIR")
}

// expansions returns the distinct texts that a word has in the units, or none if there are too many.
func expansions(word string, v *values) []string {
	table := &manifest.Table{Product: v.Product}
	for _, c := range v.Columns {
		if strings.Contains(word, "${"+c.Name+"}") || strings.Contains(word, "${"+c.Name+".") {
			table.Columns = append(table.Columns, c)
		}
	}
	if len(table.Columns) == 0 {
		return []string{manifest.Values{}.Expand(word)}
	}
	if table.Units() > maxExpansions {
		return nil
	}
	var texts []string
	for unit := range table.Units() {
		texts = append(texts, jobfile.WithPathParts(table.Values(0, unit)).Expand(word))
	}
	slices.Sort(texts)
	return slices.Compact(texts)
}

// withoutCovered removes the entries that another entry or one of the patterns includes, because job.yaml may name a file only once.
func withoutCovered(entries, patterns []string) []string {
	named := cleanPaths(slices.Concat(entries, patterns))
	return slices.DeleteFunc(entries, func(entry string) bool {
		return folders.IsInside(path.Dir(entry), named) || matchesAny(entry, patterns)
	})
}

func cleanPaths(names []string) map[string]bool {
	set := map[string]bool{}
	for _, name := range names {
		set[path.Clean(name)] = true
	}
	return set
}

func matchesAny(name string, patterns []string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return doublestar.MatchUnvalidated(path.Clean(pattern), name) })
}

// currentFolderPrefix matches the absolute path of the current folder at the start of a longer path, with the characters around it.
func currentFolderPrefix() *regexp.Regexp {
	dir, err := os.Getwd()
	if err != nil || filepath.Dir(dir) == dir {
		dir = calls.Unknown // No text has it.
	}
	return regexp.MustCompile(`(^|[\s"'=<>])` + regexp.QuoteMeta(dir+string(filepath.Separator)) + `([^\s/])`)
}
