package manifest

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
)

// warnOfStdinName warns about a job that refers by name to a file which its units get only as standard input. The file is not added,
// because the name may be a label or an output, and a further input would change the seeds or results of such a job.
func (l *loader) warnOfStdinName() {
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
		return regexp.MustCompile(`(^|[^$]|\$\b)`+regexp.QuoteMeta(name)+`($|\W)`).MatchString(code) || isVariable && l.inputsMention(name)
	}
	mention, isBlock := slices.IndexFunc(names, isUsed), l.spec.split != nil && stdin == "${"+blockColumn+"}"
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

func (l *loader) someUnitLacksStdinFile() bool {
	for unit := range min(l.spec.Job.Units, maxTableUnits) {
		values := l.table.Values(l.spec.Job.First, unit)
		for _, name := range l.table.Files(l.table.Stdin, values) {
			isSent := func(template string) bool { return slices.Contains(l.table.Files(template, values), name) }
			if l.shared[name] == "" && !slices.ContainsFunc(l.table.Inputs, isSent) {
				return true
			}
		}
	}
	return false
}

// code returns the job's command, its variables' values, and its scripts.
func (l *loader) code() string {
	j := &l.spec.Job
	lines := []string{strings.Join(j.Args, " ")}
	if j.IsNative() {
		if i := slices.IndexFunc(l.table.Columns, func(c Column) bool { return c.Name == commandColumn(j.Args) }); i >= 0 {
			lines = append(lines, l.table.Columns[i].Values...)
		}
	}
	for _, v := range j.Env {
		lines = append(lines, v.Value)
	}
	// A script has no placeholders, so its ${ is escaped as in job.yaml.
	return strings.Join(append(lines, strings.ReplaceAll(l.scriptText.String(), "${", "$${")), "\n")
}

// inputsMention searches the shared inputs and the WebAssembly program for a variable's name. A compiled program has no
// separators between its strings, so only an underscore shows that a name goes on.
func (l *loader) inputsMention(variable string) bool {
	contains := func(data []byte) bool {
		return bytes.Count(data, []byte(variable)) > bytes.Count(data, []byte(variable+"_"))
	}
	if name := l.spec.Program; name != "" {
		if wasm, _ := l.dir.head(name, MaxProgram); contains(wasm) { // Build reports a file that cannot be read.
			return true
		}
	}
	return l.anySharedInput(contains)
}
