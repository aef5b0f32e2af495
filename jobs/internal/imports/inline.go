package imports

import (
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"idlegrid/jobs/internal/lazy"
)

// Inline is the module of -m or the code of -c, which Python runs instead of a script.
type Inline struct{ Module, Code string }

var (
	// valueOption matches Python's options that take a value, also after other letters as in -um, and with that value as in -mfit.
	valueOption = lazy.Regexp(`^-[bBdEiIOPqsSuv]*([mcWX])`)
	// mayHaveInline saves parsing most scripts of a long list.
	mayHaveInline = lazy.Regexp(`-[bBdEiIOPqsSuv]*[mc]`)
	pythonName    = lazy.Regexp(`^python[\d.]*(\.exe)?$`)
	shellEscapes  = strings.NewReplacer(`\"`, `"`, `\\`, `\`, `\$`, `$`, "\\`", "`")
	// wrappers run the command among their arguments.
	wrappers = strings.Fields("command env exec find ionice nice nohup pyenv setsid stdbuf taskset time timeout xargs")
	// changesFolder matches the options with which env and find run their command in another folder.
	changesFolder = lazy.Regexp(`^(-i?C|--chdir|-execdir)`)
)

// InlineOf returns the inline Python of a command line, if it has any.
func InlineOf(command []string) []Inline {
	for args := pythonArguments(command); len(args) > 0 && strings.HasPrefix(args[0], "-"); args = args[1:] {
		match := valueOption().FindStringSubmatch(args[0])
		if match == nil {
			continue
		}
		value := args[0][len(match[0]):]
		if value == "" && len(args) > 1 {
			value, args = args[1], args[1:]
		}
		switch match[1] {
		case "m":
			return []Inline{{Module: value}}
		case "c":
			return []Inline{{Code: value}}
		}
	}
	return nil
}

// pythonArguments returns the words after the Python that a command line starts in the current folder, or nil.
func pythonArguments(command []string) []string {
	switch {
	case len(command) == 0:
	case slices.Contains(wrappers, path.Base(command[0])):
		i := slices.IndexFunc(command, func(word string) bool { return pythonName().MatchString(path.Base(word)) })
		if i >= 0 && !slices.ContainsFunc(command[:i], changesFolder().MatchString) {
			return command[i+1:]
		}
	case strings.HasPrefix(path.Base(command[0]), "py"):
		return command[1:]
	}
	return nil
}

// InlineOfShell returns the inline Python of a shell script's commands, up to its first syntax error or change of folder.
// getenv returns the value of an environment variable.
func InlineOfShell(script string, getenv func(name string) string) (found []Inline) {
	if !strings.Contains(script, "py") || !mayHaveInline().MatchString(script) {
		return nil
	}
	leftFolder := false
	visit := func(node syntax.Node) bool {
		if call, ok := node.(*syntax.CallExpr); ok && !leftFolder && len(call.Args) > 0 {
			var command []string
			for _, word := range call.Args {
				command = append(command, shellText(word.Parts, getenv))
			}
			leftFolder = command[0] == "cd" || command[0] == "pushd"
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
			value = shellEscapes.Replace(part.Value)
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
