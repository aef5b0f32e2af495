package draft

import (
	"fmt"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/coordinator/internal/submitter/draft/unsent"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/smallfile"
)

const (
	// sampledUnits is the number of units whose expanded commands are searched.
	sampledUnits = 1000
	// MaxNoted is the number of missing things that the short note names.
	MaxNoted = 5
)

// findUnsent returns the files of the job's folder and the variables of this process that the units will lack, and sets Review.
func (d *Draft) findUnsent() ([]unsent.Missing, error) {
	s, m := d.Spec, &d.Spec.Job
	if err := d.addZone(); err != nil {
		return nil, err
	}
	j, err := unsentJobOf(s)
	if err != nil {
		return nil, err
	}
	review := &unsent.Review{Offered: d.others.Unsent, Scope: d.others.Scope, SentFolders: sentFolders(s), SharesUnitFiles: m.SharesUnitFiles()}
	review.Marks, review.Folders, review.Start, review.AbsolutePath = s.Marks(), s.SelectedFolders, m.StartFolder, m.AbsolutePath
	if review.Dir, err = filepath.Abs(s.Dir); err != nil {
		return nil, err
	}
	if d.line != nil { // They have a warning of their own.
		j.Ignored = slices.Concat(j.Ignored, d.line.LabelFolders)
	}
	if m.IsNative() {
		j.OnLocale = d.addLocale
	}
	if m.Combine != nil {
		reviewCombine(s, review, &j)
	}
	j.Arguments = append(j.Arguments, indirectArguments(s, j.Scripts)...)
	d.Review, review.Command = review, d.commandLine()
	d.markEarlierOutputs()
	return unsent.Find(j, unsent.CurrentEnvironment()), nil
}

// unsentJobOf describes the files, variables and scripts of a job.
func unsentJobOf(s *jobfile.Spec) (unsent.Job, error) {
	m := &s.Job
	j := unsent.Job{Dir: s.Dir, Start: m.StartFolder, Shared: s.Inputs, PerUnit: s.UnitInputs, Ignored: slices.Clone(s.Results), Variables: unsent.Environment{}}
	if m.SharesUnitFiles() {
		j.Shared, j.PerUnit = slices.Concat(j.Shared, j.PerUnit), nil
	}
	j.RunsOnLinux, j.IgnoresCase = !slices.Equal(m.Platforms, []string{manifest.WindowsPlatform}), runtime.GOOS == "windows"
	for _, output := range slices.Concat(m.Outputs, m.RequiredOutputs) {
		if !strings.ContainsAny(output, "*?[") && output != "." && output != m.StartFolder {
			j.Ignored = append(j.Ignored, output)
		}
	}
	for _, v := range m.Env {
		j.Variables.Set(v.Name, v.Value)
	}
	if m.IsNative() {
		j.Scripts, j.Arguments = commandsOf(s)
	}
	for _, name := range s.Scripts {
		head, err := smallfile.Head(filepath.Join(s.Dir, filepath.FromSlash(name)), calls.MaxScript)
		if err != nil {
			return j, err
		}
		text := string(head)
		if strings.HasSuffix(name, "/bin/activate") { // It names its own folder, which units do not need.
			continue
		}
		if calls.IsNotebook(name) {
			text = "#!python\n" + calls.NotebookCode(text)
		} else if calls.LanguageOfFile(name, text) == "" && !strings.HasPrefix(text, "#!") { // A shell sources it, or runs it itself.
			text = "#!/bin/sh\n" + text
		}
		if !strings.Contains(text, "\x00") { // Otherwise it is a compiled program.
			j.Scripts = append(j.Scripts, unsent.Script{Name: name, Text: text})
		}
	}
	for i := 0; i < len(j.Scripts) && m.AbsolutePath != ""; i++ {
		j.Scripts[i].Text = string(s.OwnPath.MadeRelative([]byte(j.Scripts[i].Text)))
	}
	return j, nil
}

