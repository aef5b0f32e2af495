package parallel

import (
	"bufio"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/argv"
	"idlegrid/coordinator/internal/submitter/pythonenv"
	"idlegrid/coordinator/internal/submitter/sent"
	"idlegrid/jobs/manifest"
)

var (
	pythonName    = regexp.MustCompile(`^python(3(\.\d+)?)?(\.exe)?$`)
	pythonShebang = regexp.MustCompile(`^#! ?/usr/bin/env (?:-S )?(python[\d.]*)`)
	// pythonOption matches an option that takes a value, which may be part of the same word.
	pythonOption = regexp.MustCompile(`(?s)^-[bBdEiIOPqsSuv]*([mcWX])(.*)`)
	// computedText matches the parts of a word that differ between units.
	computedText = regexp.MustCompile(`\$\{[^}]*\}|` + unknownPart)
)

// maxPythonOptions bounds the words after python that are searched for -m and -c.
const maxPythonOptions = 16

// pythonCall is a word that may run Python, with the module of -m or the code of -c.
type pythonCall struct{ program, module, code string }

func pythonCallsIn(words []word) (calls []pythonCall) {
	for i, w := range words {
		if w.Role.MayBeRead() && pythonName.MatchString(path.Base(w.Value)) {
			calls = append(calls, parsePythonCall(w.Value, valuesOf(words[i+1:min(i+maxPythonOptions, len(words))])))
		}
	}
	return calls
}

func parsePythonCall(program string, args []string) pythonCall {
	for ; len(args) > 0 && strings.HasPrefix(args[0], "-"); args = args[1:] {
		match := pythonOption.FindStringSubmatch(args[0])
		if match == nil {
			continue
		}
		value := match[2]
		if value == "" && len(args) > 1 {
			value, args = args[1], args[1:]
		}
		switch match[1] {
		case "m":
			return pythonCall{program: program, module: value}
		case "c":
			return pythonCall{program: program, code: computedText.ReplaceAllString(value, "x")}
		}
	}
	return pythonCall{program: program}
}

// findPython records how a command without a list of packages runs Python.
func (j *Job) findPython(c *command) {
	seen, hasWrapper := map[pythonCall]bool{}, slices.ContainsFunc(c.programs, argv.IsWrapper)
	for _, call := range c.pythonCalls {
		switch {
		case seen[call] || !hasWrapper && !slices.Contains(c.programs, call.program):
		case !strings.Contains(call.program, "/"):
			j.addPythonCall(call)
		case filepath.IsLocal(call.program) && pythonenv.DirOf(call.program) != "":
			j.warn(call.program + " works only on this computer; activate its environment, and write python instead")
		}
		seen[call] = true
	}
	for _, name := range c.programs {
		if j.Python == "" && filepath.IsLocal(name) {
			j.Python = pythonInShebang(name)
		}
	}
}

func (j *Job) addPythonCall(call pythonCall) {
	// Every environment has both names, but only python3 can do without one. A name with a version may be another installation.
	preference := []string{"python3", "python"}
	if slices.Index(preference, call.program) >= slices.Index(preference, j.Python) {
		j.Python = call.program
	}
	if call.module != "" {
		j.pythonSources.Modules = append(j.pythonSources.Modules, expansions(call.module, j.values)...)
	}
	if call.code != "" {
		j.pythonSources.Code = append(j.pythonSources.Code, call.code)
	}
}

// pythonInShebang returns the Python that a script takes from PATH, or "". Loading the job reports a script that cannot be read.
func pythonInShebang(script string) string {
	f, err := os.Open(script)
	if err != nil {
		return ""
	}
	defer f.Close() // It is only read.
	if lines := bufio.NewScanner(f); lines.Scan() && pythonShebang.Match(lines.Bytes()) {
		return pythonShebang.FindStringSubmatch(lines.Text())[1]
	}
	return ""
}

// PythonSources returns the Python code that the units run. spec is the loaded YAML.
func (j *Job) PythonSources(spec *manifest.Spec) pythonenv.Sources {
	sources := j.pythonSources
	sources.Inputs = spec.Inputs
	for _, name := range spec.Scripts {
		switch {
		case !strings.EqualFold(path.Ext(name), ".py") && pythonInShebang(name) == "":
		case !j.arguments[name]:
			sources.Imports = append(sources.Imports, name)
		default:
			sources.Scripts = append(sources.Scripts, name)
		}
	}
	return sources
}

// UsePackages adds packages to the job, and writes their files into dir, a name in the current folder.
func (j *Job) UsePackages(choice *pythonenv.Choice, dir string) error {
	if err := choice.Write(dir); err != nil {
		return err
	}
	j.wheels = map[string]pythonenv.Wheel{}
	for _, wheel := range choice.Wheels {
		j.wheels[path.Join(dir, wheel.Name)] = wheel
	}
	w := &writer{}
	w.list("packages", choice.CondaPackages())
	w.value("environment", quoted(path.Join(dir, pythonenv.RequirementsFile)), len(choice.Pins) > 0)
	if j.HasCopiedPackages() {
		fmt.Fprintln(w, "# These are copies. After you change one of these packages, save the job again.")
	}
	w.list("wheels", slices.Sorted(maps.Keys(j.wheels)))
	j.YAML = append(j.YAML, w.Bytes()...)
	return nil
}

// DropPythonWarning removes the warning that the PCs run their own Python.
func (j *Job) DropPythonWarning() {
	for _, name := range []string{j.Python, "python", "python3"} { // An environment has both.
		j.Warnings = slices.DeleteFunc(j.Warnings, func(warning string) bool { return warning == ownProgram(name) })
	}
}

// HasCopiedPackages reports whether the job sends packages from the user's disk.
func (j *Job) HasCopiedPackages() bool { return len(j.wheels) > 0 }

// withContentsOfWheels replaces each wheel of UsePackages by its files, because the user has not chosen those.
func (j *Job) withContentsOfWheels(files []sent.File) []sent.File {
	for _, file := range slices.Sorted(maps.Keys(j.wheels)) {
		wheel := j.wheels[file]
		files = slices.DeleteFunc(files, func(f sent.File) bool { return f.Path == file })
		for _, name := range slices.Sorted(maps.Keys(wheel.Files)) {
			files = append(files, sent.File{
				Path: wheel.Name + "/" + name, Bytes: wheel.Files[name], Reason: "in your installed package " + wheel.Project,
				MayBePrivate: wheel.Editable && !slices.Contains([]string{".py", ".pyi", ".typed"}, path.Ext(name)),
			})
		}
	}
	return files
}
