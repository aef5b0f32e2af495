// Package parallel translates a command line in the style of GNU parallel into a draft.Line. Paths are relative to the current folder.
package parallel

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/draft/jobfile"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// Options are the flags of the command line.
type Options struct {
	Caller

	// The keys of job.yaml.
	Name         string
	Packages     []string // each may list several, separated by commas
	Environment  string
	Inputs       []string
	Env          []string // see draft.ParseEnv
	Group        string
	Memory       string
	Timeout      time.Duration
	Keep         string
	Cores        uint
	Reuse        bool
	SuccessCodes []string

	Result string // a glob of files that the units write

	// GNU parallel's options.
	ArgFiles      []string // -a
	Colsep        string
	Header        string
	Delimiter     string // between values, instead of a line break
	Link          bool
	SkipEmpty     bool // --no-run-if-empty
	SkipFirstLine bool
	PerUnit       int  // -N: values or records for each unit; 0: not given
	NoValues      bool // -N0
	Quote         bool
	Placeholder   string // -I
	Tag           bool
	TagString     string
	Halt          string
	Jobs          string // -j
	Tries         uint   // --retries; 0: not given
	PipePart      bool
	PipedFile     string // has the standard input of --pipe; empty without that option
	Block         string
}

func (o *Options) splits() bool { return o.PipePart || o.PipedFile != "" }

// Translate returns the job for "COMMAND ::: VALUES…". Without any source the values are the lines of stdin.
func Translate(args []string, stdin io.Reader, o Options) (*Job, error) {
	j := &Job{values: &values{}, matchedBy: map[string]string{}, isInRow: map[string]bool{}, isUntyped: map[word]bool{}}
	j.Line = draft.Line{Causes: map[string]jobfile.Cause{}, Arguments: map[string]bool{}, ValueFiles: map[string]int64{}, PipedFile: o.PipedFile}
	j.windows = newWindowsLine(j, args, &o)
	j.windows.convertOptions()
	args, err := j.windows.expandSources(args)
	if err != nil {
		return nil, err
	}
	words, err := j.readUnits(args, stdin, &o)
	if err != nil {
		return nil, err
	}
	if j.line, err = j.commandLine(words, &o); err != nil {
		return nil, err
	}
	if j.madeRelative && j.changesFolder() {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "the command changes its folder, so absolute paths cannot be made relative for the units"),
			"write the paths relative to the current folder, or run gridctl in the other one")
	}
	c, err := parseCommand(j.line, j.values, o.PerUnit > 1)
	if err != nil {
		return nil, err
	}
	if j.tag, err = j.tagLine(&o); err != nil {
		return nil, err
	}
	if os.Getenv("PARALLEL") != "" {
		j.warn("the options in $PARALLEL do not apply to gridctl")
	}
	if n, err := strconv.Atoi(o.Jobs); err == nil && n == 1 && !strings.HasPrefix(o.Jobs, "+") { // +1 is one more than there are cores.
		j.warn("-j1 has no effect: units are independent, so they run at the same time and do not see each other's files: " +
			"join commands that depend on each other with &&")
	}
	if err := j.define(c, &o); err != nil {
		return nil, err
	}
	return j, nil
}

func (j *Job) note(text string) { j.Notes = append(j.Notes, text) }

// warn adds a warning, unless it is empty or a repeat.
func (j *Job) warn(text string) {
	if text != "" && !slices.Contains(j.Warnings, text) {
		j.Warnings = append(j.Warnings, text)
	}
}