// commandsOf returns a job's command line and exported functions as scripts, and the arguments that differ between units.
func commandsOf(s *jobfile.Spec) (scripts []unsent.Script, arguments []unsent.Argument) {
	m, table := &s.Job, s.Table
	if table == nil {
		table = new(manifest.Table)
	}
	anyUnit := table.Values(0, 0)
	for name := range anyUnit {
		anyUnit[name] = unsent.Placeholder
	}
	words, env := anyUnit.Command(m)
	scripts = append(scripts, unsent.Script{Text: manifest.JoinWords(words)})
	for _, v := range env {
		if strings.HasPrefix(v.Name, calls.FunctionPrefix) {
			scripts = append(scripts, unsent.Script{Text: "f" + v.Value})
		}
	}
	classified := calls.Classify(words)
	for i, template := range m.Args {
		if !strings.Contains(words[i], unsent.Placeholder) || !classified[i].Role.MayBeRead() {
			continue
		}
		argument := sampleArgument(template, m, table)
		if words[i] == unsent.Placeholder && i == calls.ShellCodeIndex(m.Args) { // Each value is a script.
			for _, value := range argument.Values {
				scripts = append(scripts, unsent.Script{Text: value})
			}
		} else {
			arguments = append(arguments, argument)
		}
	}
	return scripts, arguments
}

func sampleArgument(template string, m *manifest.Manifest, table *manifest.Table) unsent.Argument {
	argument := unsent.Argument{Template: template}
	for unit := range min(m.Units, sampledUnits) {
		argument.Values = append(argument.Values, table.Values(m.First, unit).Expand(template))
	}
	return argument
}

// indirectArguments returns the parameters that reach a program through a variable, or as a word of a shell's command line.
func indirectArguments(s *jobfile.Spec, scripts []unsent.Script) (arguments []unsent.Argument) {
	if s.Table == nil {
		return nil
	}
	m := &s.Job
	var shell string
	if i := calls.ShellCodeIndex(m.Args); i >= 0 && !jobfile.IsPlaceholder(m.Args[i]) {
		shell = m.Args[i]
	}
	var files strings.Builder
	for _, script := range scripts {
		if script.Name != "" {
			files.WriteString(script.Text + "\n")
		}
	}
	code := strings.Join(m.Args, " ") + "\n" + files.String()
	for _, c := range s.Table.Columns {
		if template := "${" + c.Name + "}"; hasWord(code, c.Variable()) || hasWord(shell, template) {
			arguments = append(arguments, sampleArgument(template, m, s.Table))
		}
	}
	for _, v := range m.Env { // gridctl parallel has already classified the variables in its command line.
		if strings.Contains(v.Value, "${") && hasWord(files.String(), v.Name) {
			arguments = append(arguments, sampleArgument(v.Value, m, s.Table))
		}
	}
	return arguments
}

// hasWord reports whether a text has a word that is not part of a longer name or path.
func hasWord(text, word string) bool {
	return strings.Contains(text, word) &&
		regexp.MustCompile(`(^|[^\w/.$-])\$?`+regexp.QuoteMeta(strings.ToValidUTF8(word, "\ufffd"))+`($|[^\w.-])`).MatchString(text)
}

// describeMissing lists the first few things that units lack on one line, after a prefix. It returns "" if there are none.
func describeMissing(prefix string, missing []unsent.Missing) string {
	if len(missing) == 0 {
		return ""
	}
	named := missing[:min(len(missing), MaxNoted)]
	var reasons []string
	names := map[string][]string{} // by reason
	for _, m := range named {
		if names[m.Reason] == nil {
			reasons = append(reasons, m.Reason)
		}
		names[m.Reason] = append(names[m.Reason], m.String())
	}
	for i, reason := range reasons {
		reasons[i] = fmt.Sprintf("%s (%s)", strings.Join(names[reason], ", "), reason)
	}
	if more := len(missing) - len(named); more > 0 {
		reasons = append(reasons, fmt.Sprintf("and %d more", more))
	}
	return prefix + strings.Join(reasons, "; ")
}
