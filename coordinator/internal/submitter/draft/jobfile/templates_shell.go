package jobfile

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"idlegrid/jobs/lazy"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/yamlfile"
)

// commandColumn returns the placeholder that is the whole script of sh -c, or "". Its values are command lines.
func commandColumn(args []string) string {
	script := shellScript(args)
	if used := manifest.Placeholders(script); len(used) == 1 && script == "${"+used[0]+"}" {
		return used[0]
	}
	return ""
}

// checkShellScript refuses a placeholder in the script of sh -c if the shell would interpret one of its values. Values that are
// the whole script are meant to be interpreted, unless they are file names.
func (l *templateSet) checkShellScript(f yamlfile.Field) {
	args := l.spec.Job.Args
	if !l.spec.Job.IsNative() || len(args) == 0 {
		return
	}
	script := shellScript(args)
	for _, c := range l.table.Columns {
		l.noteUnsetPathParts(c)
		if c.Name == commandColumn(args) && !l.origins[c.Name].isPath {
			l.noteDependentCommands(c)
			continue
		}
		l.noteCommandAsProgram(c)
		if !slices.Contains(manifest.Placeholders(script), c.Name) {
			continue
		}
		if i := slices.IndexFunc(c.Values, func(v string) bool { return !manifest.IsPlainWord(v) }); i >= 0 {
			l.Wrong(f, fmt.Sprintf("puts ${%s} into a shell script, where its value %q would be shell syntax", c.Name, yamlfile.Clip(c.Values[i])),
				l.shellValueHint(script, c))
		}
	}
}

// commandStart matches the end of a script at which the shell expects a command.
var commandStart = lazy.Regexp(`(^|[;&|(\n])\s*$`)

func (l *templateSet) shellValueHint(script string, c manifest.Column) string {
	before, _, _ := strings.Cut(script, "${"+c.Name+"}")
	switch origin := l.origins[c.Name]; {
	case origin.derived: // Its own variable exists only while the placeholder is used.
		return fmt.Sprintf(`add env: {PART: "${%s}"}, and write "$PART" instead`, c.Name)
	case !origin.isPath && commandStart().MatchString(before):
		return fmt.Sprintf(`write eval "$%s" if the values are command lines, or "$%[1]s" if they name a program`, c.Variable())
	}
	return fmt.Sprintf(`write "$%s" instead`, c.Variable())
}

// noteUnsetPathParts points out a variable such as GRID_PARAM_file_stem that the job reads but does not have.
func (l *templateSet) noteUnsetPathParts(c manifest.Column) {
	for _, suffix := range slices.Sorted(maps.Keys(pathParts)) {
		part := manifest.Column{Name: c.Name + suffix}
		if l.mentions(part.Variable()) && !slices.ContainsFunc(l.table.Columns, func(c manifest.Column) bool { return strings.HasPrefix(c.Variable(), part.Variable()) }) {
			l.note(`%s is set only if the job uses ${%s}: add env: {PART: "${%[2]s}"}`, part.Variable(), part.Name)
		}
	}
}

// noteCommandAsProgram points out command lines that are used as the name of a program.
func (l *templateSet) noteCommandAsProgram(c manifest.Column) {
	args := l.spec.Job.Args
	if l.origins[c.Name].isPath || args[0] != "${"+c.Name+"}" && strings.Trim(shellScript(args), `"`) != "$"+c.Variable() {
		return
	}
	if i := slices.IndexFunc(c.Values, func(v string) bool { return strings.Contains(v, " ") }); i >= 0 {
		l.note("%q is not read as a shell's command line: for that, write command: sh -c ${%s}", yamlfile.Clip(c.Values[i]), c.Name)
	}
}

var (
	// setsShellState matches a line whose only effect is on its own shell.
	setsShellState = lazy.Regexp(`^((cd|export|source|set|module load|conda activate) [^;&|]*|\w+=\S*)$`)
	continuation   = lazy.Regexp(`(\\|&&|\||\b(do|then))$`)
)

// isDependentCommand reports whether a line only makes sense together with the next ones.
func isDependentCommand(line string) bool {
	line = strings.TrimSpace(line)
	end := line[max(0, len(line)-len(" then")):] // Searching whole lines would be slow in a long list.
	return setsShellState().MatchString(line) || continuation().MatchString(end)
}

// noteDependentCommands points out a file of commands that is really one script.
func (l *templateSet) noteDependentCommands(c manifest.Column) {
	if i := slices.IndexFunc(c.Values, isDependentCommand); i >= 0 {
		l.note("%q runs as a unit of its own and has no effect on the other commands: join what belongs together on one line", yamlfile.Clip(c.Values[i]))
	}
}
