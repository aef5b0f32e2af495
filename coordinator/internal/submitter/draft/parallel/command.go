package parallel

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

var (
	// replacement matches {}, {.}, {/}, {//} and {/.}, each with an optional source number, and {#}.
	replacement = regexp.MustCompile(`\{(\d*)(\.|/|//|/\.)?\}|\{#\}`)
	// otherReplacement matches GNU parallel's other replacement strings.
	otherReplacement = regexp.MustCompile(`\{%\}|\{-\d+[./]*\}|\{\d*=.*=\}`)
	// shellSyntax matches the characters that keep a line from simply being split at its spaces.
	shellSyntax = regexp.MustCompile("[][|&;<>()$`\\\\\"'*?#~!{}\n]|^\\s*(\\w+=|(cd|exit|exec|eval|export|source|time|type|ulimit|\\.) )")
	// insideWord matches a replacement string for all values that touches other text. With -N, GNU parallel repeats that word.
	insideWord = regexp.MustCompile(`[^\s(]\{[./]*\}|\{[./]*\}[^\s|;&)<>]`)

	// pathParts maps the suffix of a replacement string to that of a placeholder.
	pathParts = map[string]string{".": ".noext", "/": ".name", "//": ".dir", "/.": ".stem"}
)

const replacementHint = "there are {}, {.}, {/}, {//}, {/.}, the same with a source's number, and {#}"

// command is a command line with the placeholders of job.yaml.
type command struct {
	argv        []string
	env         []manifest.EnvVar // the values and functions that a shell script refers to
	words       []word            // that the user has typed
	inFunctions []word            // see functionWords
	numbered    bool              // it needs the number of its unit
}

// parseCommand translates a line that GNU parallel would give to a shell. A shell runs it only if it needs one, because a plain
// command also runs on Windows. If the line is empty, each value is a command. grouped is set if -N gives a unit several values.
func parseCommand(line string, v *values, grouped bool) (*command, error) {
	if line == "" {
		return listOfCommands(v.Columns[0]), nil
	}
	functions := functionsCalledBy(line)
	switch other := otherReplacement.FindString(line); {
	case strings.TrimSpace(line) == "":
		return nil, jobs.Errorf(jobs.Invalid, "the command is blank: name a program to run")
	case other != "":
		return nil, unsupported(other, replacementHint)
	case mentions(line, functions, "PARALLEL_JOBSLOT"):
		return nil, unsupported("$PARALLEL_JOBSLOT", "units run on different PCs; {#} is the number of the unit")
	case grouped && insideWord.MatchString(line):
		return nil, unsupported("-N with {} as a part of a word", "write each word with its number, as in out/{1} out/{2}")
	}
	c := &command{numbered: strings.Contains(line, "{#}")}
	template, script, err := c.substitute(line, v)
	if err != nil {
		return nil, err
	}
	if v.counts == nil && len(functions) == 0 && !shellSyntax.MatchString(replacement.ReplaceAllString(line, "x")) {
		c.argv, c.env = strings.Fields(template), nil
		c.words = calls.Classify(c.argv)
		return c, nil
	}
	if c.env = append(c.env, functions...); mentions(line, functions, "PARALLEL_SEQ") {
		c.env, c.numbered = append(c.env, manifest.EnvVar{Name: "PARALLEL_SEQ", Value: "${unit}"}), true
	}
	text, err := insertVariables(script)
	c.argv = []string{"bash", "-c", manifest.Escape(c.unsetAbsent(v) + text)}
	c.words, _ = readScript(script, c.env)
	c.inFunctions = functionWords(functions)
	return c, cmp.Or(err, checkEvaluation(line, v))
}

// listOfCommands runs each value as a script.
func listOfCommands(scripts manifest.Column) *command {
	c := &command{argv: []string{"bash", "-c", "${" + scripts.Name + "}"}}
	seen := map[word]bool{}
	for _, script := range scripts.Values {
		words, called := readScript(script, nil)
		for _, w := range words {
			if !seen[w] {
				c.words, seen[w] = append(c.words, w), true
			}
		}
		c.env = appendFunctions(c.env, called)
	}
	c.inFunctions = functionWords(c.env)
	return c
}

// substitute returns a line with placeholders, and the same as a script with markers.
func (c *command) substitute(line string, v *values) (template, script string, err error) {
	literals := replacement.Split(line, -1)
	for i, match := range append(replacement.FindAllStringSubmatch(line, -1), nil) {
		template, script = template+manifest.Escape(literals[i]), script+literals[i]
		names, err := placeholdersFor(match, v.Columns)
		if err != nil {
			return "", "", err
		}
		for n, name := range names {
			separator := strings.Repeat(" ", min(n, 1))
			template += separator + "${" + name + "}"
			if v.mayLack(name) {
				script += newMarker(len(script), c.variableFor(name), []string{optional, optionalAfterSpace}[len(separator)])
			} else {
				script += separator + newMarker(len(script), c.variableFor(name), "")
			}
		}
	}
	return template, script, nil
}

// positionOf returns the position of a placeholder's value, counted from 1, or 0.
func (v *values) positionOf(placeholder string) int {
	column, _, _ := strings.Cut(placeholder, ".")
	return 1 + slices.IndexFunc(v.Columns, func(c manifest.Column) bool { return c.Name == column })
}

// mayLack reports whether some units have no value for a placeholder.
func (v *values) mayLack(placeholder string) bool { return v.positionOf(placeholder) > v.least }

// unsetAbsent returns the start of a script that unsets the variables of values which its unit lacks. An empty value is an
// argument, and an absent one is not.
func (c *command) unsetAbsent(v *values) (script string) {
	for _, variable := range c.env {
		if placeholder := strings.Trim(variable.Value, "${}"); v.mayLack(placeholder) {
			script += fmt.Sprintf("((%s >= %d)) || unset %s; ", manifest.Column{Name: countColumn}.Variable(), v.positionOf(placeholder), variable.Name)
		}
	}
	return script
}

// placeholdersFor returns the names of the placeholders that a match of replacement stands for.
func placeholdersFor(match []string, columns []manifest.Column) (names []string, err error) {
	switch {
	case match == nil:
		return nil, nil
	case match[0] == "{#}":
		return []string{"unit"}, nil
	case match[1] != "":
		n, err := strconv.Atoi(match[1])
		if err != nil || n < 1 || n > len(columns) {
			return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "the command has %s, but the values are numbered from 1 to %d", match[0], len(columns)),
				"if these braces are meant for the program, put the command into a script")
		}
		columns = columns[n-1 : n]
	}
	for _, c := range columns {
		names = append(names, c.Name+pathParts[match[2]])
	}
	return names, nil
}

// variableFor returns the environment variable that has a placeholder's value. A script never contains the values themselves.
func (c *command) variableFor(placeholder string) string {
	v := manifest.EnvVar{Name: "PARALLEL_" + strings.ToUpper(strings.ReplaceAll(placeholder, ".", "_")), Value: "${" + placeholder + "}"}
	if !slices.Contains(c.env, v) {
		c.env = append(c.env, v)
	}
	return v.Name
}
