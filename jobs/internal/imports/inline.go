package imports

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// Inline is what Python runs instead of a script: the module of -m, or the code of -c.
type Inline struct{ Module, Code string }

var (
	// inlineOption matches -m and -c, also after other letters as in -um, and before their value as in -mfit.
	inlineOption = regexp.MustCompile(`(?s)^-[bBdEiIOPqsSuv]*([mc])(.*)`)
	pythonName   = regexp.MustCompile(`^python[\d.]*(\.exe)?$`)
	shellEscape  = regexp.MustCompile("\\\\([\"\\\\$`])")
)

// InlineOf returns the inline Python of a command line, if it has any. A program such as timeout or env may start that Python.
func InlineOf(command []string) []Inline {
	if len(command) == 0 || command[0] == "echo" || command[0] == "printf" {
		return nil
	}
	start := slices.IndexFunc(command, func(word string) bool { return pythonName.MatchString(path.Base(word)) })
	if strings.HasPrefix(path.Base(command[0]), "py") {
		start = 0
	} else if start < 0 {
		return nil
	}
	for args := command[start+1:]; len(args) > 0 && !strings.HasSuffix(args[0], ".py"); args = args[1:] {
		match := inlineOption.FindStringSubmatch(args[0])
		if match == nil {
			continue
		}
		value := match[2]
		if value == "" && len(args) > 1 {
			value = args[1]
		}
		if match[1] == "m" {
			return []Inline{{Module: value}}
		}
		return []Inline{{Code: value}}
	}
	return nil
}

// InlineOfShell returns the inline Python of a shell script's commands, up to its first syntax error. getenv returns the value of
// an environment variable.
func InlineOfShell(script string, getenv func(name string) string) (found []Inline) {
	if !strings.Contains(script, "py") { // A list may have very many scripts.
		return nil
	}
	visit := func(node syntax.Node) bool {
		if call, ok := node.(*syntax.CallExpr); ok {
			var command []string
			for _, word := range call.Args {
				command = append(command, shellText(word.Parts, getenv))
			}
			found = append(found, InlineOf(command)...)
		}
		return true
	}
	for statement, err := range syntax.NewParser().StmtsSeq(strings.NewReader(strings.ToValidUTF8(script, "?"))) {
		if err == nil { // The unit's shell reports the error.
			syntax.Walk(statement, visit)
		}
	}
	return found
}

// shellText returns a word without its quotes. A part that only the unit can compute becomes "?", which is in no module's name.
func shellText(parts []syntax.WordPart, getenv func(string) string) string {
	var text strings.Builder
	for _, part := range parts {
		value := "?"
		switch part := part.(type) {
		case *syntax.Lit:
			value = shellEscape.ReplaceAllString(part.Value, "$1")
		case *syntax.SglQuoted:
			value = part.Value
		case *syntax.DblQuoted:
			value = shellText(part.Parts, getenv)
		case *syntax.ParamExp:
			if part.Param != nil && getenv(part.Param.Value) != "" {
				value = getenv(part.Param.Value)
			}
		}
		text.WriteString(value)
	}
	return text.String()
}
