package calls

import (
	"path"
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"

	"idlegrid/jobs/lazy"
)

// These stand between the fields of an expanded word. Only hardBreak can delimit an empty field.
const (
	softBreak = "\U000F0002"
	hardBreak = "\U000F0003"
)

var (
	escaped         = lazy.Regexp(`\\(.)`)
	escapedInQuotes = lazy.Regexp("\\\\([$`\"\\\\])")
	wildcard        = lazy.Regexp(`[*?]|\[.`)
	blanks          = lazy.Regexp(`[ \t\n]+`)
)

// literal returns the text of a word that the shell passes on unchanged, or "".
func literal(word *syntax.Word) string {
	if len(word.Parts) == 1 {
		if part, ok := word.Parts[0].(*syntax.Lit); ok && !strings.ContainsAny(part.Value, `\*?[{`) {
			return part.Value
		}
	}
	return ""
}

// unquote returns the parts of a word without their quotes, and whether they have a wildcard outside quotes. compute returns the text
// for any other part, such as a variable.
func (r *reader) unquote(parts []syntax.WordPart, isQuoted bool, compute func(part syntax.WordPart, isQuoted bool) string) (_ string, isGlob bool) {
	var text strings.Builder
	for _, part := range parts {
		var next string
		switch part := part.(type) {
		case *syntax.Lit:
			if isQuoted {
				next = escapedInQuotes().ReplaceAllString(part.Value, "$1")
			} else {
				next = escaped().ReplaceAllString(part.Value, "$1")
				isGlob = isGlob || wildcard().MatchString(escaped().ReplaceAllString(part.Value, ""))
			}
		case *syntax.SglQuoted:
			next = part.Value
		case *syntax.DblQuoted:
			next, _ = r.unquote(part.Parts, true, compute)
		default:
			next = compute(part, isQuoted)
		}
		if text.WriteString(next); !r.spendOn(next) || text.Len() > MaxScript {
			return Unknown, false
		}
	}
	return text.String(), isGlob
}

// alternatives returns the words that the shell makes of one with braces, such as {a,b}.csv.
func (r *reader) alternatives(word *syntax.Word) (words []*syntax.Word) {
	const maxLength = 4096 // Expanding nested braces takes quadratic time.
	withBraces := *word    // syntax.Walk cannot visit the result of SplitBraces.
	if word.End().Offset()-word.Pos().Offset() > maxLength || !syntax.SplitBraces(&withBraces) {
		return []*syntax.Word{word}
	}
	for alternative, err := range expand.BracesSeq(nil, &withBraces) {
		if err != nil || !r.spend(len(alternative.Parts)) { // It has over 16,000 alternatives.
			return append(words, &syntax.Word{Parts: []syntax.WordPart{&syntax.Lit{Value: Unknown}}})
		}
		words = append(words, alternative)
	}
	return words
}

// value returns the text of a word that the shell does not split, as in an assignment. The word may be nil.
func (r *reader) value(word *syntax.Word) string {
	if word == nil {
		return ""
	}
	if text := literal(word); text != "" {
		return text
	}
	return r.join(word.Parts, false)
}

func (r *reader) join(parts []syntax.WordPart, isQuoted bool) string {
	text, _ := r.unquote(parts, isQuoted, func(part syntax.WordPart, _ bool) string { return strings.Join(r.compute(part), " ") })
	return text
}

func (r *reader) hereDocument(redirect *syntax.Redirect) string {
	text := redirect.Hdoc.Lit()
	if isExpanded := literal(redirect.Word) != ""; isExpanded {
		text = r.join(redirect.Hdoc.Parts, true)
	}
	if redirect.Op != syntax.DashHdoc {
		return text
	}
	var unindented strings.Builder
	for line := range strings.Lines(text) {
		unindented.WriteString(strings.TrimLeft(line, "\t"))
	}
	return unindented.String()
}

// fields returns the arguments that the shell makes of some words.
func (r *reader) fields(words []*syntax.Word) []string {
	fields := make([]string, 0, len(words))
	for _, word := range words {
		if text := literal(word); text != "" {
			fields = append(fields, text)
			continue
		}
		for _, alternative := range r.alternatives(word) {
			fields = r.appendFields(fields, alternative)
		}
	}
	r.spend(len(fields))
	return fields
}

