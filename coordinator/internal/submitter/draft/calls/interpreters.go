package calls

import (
	"path"
	"slices"
	"strings"

	"idlegrid/jobs/textfile"
)

// Language is the kind of code that an interpreter runs.
type Language string

// The languages.
const (
	Shell  Language = "shell"
	Python Language = "Python"
	R      Language = "R"
	Other  Language = "other" // an interpreted language whose modules are not followed
)

// interpreter describes the options of a program that runs scripts. Its lists are separated by spaces.
type interpreter struct {
	language Language
	code     string // the options whose value is code
	script   string // the options whose value is the script
	values   string // the other options that take a value; the list is complete only for Python and the shells
}

var interpreters = byProgram(map[string]interpreter{
	"sh ash bash dash ksh zsh":       {language: Shell, values: "-o -O --rcfile --init-file"},
	"ipython py pypy python pythonw": {language: Python, code: "-c", values: "-m -Q -W -X --check-hash-based-pycs"},
	"R Rscript":                      {language: R, code: "-e", script: "-f --file"},
	"perl":                           {language: Other, code: "-e -E", values: "-I -M -m"},
	"ruby":                           {language: Other, code: "-e", values: "-I -r"},
	"julia lua node octave":          {language: Other, code: "-e --eval"},
})

func interpreterOf(program string) interpreter {
	name := strings.TrimSuffix(path.Base(program), ".exe")
	if strings.HasPrefix(name, "python3") {
		name = strings.TrimSuffix(name, "t") // a free-threaded build
	}
	return interpreters[strings.TrimRight(name, "0123456789.")]
}

// LanguageOfProgram returns the language of an interpreter such as /usr/bin/python3.12, or "" for any other program.
func LanguageOfProgram(program string) Language { return interpreterOf(program).language }

// RunsActivePython reports whether the call finds Python by a name that an active environment may put on PATH.
func (c Call) RunsActivePython() bool {
	return c.Language == Python && !strings.Contains(c.Program, "/") && (programName(c.Program) == "python" || strings.HasPrefix(c.Program, "python3"))
}

var extensions = map[string]Language{".sh": Shell, ".bash": Shell, ".py": Python, ".r": R, ".pl": Other, ".rb": Other, ".jl": Other, ".js": Other, ".m": Other, ".lua": Other}

// LanguageOfFile returns the language that a script's #! line or else its extension shows, or "". The text may be empty.
func LanguageOfFile(name, text string) Language {
	for _, word := range shebang(text) {
		if language := LanguageOfProgram(word); language != "" {
			return language
		}
	}
	return extensions[strings.ToLower(path.Ext(name))]
}

// HasScriptExtension reports whether a file is named like a script.
func HasScriptExtension(name string) bool { return LanguageOfFile(name, "") != "" }

// shebang returns the words of a script's #! line.
func shebang(text string) []string {
	const maxLength = 256 // as in Linux
	line, _, _ := strings.Cut(text[:min(len(text), maxLength)], "\n")
	if command, found := strings.CutPrefix(textfile.Decode(line), "#!"); found {
		return strings.Fields(command)
	}
	return nil
}

// source is the place from which an interpreter takes its code.
type source int

const (
	fromStdin source = iota
	fromScript
	fromModule
	fromCode
	fromNowhere // as for --version
)

// invocation is an interpreter's parsed command line.
type invocation struct {
	source source
	text   string // the script, module or code
	rest   int    // the position of the first word after it
}

// parse finds the code in an interpreter's command line. It passes each word that may be an option or the script through resolve.
func (p interpreter) parse(words []string, resolve func(string) string) invocation {
	operand, mayBeValue := fromScript, false
	for i := 1; i < len(words); {
		word := words[i]
		if operand == fromScript && !strings.HasPrefix(word, "-") && hasPlaceholder(word) {
			word = resolve(word)
			words = slices.Concat(words[:i], []string{word}, words[i+1:])
		}
		switch {
		case isListed(word, "--version --help") || p.language == Python && isListed(word, "-V -VV -h"):
			return invocation{source: fromNowhere, rest: len(words)}
		case word == "-" && p.language != Shell, word == "--args":
			return invocation{source: fromStdin, rest: i + 1}
		case strings.HasPrefix(word, "-") || p.language == Shell && strings.HasPrefix(word, "+"):
			option, value, next := readOption(words, i, p.code+" "+p.script+" "+p.values)
			if found, hasCode := p.sourceOf(option); hasCode {
				return invocation{found, value, next}
			}
			i, operand = next, p.operandAfter(word, operand)
			mayBeValue = value == "" && p.language != Shell && p.language != Python
		case mayBeValue && !HasScriptExtension(word) && !isUnknown(word), p.language == R && isListed(word, "CMD BATCH"):
			i, mayBeValue = i+1, false
		case operand == fromStdin:
			return invocation{source: fromStdin, rest: i}
		default:
			return invocation{operand, word, i + 1}
		}
	}
	return invocation{source: fromStdin, rest: len(words)}
}

func (p interpreter) sourceOf(option string) (_ source, hasCode bool) {
	switch {
	case p.language == Python && option == "-m":
		return fromModule, true
	case isListed(option, p.script):
		return fromScript, true
	}
	return fromCode, isListed(option, p.code)
}

// operandAfter returns the meaning of the first operand after a group of options. A shell's -c and -s take no value, but change that meaning.
func (p interpreter) operandAfter(options string, before source) source {
	switch {
	case p.language != Shell || strings.HasPrefix(options, "--") || before == fromCode:
	case strings.Contains(options, "c"):
		return fromCode
	case strings.Contains(options, "s"):
		return fromStdin
	}
	return before
}

func asWritten(word string) string { return word }

// ScriptOf returns the script of a command whose first word is an interpreter, or "".
func ScriptOf(words []string) string {
	if p := interpreterOf(words[0]); p.language != "" {
		if found := p.parse(words, asWritten); found.source == fromScript {
			return found.text
		}
	}
	return ""
}

// ShellCodeIndex returns the position of CODE in a command that has sh -c CODE behind any program, or -1.
func ShellCodeIndex(words []string) int {
	for i, word := range words {
		if p := interpreterOf(word); p.language == Shell {
			if found := p.parse(words[i:min(i+maxOptions, len(words))], asWritten); found.source == fromCode {
				return i + found.rest - 1
			}
		}
	}
	return -1
}

// maxOptions bounds the words that are searched after each interpreter among a command's arguments.
const maxOptions = 64
