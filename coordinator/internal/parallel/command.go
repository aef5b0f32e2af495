package parallel

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"idlegrid/jobs"
)

var (
	// replacement matches {}, {.}, {/}, {//} and {/.}, each with an optional source number, and {#}.
	replacement = regexp.MustCompile(`\{(\d*)(\.|/|//|/\.)?\}|\{#\}`)
	// otherReplacement matches GNU parallel's other replacement strings.
	otherReplacement = regexp.MustCompile(`\{%\}|\{-\d+[./]*\}|\{\d*=.*=\}`)
	// shellSyntax matches the characters that keep a line from simply being split at its spaces.
	shellSyntax = regexp.MustCompile("[][|&;<>()$`\\\\\"'*?#~!{}\n]|^\\s*(\\w+=|(cd|exit|exec|eval|export|source|time|type|ulimit|\\.) )")

	// innerShell and arithmetic match the constructs that evaluate text a second time.
	innerShell   = regexp.MustCompile(`\b(ba|da|k|z)?sh +-\w*c\b|\beval\b`)
	arithmetic   = regexp.MustCompile(`\(\(|\[\[`)
	hereDocument = regexp.MustCompile(`(^|[^<])<<-? *['"]?[A-Za-z].*\n`)

	// pathParts maps the suffix of a replacement string to that of a placeholder.
	pathParts = map[string]string{".": ".noext", "/": ".name", "//": ".dir", "/.": ".stem"}
)

// command is a command line with the placeholders of job.yaml.
type command struct {
	argv     []string
	env      []variable // the values that a shell script refers to
	words    []string   // that may name files
	numbered bool       // it has {#}
}

type variable struct{ name, template string }

// parseCommand translates a line that GNU parallel would give to a shell. A shell runs it only if it needs one, because a plain
// command also runs on Windows.
func parseCommand(line string, sources []source) (*command, error) {
	if other := otherReplacement.FindString(line); other != "" {
		return nil, unsupported(other, "there are {}, {.}, {/}, {//}, {/.}, the same with a source's number, and {#}")
	}
	if strings.TrimSpace(line) == "" {
		if len(sources) > 1 {
			return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "there is no command"), "write it before the first :::")
		}
		return &command{argv: []string{"bash", "-c", "${" + sources[0].name + "}"}}, nil
	}
	if !replacement.MatchString(line) {
		line += " {}"
	}
	c := &command{numbered: strings.Contains(line, "{#}")}
	var template, script strings.Builder
	var quote shellContext
	literals := replacement.Split(" "+line, -1) // The space shows that a leading # starts a comment.
	for i, match := range append(replacement.FindAllStringSubmatch(line, -1), nil) {
		literal := strings.ReplaceAll(literals[i], "${", "$${")
		template.WriteString(literal)
		script.WriteString(literal)
		quote.advance(literals[i])
		names, err := placeholdersFor(match, sources)
		if err != nil {
			return nil, err
		}
		for n, name := range names {
			separator := strings.Repeat(" ", min(n, 1))
			template.WriteString(separator + "${" + name + "}")
			script.WriteString(separator + quote.expand(c.variableFor(name)))
		}
	}
	if shellSyntax.MatchString(strings.Join(literals, "x")) {
		c.argv, c.words = []string{"bash", "-c", script.String()[1:]}, shellWords(template.String())
		return c, checkEvaluation(line, sources)
	}
	c.argv, c.env = strings.Fields(template.String()), nil
	c.words = c.argv
	return c, nil
}

// placeholdersFor returns the names of the placeholders that a match of replacement stands for.
func placeholdersFor(match []string, sources []source) (names []string, err error) {
	switch {
	case match == nil:
		return nil, nil
	case match[0] == "{#}":
		return []string{"unit"}, nil
	case match[1] != "":
		n, err := strconv.Atoi(match[1])
		if err != nil || n < 1 || n > len(sources) {
			return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "the command has %s, but the sources are numbered from 1 to %d", match[0], len(sources)),
				"if these braces are meant for the program, put the command into a script")
		}
		sources = sources[n-1 : n]
	}
	for _, s := range sources {
		names = append(names, s.name+pathParts[match[2]])
	}
	return names, nil
}

// variableFor returns the environment variable that has a placeholder's value. A script never contains the values themselves.
func (c *command) variableFor(placeholder string) string {
	v := variable{"PARALLEL_" + strings.ToUpper(strings.ReplaceAll(placeholder, ".", "_")), "${" + placeholder + "}"}
	if !slices.Contains(c.env, v) {
		c.env = append(c.env, v)
	}
	return v.name
}

// shellContext is the quotes, parentheses and comment that are open at some point of a shell script, by their first characters.
type shellContext []byte

func (s shellContext) innermost() byte {
	if len(s) == 0 {
		return 0
	}
	return s[len(s)-1]
}

func (s *shellContext) advance(script string) {
	closers := map[byte]byte{'\'': '\'', '"': '"', '`': '`', '(': ')', '#': '\n'}
	for i := 0; i < len(script); i++ {
		switch c, open := script[i], s.innermost(); {
		case open != 0 && c == closers[open]:
			*s = (*s)[:len(*s)-1]
		case open == '\'' || open == '#':
		case c == '\\':
			i++
		case c == '`' || c == '(' && i > 0 && script[i-1] == '$':
			*s = append(*s, c)
		case open == '"':
		case c == '\'' || c == '"' || c == '(', c == '#' && i > 0 && strings.IndexByte(" \t\n;", script[i-1]) >= 0:
			*s = append(*s, c)
		}
	}
}

// expand returns the syntax that inserts a variable as part of one word.
func (s shellContext) expand(name string) string {
	switch s.innermost() {
	case '\'':
		return `'"$` + name + `"'`
	case '"':
		return "$${" + name + "}"
	}
	return `"$` + name + `"`
}

// checkEvaluation refuses a script in which a value would not stay one piece of text.
func checkEvaluation(script string, sources []source) error {
	if hereDocument.MatchString(script) {
		return jobs.WithHint(jobs.Errorf(jobs.Invalid, "the command has a here-document, which is not supported"), "put the command into a script")
	}
	found, syntax := innerShell.FindString(script), " \t\n|&;<>()$`\\\"'*?["
	if found == "" {
		found, syntax = arithmetic.FindString(script), "$`"
	}
	if found == "" {
		return nil
	}
	for _, s := range sources {
		if i := slices.IndexFunc(s.values, func(v string) bool { return strings.ContainsAny(v, syntax) }); i >= 0 {
			return jobs.WithHint(jobs.Errorf(jobs.Invalid, "with %q in the command, the value %.60q could become shell syntax", found, s.values[i]),
				"put the command into a script, and pass {} as its argument")
		}
	}
	return nil
}

// shellWord matches a word of a shell script, with the redirection of output that may precede it.
var shellWord = regexp.MustCompile(`(>>?\s*)?((?:"[^"]*"|'[^']*'|[^\s|&;<>()"'])+)`)

// shellWords returns the words of a script without their quotes. Of a file that is overwritten, only the folder is returned.
func shellWords(script string) (words []string) {
	for _, match := range shellWord.FindAllStringSubmatch(script, -1) {
		word := strings.NewReplacer(`"`, "", "'", "").Replace(match[2])
		if strings.TrimSpace(match[1]) == ">" { // A file that is appended to is an input too.
			word = word[:strings.LastIndex(word, "/")+1] + outputMark
		}
		words = append(words, word)
	}
	return words
}

// outputMark stands for the name of a file that the shell overwrites. No file has this name.
const outputMark = "\x00"
