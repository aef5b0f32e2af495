package jobfile

import (
	"regexp"
	"slices"
	"strings"

	"idlegrid/jobs/manifest"
)

// warnOfStdinName warns about a job that refers by name to a file which its units get only as standard input. The file is not added,
// because the name may be a label or an output, and a further input would change the seeds or results of such a job.
func (l *scriptLoader) warnOfStdinName() {
	stdin := l.table.Stdin
	if len(l.Problems) > 0 || stdin == "" || slices.Contains(l.table.Inputs, stdin) || !l.someUnitLacksStdinFile() {
		return
	}
	names := []string{stdin}
	for _, c := range l.table.Columns {
		if stdin == "${"+c.Name+"}" {
			names = append(names, c.Variable())
		}
	}
	code := l.code()
	isUsed := func(name string) bool {
		isVariable := !strings.Contains(name, "${")
		return regexp.MustCompile(`(^|[^$]|\$\b)`+regexp.QuoteMeta(name)+`($|\W)`).MatchString(code) || isVariable && l.files.inputsMention(name)
	}
	mention, isBlock := slices.IndexFunc(names, isUsed), l.spec.Split != nil && stdin == "${"+blockColumn+"}"
	if mention < 0 {
		// This name is meant for labels, so its use is no reason for a warning.
		if isBlock && (isUsed("${block.name}") || isUsed("GRID_PARAM_block_name")) {
			l.spec.Info = append(l.spec.Info, "${block.name} is only a name, and the block is standard input: to open it as a file, pass ${block}")
		}
		return
	}
	label := "ignore this warning"
	if isBlock {
		label = "use ${block.name} instead"
	}
	l.note(`the job uses %s, but that file is only the unit's standard input and cannot be opened: to open it, write inputs: [%q] `+
		"and stdin: %[2]s; if it needs only the name, %s", names[mention], stdin, label)
}

func (l *scriptLoader) someUnitLacksStdinFile() bool {
	for unit := range min(l.spec.Job.Units, maxTableUnits) {
		values := l.table.Values(l.spec.Job.First, unit)
		for _, name := range l.table.Files(l.table.Stdin, values) {
			isSent := func(template string) bool { return slices.Contains(l.table.Files(template, values), name) }
			if l.files.shared[name] == "" && !slices.ContainsFunc(l.table.Inputs, isSent) {
				return true
			}
		}
	}
	return false
}

// code returns the job's command, its variables' values, and its scripts.
func (l *scriptLoader) code() string {
	j := &l.spec.Job
	lines := []string{strings.Join(j.Args, " ")}
	if j.IsNative() {
		if i := slices.IndexFunc(l.table.Columns, func(c manifest.Column) bool { return c.Name == commandColumn(j.Args) }); i >= 0 {
			lines = append(lines, l.table.Columns[i].Values...)
		}
	}
	for _, v := range j.Env {
		lines = append(lines, v.Value)
	}
	// A script has no placeholders, so its ${ is escaped as in job.yaml.
	return strings.Join(append(lines, manifest.Escape(l.scriptText.String())), "\n")
}
