package parallel

import (
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"idlegrid/coordinator/internal/submitter/unsent"
	"idlegrid/jobs"
	"idlegrid/jobs/environment"
	"idlegrid/jobs/manifest"
)

const (
	// maxFolders bounds the folders that units get without their files.
	maxFolders = 100
	// maxExpansions bounds the search for the files that one word names. No job has more files.
	maxExpansions = manifest.MaxFiles
)

// systemPath matches the files that every PC has itself.
var systemPath = regexp.MustCompile(`^/(usr|bin|sbin|lib\w*|etc|dev|proc)/`)

// findFiles returns the entries for the keys inputs and folders. Words that name files or folders are sent. The other folders of
// the project exist too, so that units can write into them as a direct run does.
// result is the glob of files that the units write, and that must not be sent although an earlier run has left them here.
func (c *command) findFiles(v *values, result string) (inputs, folders []string, err error) {
	for _, word := range c.words {
		if option, value, found := strings.Cut(word, "="); found && !strings.Contains(option, "/") && !exists(word) {
			word = value
		}
		names := expansions(word, v)
		existing, everyUnitHasFiles := []string(nil), len(names) > 0
		for _, name := range names {
			if dir := path.Dir(filepath.ToSlash(name)); isProjectFolder(dir) {
				folders = append(folders, dir)
			}
			files, err := filesNamedBy(name, strings.ContainsAny(word, "*?["))
			if err != nil {
				return nil, nil, err
			}
			files = slices.DeleteFunc(files, func(file string) bool { return doublestar.MatchUnvalidated(result, file) })
			existing, everyUnitHasFiles = append(existing, files...), everyUnitHasFiles && len(files) > 0
		}
		if everyUnitHasFiles && strings.Contains(word, "${arg") {
			existing = []string{word} // Each unit gets only its own.
		}
		inputs = append(inputs, existing...)
	}
	entries, err := os.ReadDir(".")
	for _, e := range entries {
		if e.IsDir() && !strings.HasPrefix(e.Name(), ".") && !strings.HasPrefix(e.Name(), ResultsPrefix) {
			folders = append(folders, e.Name())
		}
	}
	slices.Sort(inputs)
	return withoutCovered(slices.Compact(inputs), nil), firstDistinct(folders, maxFolders), err
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

// filesNamedBy returns the files and folders of the project that a word names.
func filesNamedBy(word string, isGlob bool) (files []string, err error) {
	names := []string{word}
	if isGlob && !exists(word) && filepath.IsLocal(word) {
		names, _ = filepath.Glob(word) // A word that is no valid pattern names nothing.
		names = slices.DeleteFunc(names, func(name string) bool { return strings.HasPrefix(filepath.Base(name), ".") })
	}
	for _, name := range names {
		send, err := shouldSend(name)
		if err != nil {
			return nil, err
		}
		if send {
			files = append(files, path.Clean(filepath.ToSlash(name)))
		}
	}
	return files, nil
}

func isProjectFolder(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.IsDir() && name != "." && filepath.IsLocal(name)
}

// shouldSend reports whether a word names a file or folder of the project.
func shouldSend(name string) (bool, error) {
	info, err := os.Stat(name)
	switch {
	case err != nil || path.Clean(name) == "." || systemPath.MatchString(name):
		return false, nil //nolint:nilerr // Most words are no paths.
	case filepath.IsLocal(name):
		return true, nil
	case info.IsDir(): // It may be plain text, such as "/" or "..".
		return false, nil
	}
	return false, jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s cannot be sent: units see only paths that are relative to the current folder and below it", name),
		"run gridctl in a folder that contains all files, and use relative paths; "+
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
		texts = append(texts, table.Values(0, unit).WithPathParts().Expand(word))
	}
	slices.Sort(texts)
	return slices.Compact(texts)
}

// withoutCovered removes the entries that another entry or one of the patterns includes, because job.yaml may name a file only once.
func withoutCovered(entries, patterns []string) []string {
	named := map[string]bool{}
	for _, entry := range slices.Concat(entries, patterns) {
		named[path.Clean(entry)] = true
	}
	return slices.DeleteFunc(entries, func(entry string) bool {
		for dir := entry; dir != "." && dir != "/"; {
			if dir = path.Dir(dir); named[dir] {
				return true
			}
		}
		return slices.ContainsFunc(patterns, func(pattern string) bool { return doublestar.MatchUnvalidated(path.Clean(pattern), entry) })
	})
}

func firstDistinct(names []string, most int) (first []string) {
	for _, name := range names {
		if len(first) < most && !slices.Contains(first, name) {
			first = append(first, name)
		}
	}
	return first
}

// currentFolderPrefix matches the absolute path of the current folder at the start of a longer path, with the characters around it.
func currentFolderPrefix() *regexp.Regexp {
	dir, err := os.Getwd()
	if err != nil || filepath.Dir(dir) == dir {
		dir = outputMark // No text has it.
	}
	return regexp.MustCompile(`(^|[\s"'=<>])` + regexp.QuoteMeta(dir+string(filepath.Separator)) + `([^\s/])`)
}

// findEnvironment returns the project's first file that lists packages, if the command runs Python.
func (c *command) findEnvironment() string {
	runsPython := slices.ContainsFunc(c.words, func(word string) bool {
		return strings.HasPrefix(word, "python") || word == "papermill" || strings.HasSuffix(word, ".py")
	})
	if !runsPython {
		return ""
	}
	for _, name := range []string{"environment.yml", "environment.yaml", "requirements.txt", "pyproject.toml"} {
		// If the file is too large or cannot be read, loading the job reports why.
		if info, err := os.Stat(name); err != nil {
			continue
		} else if !info.Mode().IsRegular() || info.Size() > environment.MaxFileSize {
			return name
		}
		if text, err := os.ReadFile(name); err != nil || !environment.ListsNothing(name, text) {
			return name
		}
	}
	return ""
}

// ownProgram returns a note if the user's PATH finds a program in a personal folder, or "". PCs run another program of that name,
// or none.
func ownProgram(name string) string {
	_, isFunction := os.LookupEnv(unsent.FunctionVariable(name))
	isBuiltin := slices.Contains([]string{"echo", "printf", "test", "[", "true", "false", "pwd", "kill"}, name)
	if isFunction || isBuiltin || strings.ContainsAny(name, `/\`) || exists(name) || runtime.GOOS != "linux" {
		return ""
	}
	found, err := exec.LookPath(name)
	if err != nil || strings.HasPrefix(found, "/usr/") || strings.HasPrefix(found, "/bin/") {
		return ""
	}
	return fmt.Sprintf("the PCs run their own %s, not %s; send a program in this folder by its relative path, or install it with -p", name, found)
}