func (r *reader) appendFields(fields []string, word *syntax.Word) []string {
	mayVanish, hasWildcard := false, false
	text, isGlob := r.unquote(word.Parts, false, func(part syntax.WordPart, isQuoted bool) string {
		values := r.compute(part)
		if mayVanish = mayVanish || !isQuoted || len(values) == 0; isQuoted {
			return strings.Join(values, hardBreak)
		}
		value := r.splitPlaceholders(strings.Join(values, " "))
		hasWildcard = hasWildcard || strings.ContainsAny(value, "*?")
		return blanks().ReplaceAllString(value, softBreak)
	})
	for field := range strings.SplitSeq(text, softBreak) {
		if (isGlob || hasWildcard) && wildcard().MatchString(field) {
			fields = append(fields, Unknown)
		} else if field != "" || !mayVanish {
			fields = append(fields, strings.Split(field, hardBreak)...)
		}
	}
	return fields
}

// compute returns the value of an expansion. Only $@ has more or fewer than one.
func (r *reader) compute(part syntax.WordPart) []string {
	switch part := part.(type) {
	case *syntax.CmdSubst:
		return []string{r.output(part)}
	case *syntax.ParamExp:
		if part.Param == nil || part.Excl || part.Length || part.Slice != nil || part.Repl != nil || part.Index != nil && part.Param.Value != "BASH_SOURCE" {
			break
		}
		if part.Param.Value == "@" && part.Exp == nil {
			return r.args[1:]
		}
		return []string{r.parameter(part)}
	}
	return []string{Unknown}
}

// parameter evaluates $NAME, and the operators with which scripts usually choose a program or find their own folder.
func (r *reader) parameter(p *syntax.ParamExp) string {
	value, isSet := r.variable(p.Param.Value)
	if p.Exp == nil {
		return value
	}
	switch operator := p.Exp.Op.String(); strings.TrimPrefix(operator, ":") {
	case "-", "=":
		if isSet && (!r.isEmpty(value) || operator[0] != ':') {
			return value
		}
		if value = r.value(p.Exp.Word); strings.HasSuffix(operator, "=") {
			r.bind(binding{name: p.Param.Value, value: value})
		}
		return value
	case "+":
		if !isSet || operator[0] == ':' && r.isEmpty(value) {
			return ""
		} else if value != Unknown {
			return r.value(p.Exp.Word)
		}
	case "?":
		return value
	case "%":
		if i := strings.LastIndex(value, "/"); i >= 0 && isKnown(value) && r.value(p.Exp.Word) == "/*" {
			return value[:i]
		}
	}
	return Unknown
}

func isKnown(text string) bool { return !isUnknown(text) && !hasPlaceholder(text) }

// variable returns a variable's value. One that neither the job nor the script sets is Unknown, because the unit may have it.
func (r *reader) variable(name string) (value string, isSet bool) {
	if b := r.lookup(name); b != nil {
		return b.value, true
	}
	switch position, err := strconv.Atoi(name); {
	case err == nil && position < len(r.args):
		return r.args[position], true
	case err == nil && r.args[len(r.args)-1] == Unknown:
		return Unknown, true
	case err == nil:
		return "", false
	case name == "*" || name == "@":
		return strings.Join(r.args[1:], " "), len(r.args) > 1
	case name == "PWD":
		return r.absolute(".", r.folder, r.resolve), true
	case name == "HOME":
		return "~", true
	case name == "BASH_SOURCE":
		return r.file, true
	}
	return Unknown, false
}

// output evaluates the command substitutions with which scripts find a program or their own folder, such as $(cd "$(dirname "$0")" && pwd).
func (r *reader) output(substitution *syntax.CmdSubst) (text string) {
	statements, outer := substitution.Stmts, r.shell
	defer func() { r.shell = outer }()
	if len(statements) == 1 {
		if both, ok := statements[0].Cmd.(*syntax.BinaryCmd); ok && both.Op == syntax.AndStmt {
			statements = []*syntax.Stmt{both.X, both.Y}
		}
	}
	for _, statement := range statements {
		call, isCall := statement.Cmd.(*syntax.CallExpr)
		if !isCall || len(call.Args) == 0 || text != "" || !r.spend(1) {
			return Unknown
		}
		text = r.outputOfCommand(literal(call.Args[0]), r.fields(call.Args[1:]))
	}
	return text
}

func (r *reader) outputOfCommand(program string, args []string) string {
	switch operands := withoutOptions(args); {
	case program == "cd":
		r.cd(args)
		return ""
	case isListed(program, condaPrograms) && hasAny(args, "shell shell.bash --base"): // It only sets up conda activate.
		return "/"
	case program == "pwd":
		return r.absolute(".", r.folder, r.resolve)
	case len(operands) != 1 || !isKnown(operands[0]):
	case program == "dirname":
		return path.Dir(strings.TrimSuffix(operands[0], "/"))
	case program == "realpath" || program == "readlink" && args[0] == "-f":
		return r.absolute(operands[0], r.folder, r.resolve)
	case program == "which" || program == "command" && args[0] == "-v":
		return operands[0]
	}
	return Unknown
}