// readUnits reads the values and sets the keys of units. It returns the command's words.
func (j *Job) readUnits(args []string, stdin io.Reader, o *Options) (words []string, err error) {
	if o.splits() {
		words, file, err := fileToSplit(args, o)
		if err != nil {
			return nil, err
		}
		if o.PerUnit == 0 && (o.PipePart || o.Header != "") {
			j.note("blocks may end at other records than in GNU parallel; -N gives each unit a fixed number of records")
		}
		return words, defineSplit(&j.Definition.Units, file, o)
	}
	if o.Block != "" {
		return nil, jobs.Errorf(jobs.Invalid, "--block goes with --pipe or --pipepart")
	}
	words, sources, err := splitSources(args, stdin, o)
	if err != nil {
		return nil, err
	}
	j.recordValueFiles(args, o)
	for i, s := range sources {
		j.windows.decodeLines(s.values)
		if err := cmp.Or(s.checkEncoding(i+1), s.checkPowerShellListing()); err != nil {
			return nil, err
		}
		if !o.SkipEmpty {
			j.warn(s.invisibleText(o.Colsep != ""))
		}
	}
	if j.values, err = arrange(sources, o); err != nil {
		return nil, err
	}
	for i := range j.values.Columns {
		j.values.Columns[i].Values = j.relativePaths(j.windows.convertValues(i+1, j.values.Columns[i].Values))
	}
	if o.Colsep != "" {
		j.warn(j.values.quotedCell())
	}
	j.Definition.Units = j.values.units()
	return words, nil
}

// relativePaths returns texts whose paths below the current folder are relative, because that folder has another name in a unit.
func (j *Job) relativePaths(texts []string) []string {
	relative, prefix := slices.Clone(texts), currentFolderPrefix()
	for i, text := range texts {
		if relative[i] = prefix.ReplaceAllString(text, "$1./$2"); relative[i] != text {
			j.noteRelative()
		}
	}
	return relative
}

// noteRelative records that an absolute path was replaced.
func (j *Job) noteRelative() {
	j.madeRelative = true
	j.warn("absolute paths below the current folder are relative in the units, and in their output")
}

// withPositions replaces the placeholders of -I and --header by the standard ones.
func (j *Job) withPositions(text string, o *Options) string {
	return j.values.withPositions(strings.ReplaceAll(text, cmp.Or(o.Placeholder, "{}"), "{}"))
}

// shellWordsOf returns the command's words in the syntax of a shell, with relative paths and standard placeholders.
func (j *Job) shellWordsOf(typed []string, o *Options) ([]string, error) {
	if o.WindowsDir == "" {
		typed = j.relativePaths(typed)
	}
	var words []string
	for _, word := range typed {
		if o.Placeholder != "" && o.Placeholder != "{}" && strings.Contains(word, "{}") {
			return nil, unsupported("-I with a literal {}", "put the command into a script")
		}
		words = append(words, j.withPositions(word, o))
	}
	words, err := j.windows.convertCommand(words)
	if o.Quote {
		for i := range words {
			words[i] = quoteLiterals(words[i])
		}
	}
	return words, err
}

var folderChange = regexp.MustCompile(`\b(cd|pushd|chdir|setwd)\b|\b(tar|make|git|env)\s(.*\s)?(-C|--directory)\b`)

// changesFolder reports whether the command may leave the working directory.
func (j *Job) changesFolder() bool {
	if j.line == "" {
		return slices.ContainsFunc(j.values.Columns[0].Values, folderChange.MatchString)
	}
	inFunction := func(v manifest.EnvVar) bool { return folderChange.MatchString(v.Value) }
	return folderChange.MatchString(j.line) || slices.ContainsFunc(functionsCalledBy(j.line), inFunction)
}

// commandLine returns the line that GNU parallel would give to a shell, with positions in place of names.
func (j *Job) commandLine(words []string, o *Options) (string, error) {
	if !utf8.ValidString(strings.Join(words, "")) {
		return "", jobs.Errorf(jobs.Invalid, "the command is not UTF-8 text")
	}
	words, err := j.shellWordsOf(words, o)
	if err != nil {
		return "", err
	}
	j.recordRows(words)
	line := strings.Join(words, " ")
	j.warn(j.values.unknownName(line))
	hasValues := !o.NoValues && !o.splits()
	switch usesValue := replacement.MatchString(strings.ReplaceAll(line, "{#}", "")); {
	case strings.TrimSpace(line) == "" && hasValues && len(j.values.Columns) == 1:
		return "", nil
	case strings.TrimSpace(line) == "":
		return "", jobs.WithHint(jobs.Errorf(jobs.Invalid, "there is no command"), "write it before the first :::")
	case usesValue && !hasValues:
		return "", unsupported("{} with --pipe, --pipepart or -N0", "the command gets no value; a block is its standard input")
	case hasValues && !replacement.MatchString(line):
		line += " {}"
	}
	if o.isPowerShell() { // The dropped word leaves no trace, so only the user can notice it.
		j.note(fmt.Sprintf("PowerShell drops an unquoted word such as {}.txt, so check the command: %.200s", line))
	}
	return line, nil
}

