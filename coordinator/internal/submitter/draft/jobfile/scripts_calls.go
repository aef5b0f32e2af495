package jobfile

import (
	"cmp"
	"maps"
	"strconv"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/yamlfile"
)

// followCommands lists the calls of the units and of the combine step.
func (l *scriptLoader) followCommands(isFile func(name string) bool) (list calls.List) {
	j := &l.spec.Job
	read := func(name string) ([]byte, error) { return l.dir.Head(name, calls.MaxScript+1) }
	if j.IsNative() {
		job := l.unitCommand()
		job.IsFile, job.Read, job.Start, job.OwnPaths = isFile, read, j.StartFolder, l.spec.OwnPath.Spellings
		list = calls.Follow(job)
		l.addFunctions(list.Functions)
	}
	if j.Combine != nil && j.Combine.Native {
		combine := calls.Follow(calls.Job{Words: j.Combine.Args, Units: 1, Values: func(uint64) []string { return nil }, IsFile: isFile, Read: read})
		list.Calls, list.Environments = append(list.Calls, combine.Calls...), append(list.Environments, combine.Environments...)
		list.StandIns, list.Doubt, list.Refusal = append(list.StandIns, combine.StandIns...), cmp.Or(list.Doubt, combine.Doubt), cmp.Or(list.Refusal, combine.Refusal)
	}
	if list.Refusal.Reason != "" {
		l.Problems = append(l.Problems, yamlfile.Problem{File: l.File, Message: list.Refusal.Reason, Hint: list.Refusal.Hint})
	}
	return list
}

// addFunctions adds some of the exported functions to the job's variables.
func (l *scriptLoader) addFunctions(names []string) {
	j := &l.spec.Job
	for _, name := range names {
		variable := calls.FunctionVariable(name)
		if !j.HasVariable(variable) {
			j.Env = manifest.SetVariable(j.Env, manifest.EnvVar{Name: variable, Value: manifest.Escape(l.functions[variable])})
		}
	}
}

// unitCommand returns the units' command and variables, with a placeholder for each column and for the unit's number.
func (l *scriptLoader) unitCommand() calls.Job {
	j, number := &l.spec.Job, calls.Placeholder(len(l.table.Columns))
	anyUnit, env := manifest.Values{manifest.UnitPlaceholder: number}, map[string]string{unitVariable: number}
	for i, c := range l.table.Columns {
		anyUnit[c.Name], env[c.Variable()] = calls.Placeholder(i), calls.Placeholder(i)
	}
	words, variables := anyUnit.Command(j)
	maps.Copy(env, l.functions)
	for _, v := range variables {
		env[v.Name] = v.Value
	}
	return calls.Job{Words: words, Env: env, Units: j.Units, Values: func(unit uint64) []string {
		return append(l.table.Row(unit), strconv.FormatUint(j.First+unit, 10))
	}}
}

// noteUnfollowed points out the calls whose scripts the units may lack.
func (l *scriptLoader) noteUnfollowed() {
	list := l.spec.Followed
	if list.Doubt != "" && l.files.mayLackScripts() {
		l.note("cannot tell which code %s runs: send its scripts and their modules with inputs: or --input", list.Doubt)
	}
}
