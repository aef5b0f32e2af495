package parallel

import (
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/draft/winpath"
	"idlegrid/jobs"
)

// A shell's parser cannot split a command from Windows, because it takes the backslashes of paths for escapes.
var (
	// scriptToken captures a text in single quotes, in double quotes or without any, or else matches the syntax between those.
	scriptToken = regexp.MustCompile(`'([^']*)'|"((?:[^"\\]|\\.)*)"|((?:\\['"|&;<>()]|[^\s'"|&;<>()])+)|\s+|.`)
	// scriptWord matches a word that is meant for the shell: it has quotes or a separate operator, or starts with an operator.
	scriptWord = regexp.MustCompile(`['"]|^\d?[|&;<>]|\s[|&;<>]|^\\;$`)
	// optionPrefix matches the start of a word such as --out=results\a.csv.
	optionPrefix = regexp.MustCompile(`^[\w.-]+=`)
	// escapedCharacter matches a pair of backslashes, or one that a shell would drop although the next character needs no escape.
	escapedCharacter = regexp.MustCompile(`\\[\\\pL\d._]`)
)

// token is an argument of a command, or the shell syntax between two.
type token struct {
	text     string
	quote    string // around the text
	word     int    // the position of its word on gridctl's command line
	isWhole  bool   // the text is that whole word, and means no shell syntax
	isSyntax bool   // it is white space or an operator
	role     calls.Role
}

// tokenize splits the words of a command. With quoteAll, which is -q, none of them is a script.
func tokenize(words []string, quoteAll bool) (tokens []token) {
	for i, word := range words {
		isScript := scriptWord.MatchString(word) || i == 0 && strings.Contains(word, " ")
		if quoteAll || !isScript || existsInProject(word) {
			tokens = append(tokens, token{text: word, word: i, isWhole: true})
			continue
		}
		for _, match := range scriptToken.FindAllStringSubmatch(word, -1) {
			t := token{text: match[1] + match[2] + match[3], word: i}
			if t.text == "" {
				t.text, t.isSyntax = match[0], true
			} else if t.text != match[0] {
				t.quote = match[0][:1]
			}
			tokens = append(tokens, t)
		}
	}
	assignRoles(tokens)
	return tokens
}

// assignRoles classifies the arguments of each simple command, and the files of its redirections.
func assignRoles(tokens []token) {
	var arguments []*token
	var texts []string
	endCommand := func() {
		for i, argument := range calls.Classify(texts) {
			arguments[i].role = argument.Role
		}
		arguments, texts = nil, nil
	}
	redirection := ""
	for i := range tokens {
		switch t := &tokens[i]; {
		case t.isSyntax && strings.ContainsAny(t.text, "<>"):
			redirection = t.text
		case t.isSyntax && strings.ContainsAny(t.text, "|&;()\n"):
			endCommand()
		case t.isSyntax:
		case redirection == ">":
			t.role, redirection = calls.Output, ""
		case redirection == "<":
			t.role, redirection = calls.File, ""
		default:
			arguments, texts = append(arguments, t), append(texts, t.text)
		}
	}
	endCommand()
}

// convertCommand converts the command's words, whose placeholders must be the standard ones. The values must be converted already.
func (w *windowsLine) convertCommand(words []string) ([]string, error) {
	if w.WindowsDir == "" {
		return words, nil
	}
	tokens := tokenize(words, w.Quote)
	converted := w.convertTokens(tokens)
	if len(tokens) > 0 && tokens[0].text == "py" && !existsInProject("py") {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "the PCs do not have the launcher py"), "activate your environment, and write python")
	}
	// In a script, a wildcard may stand for files that an earlier command writes, so the unit's shell expands it.
	if w.Quote || w.isPOSIXShell() || slices.ContainsFunc(tokens, func(t token) bool { return t.isSyntax }) {
		for _, t := range tokens {
			if t.role.MayBeRead() {
				w.checkCase(t.text)
			}
		}
		return converted, nil
	}
	for _, t := range tokens {
		if !t.isWhole || t.role != calls.Path || !winpath.HasWildcard(t.text) || replacement.MatchString(t.text) || optionPrefix.MatchString(t.text) {
			continue
		}
		matches, err := w.expand(t.text)
		if err != nil {
			return nil, err
		}
		if matches[0] != t.text {
			w.job.warn(fmt.Sprintf("the program gets the names that %s matches: if it expands wildcards itself, pass -q", t.text))
		}
		for i := range matches {
			if replacement.MatchString(matches[i]) {
				return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s matches %s, whose braces would be a placeholder", t.text, matches[i]), "rename that file")
			}
			matches[i] = quoteIfNeeded(matches[i])
		}
		converted[t.word] = strings.Join(matches, " ")
	}
	return converted, nil
}

// convertTokens returns the words of a command, with converted paths.
func (w *windowsLine) convertTokens(tokens []token) (words []string) {
	for _, t := range tokens {
		if t.word == len(words) {
			words = append(words, "")
		}
		words[t.word] += t.quote + w.convertToken(t) + t.quote
	}
	return words
}

// convertToken converts a path, and protects the backslashes of any other text from the unit's shell.
func (w *windowsLine) convertToken(t token) string {
	if t.isSyntax {
		return t.text
	}
	if t.role == calls.Output && strings.EqualFold(t.text, "nul") {
		return "/dev/null"
	}
	option := optionPrefix.FindString(t.text)
	if existsInProject(t.text) { // such as year=2020\a.csv
		option = ""
	}
	text, isPath := w.convertPath(t.text[len(option):], w.inFirstUnit(t.text[len(option):]), t.role)
	isPath = isPath || existsInProject(text)
	switch text = option + text; {
	case w.Quote || t.quote != "":
	case t.isWhole && isPath:
		return betweenWildcards.ReplaceAllStringFunc(text, quoteIfNeeded)
	case w.isPOSIXShell():
	case t.isWhole && (strings.Contains(text, `\`) || winpath.HasWildcard(text) && t.role == calls.Text):
		return quoteLiterals(text)
	default:
		return escapedCharacter.ReplaceAllStringFunc(text, func(found string) string { return `\\` + strings.TrimLeft(found, `\`) })
	}
	return text
}

var betweenWildcards = regexp.MustCompile(`[^*?]+`)

// existsInProject reports whether a Windows path names a file or folder below the current one.
func existsInProject(text string) bool {
	name := winpath.ToSlash(text)
	return filepath.IsLocal(name) && exists(name)
}

// inFirstUnit returns a text with the first unit's values. Only a leading placeholder is evidence of a path, as in {}\a.csv. The
// others keep only their extension, so that a value such as "d" does not make an escape sequence.
func (w *windowsLine) inFirstUnit(text string) string {
	first, rest, hasBackslash := strings.Cut(text, `\`)
	if !hasBackslash || len(w.job.values.Columns) == 0 {
		return text
	}
	return w.job.Commands().expand(first, 0, func(value string) string { return value }) + `\` +
		w.job.Commands().expand(rest, 0, func(value string) string { return "0" + path.Ext(value) })
}

// quoteIfNeeded avoids quotes where it can, because a command with quotes needs a shell, and so a Linux PC.
func quoteIfNeeded(text string) string {
	if literal := replacement.ReplaceAllString(text, "x"); shellSyntax.MatchString("/"+literal) || strings.ContainsFunc(literal, unicode.IsSpace) {
		return quoteLiterals(text)
	}
	return text
}
