package manifest

import (
	"cmp"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"

	"idlegrid/jobs/calls"
)

// Call is a start of a program that a job's commands or shell scripts contain. At most one of Script, Module and Code is set.
type Call struct {
	Program string // as the command or the script's #! line names it
	Script  string // the file of the job's folder that runs
	Module  string // of python -m
	Code    string // of python -c, Rscript -e or a here-document; a private character stands for each computed part
}

// followCommands lists the calls of the units and of the combine step.
func (l *loader) followCommands(isFile func(name string) bool) (list calls.List) {
	j := &l.spec.Job
	read := func(name string) ([]byte, error) { return l.dir.head(name, calls.MaxScript+1) }
	if j.IsNative() {
		job := l.unitCommand()
		job.IsFile, job.Read = isFile, read
		list = calls.Follow(job)
		l.addFunctions(list.Functions)
	}
	if j.Combine != nil && j.Combine.Native {
		combine := calls.Follow(calls.Job{Words: j.Combine.Args, Units: 1, Values: func(uint64) []string { return nil }, IsFile: isFile, Read: read})
		list.Calls, list.Activated = append(list.Calls, combine.Calls...), append(list.Activated, combine.Activated...)
		list.Doubt = cmp.Or(list.Doubt, combine.Doubt)
	}
	return list
}

// Followed returns all that is known about the job's calls.
func (s *Spec) Followed() calls.List { return s.followed }

// addFunctions adds some of Options.Functions to the job's variables.
func (l *loader) addFunctions(names []string) {
	j := &l.spec.Job
	for _, name := range names {
		variable := calls.FunctionVariable(name)
		i, isSet := slices.BinarySearchFunc(j.Env, variable, func(v EnvVar, name string) int { return strings.Compare(v.Name, name) })
		if !isSet {
			j.Env = slices.Insert(j.Env, i, EnvVar{Name: variable, Value: strings.ReplaceAll(l.options.Functions[variable], "${", "$${")})
		}
	}
}

// unitCommand returns the units' command and variables, with a placeholder for each column and for the unit's number.
func (l *loader) unitCommand() calls.Job {
	j, number := &l.spec.Job, calls.Placeholder(len(l.table.Columns))
	anyUnit, env := Values{unitPlaceholder: number}, map[string]string{unitVariable: number}
	for i, c := range l.table.Columns {
		anyUnit[c.Name], env[c.Variable()] = calls.Placeholder(i), calls.Placeholder(i)
	}
	words, variables := anyUnit.Command(j)
	maps.Copy(env, l.options.Functions)
	for _, v := range variables {
		env[v.Name] = v.Value
	}
	return calls.Job{Words: words, Env: env, Units: j.Units, Values: func(unit uint64) []string {
		return append(l.table.Row(unit), strconv.FormatUint(j.First+unit, 10))
	}}
}

// noteUnfollowed points out the calls whose scripts or packages the units may lack.
func (l *loader) noteUnfollowed() {
	list := l.spec.followed
	if len(list.Activated) > 0 && l.spec.environment == nil {
		l.note("%s", activationNote(list.Activated[0]))
	}
	if list.Doubt != "" && l.mayLackScripts() {
		l.note("cannot tell which code %s runs: send its scripts and their modules with inputs: or --input", list.Doubt)
	}
}

func activationNote(environment string) string {
	return "the job activates the environment " + environment + ", whose packages are not sent: list them with packages: or environment:, or with -p"
}

// mayLackScripts reports whether the job's folder has a script that is not sent, or is too large to tell.
func (l *loader) mayLackScripts() (mayLack bool) {
	const maxFolders = 1000
	folders := 0
	err := fs.WalkDir(l.dir.root.FS(), ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case !e.IsDir():
			mayLack = calls.HasScriptExtension(name) && !l.isSent(name)
		case name != "." && !isVisible(e) || slices.Contains(l.spec.Results, name):
			return fs.SkipDir
		default:
			folders++
			mayLack = folders > maxFolders
		}
		if mayLack {
			return fs.SkipAll
		}
		return nil
	})
	return mayLack || err != nil
}