// quoteLiterals quotes a word for a shell, except for its replacement strings.
func quoteLiterals(word string) string {
	if word == "" {
		return "''"
	}
	var b strings.Builder
	found := append(replacement.FindAllString(word, -1), "")
	for i, literal := range replacement.Split(word, -1) {
		if literal != "" {
			b.WriteString(shellQuoted(literal))
		}
		b.WriteString(found[i])
	}
	return b.String()
}

func (j *Job) tagLine(o *Options) (string, error) {
	tag := strings.ReplaceAll(j.values.withPositions(o.TagString), `\t`, "\t")
	if other := otherReplacement.FindString(tag); other != "" {
		return "", unsupported(other, replacementHint)
	}
	if tag == "" && o.Tag {
		return "{}", nil
	}
	return tag, nil
}

// define sets all keys but units.
func (j *Job) define(c *command, o *Options) error {
	for _, w := range c.inFunctions {
		j.isUntyped[w] = !slices.Contains(c.words, w)
	}
	words := slices.Concat(c.words, c.inFunctions)
	inputs, err := j.findFiles(words, o)
	if err != nil {
		return err
	}
	for _, input := range o.Inputs {
		j.Causes[path.Clean(filepath.ToSlash(input))] = jobfile.Cause{Reason: "named by --input", Origin: jobfile.Named}
	}
	j.Functions, j.SuggestsPython = functionsForScripts(), slices.ContainsFunc(words, suggestsPython)
	env, envErr := draft.ParseEnv(o.Env)
	for _, v := range env {
		j.NamedVariables = append(j.NamedVariables, v.Name)
	}
	maxFailures, haltErr := failureLimit(o.Halt)
	for _, v := range c.env {
		env = manifest.SetVariable(env, v)
	}
	j.Definition = jobfile.Definition{
		Name: cmp.Or(o.Name, jobfile.DefaultName), Command: c.argv, Env: env, Units: j.Definition.Units,
		Packages: jobfile.PackageList{Specs: splitPackages(o.Packages), Environment: o.Environment},
		Inputs:   slices.Concat(o.Inputs, withoutCovered(inputs, o.Inputs)),
		Group:    o.Group, Memory: o.Memory, Keep: o.Keep, Cores: o.Cores, Reuse: o.Reuse, MaxFailures: maxFailures, SuccessCodes: o.SuccessCodes,
	}
	if c.numbered {
		j.Definition.Units.First = 1
	}
	if o.Timeout != 0 {
		j.Definition.Timeout = o.Timeout.String()
	}
	if o.Tries != 0 {
		j.Definition.Retries = fmt.Sprint(o.Tries - 1)
	}
	return cmp.Or(envErr, haltErr)
}

var haltOnFailure = regexp.MustCompile(`^(?:now|soon),fail=([1-9]\d*)$`)

// failureLimit returns the value of max_failures for that of --halt.
func failureLimit(halt string) (string, error) {
	if match := haltOnFailure.FindStringSubmatch(halt); match != nil {
		return match[1], nil
	}
	limit, known := map[string]string{"": "", "never": "unlimited", "0": "unlimited", "1": "1", "2": "1"}[halt]
	if !known {
		return "", unsupported("--halt "+halt, "there are never, soon,fail=N and now,fail=N")
	}
	return limit, nil
}

// splitPackages splits lists such as "python=3.12,numpy>=1,<3". A comma before a version constraint belongs to its package.
func splitPackages(lists []string) (packages []string) {
	for _, list := range lists {
		for i, part := range strings.Split(list, ",") {
			switch part = strings.TrimSpace(part); {
			case part == "":
			case i > 0 && len(packages) > 0 && strings.ContainsAny(part[:1], "<>=!~"):
				packages[len(packages)-1] += "," + part
			default:
				packages = append(packages, part)
			}
		}
	}
	return packages
}
