// Package argv decides which arguments of a command may name its inputs.
//
// It knows the common programs that take text, such as the search word of grep, and the usual options for excluding files. Any other
// argument may be a path. It never looks at the file system.
package argv

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// Role is the use that a program makes of an argument.
type Role int

// The roles.
const (
	Path      Role = iota // may name a file, a folder or a glob that the program reads
	File                  // may name a file, but not a folder
	Text                  // is never opened
	Printed               // is copied to standard output, where another program may take it for a path
	Output                // is created or overwritten
	Excluded              // is a pattern for files that the program skips
	Ambiguous             // is either a file that the program skips, or a file that lists things to skip

	selection // is a pattern for the names in the folders that the program searches; Parse resolves it
)

// MayBeRead reports whether the program may read a file that such an argument names.
func (r Role) MayBeRead() bool { return r == Path || r == File || r == Ambiguous }

// Argument is one word of a command.
type Argument struct {
	Value string // the word without its option, if it is like --config=a.ini or -fa.ini
	Role  Role
}

// Command is a classified command.
type Command struct {
	Arguments []Argument // one for each word, including the program's name
	// SearchesCurrentFolder is set for a command such as grep -r WORD or find . -name PATTERN.
	SearchesCurrentFolder bool
}

// Parse classifies the words of a command, which have no quotes. The first is the program.
func Parse(words []string) Command {
	if len(words) == 0 {
		return Command{}
	}
	name := programName(words[0])
	end := wrappedCommandStart(name, words)
	p := parser{grammar: grammars[name], rest: words[1:end], found: []Argument{{words[0], File}}}
	_, p.isKnown = grammars[name]
	p.parse()
	c, wrapped := Command{Arguments: p.found, SearchesCurrentFolder: p.searchesCurrentFolder(name)}, Parse(words[end:])
	for i, a := range c.Arguments {
		switch {
		case a.Role == selection && c.SearchesCurrentFolder && !hasAny(words, "! -not -prune"):
			c.Arguments[i].Role = Path
		case i > 0 && a.Role == File && strings.HasSuffix(name, "awk") && MayOpenPipedNames(words), i > 2 && name == "printf" && words[1] == "-v":
			c.Arguments[i].Role = Path
		case a.Role == selection:
			c.Arguments[i].Role = Text
		case (name == "test" || name == "[") && i > 0 && hasAny(words[i-1:min(i+2, end)], "= == != -eq -ne -lt -le -gt -ge"):
			c.Arguments[i].Role = Text
		}
	}
	// xargs appends operands, so its command may search other folders.
	c.SearchesCurrentFolder = c.SearchesCurrentFolder || wrapped.SearchesCurrentFolder && name != "xargs"
	c.Arguments = append(c.Arguments, wrapped.Arguments...)
	return c
}

// opensNamedFiles matches the ways in which awk, sed, sort and others open a file or run a command that their data names.
var opensNamedFiles = regexp.MustCompile(`\bgetline\b|\bsystem *\(|\| *"|^e$|[/|#]g?eg?$|^--files0-from|^--check$`)

// MayOpenPipedNames reports whether a command may take the text on its standard input for the names of files.
func MayOpenPipedNames(words []string) bool {
	if len(words) == 0 {
		return false
	}
	name := programName(words[0])
	return !isListed(name, textFilters) || slices.ContainsFunc(words, opensNamedFiles.MatchString) || strings.HasSuffix(name, "sum") && hasAny(words, "-c")
}

// programName returns the name by which a system's program is known. A relative path is the user's own program, and stays as it is.
func programName(word string) string {
	if path.IsAbs(word) {
		word = path.Base(word)
	}
	return strings.TrimSuffix(word, ".exe")
}

// IsWrapper reports whether a program runs the command in its arguments, as timeout does.
func IsWrapper(program string) bool { return isListed(program, wrappers) }

// wrappedCommandStart returns the position of a known program that another one runs, as in timeout 5 grep, or else len(words).
func wrappedCommandStart(program string, words []string) int {
	for i := 1; i < len(words) && IsWrapper(program); i++ {
		word := words[i]
		if program == "find" {
			if isListed(words[i-1], "-exec -execdir") {
				return i
			}
		} else if _, isKnown := grammars[programName(word)]; isKnown {
			return i
		} else if !wrapperArgument.MatchString(word) && !IsWrapper(word) {
			break
		}
	}
	return len(words)
}

var wrapperArgument = regexp.MustCompile(`^([-\d%@{]|\w+=|[A-Z]+$)`)

// isListed reports whether a list with spaces has a word.
func isListed(word, list string) bool {
	return !strings.Contains(word, " ") && word != "" && strings.Contains(" "+list+" ", " "+word+" ")
}

func hasAny(words []string, list string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return isListed(word, list) })
}

// parser classifies the arguments of one program.
type parser struct {
	grammar
	isKnown bool
	rest    []string

	found    []Argument
	options  []string // those that the command has, without their values
	operands []int    // positions in found, without that of the script
}

func (p *parser) parse() {
	for len(p.rest) > 0 {
		word := p.next()
		if len(word) > 1 && word[0] == '-' && !slices.Contains(p.options, "--") && p.operand == Path {
			p.addOption(word)
		} else {
			p.operands, p.found = append(p.operands, len(p.found)), append(p.found, Argument{word, p.operand})
		}
	}
	if p.scriptOptions != "" && len(p.operands) > 0 && !hasAny(p.options, p.scriptOptions) {
		p.found[p.operands[0]].Role, p.operands = Text, p.operands[1:]
	}
}

func (p *parser) next() (word string) {
	word, p.rest = p.rest[0], p.rest[1:]
	return word
}

// addOption adds an option, and the following words that are its values.
func (p *parser) addOption(word string) {
	option, value, isAttached := p.splitOption(word)
	role, takesValue := p.roleOfValue(option)
	if p.options = append(p.options, option); isAttached {
		p.addValue(value, role)
		return
	}
	p.found = append(p.found, Argument{word, File})
	if isListed(option, p.pairs) && len(p.rest) > 0 {
		p.addValue(p.next(), Text)
	}
	for takesValue && len(p.rest) > 0 && (p.isKnown || !strings.HasPrefix(p.rest[0], "-")) {
		p.addValue(p.next(), role)
		takesValue = isListed(option, p.lists) && len(p.rest) > 0 && !strings.HasPrefix(p.rest[0], "-")
	}
}

// splitOption returns an option, and its value if the word has that too. Of a group such as -rne, it returns the option with a value.
func (p *parser) splitOption(word string) (option, value string, isAttached bool) {
	option, value, isAttached = strings.Cut(word, "=")
	for full := range strings.FieldsSeq(p.scriptOptions) {
		if len(option) > len("--e") && strings.HasPrefix(full, option) { // Long options may be abbreviated.
			return full, value, isAttached
		}
	}
	if _, takesValue := p.roleOfValue(option); takesValue || !p.isKnown || strings.HasPrefix(word, "--") {
		return option, value, isAttached
	}
	for i := 1; i < len(word); i++ {
		short := "-" + word[i:i+1]
		if _, takesValue := p.roleOfValue(short); takesValue {
			return short, word[i+1:], i+1 < len(word)
		}
		if p.options = append(p.options, short); isListed(short, p.suffixed) {
			break
		}
	}
	return word, "", false
}

// exclusionOption matches --exclude-dir and the like, but not --exclude-from or --ignore-case.
var exclusionOption = regexp.MustCompile(`^--?(exclude|ignore)([-_](dir|folder|path|pattern|glob|name|regex))?s?$`)

func (p *parser) roleOfValue(option string) (_ Role, takesValue bool) {
	for role, options := range p.values {
		if isListed(option, options) {
			return role, true
		}
	}
	if exclusionOption.MatchString(option) {
		return Excluded, true
	}
	return Path, false
}

func (p *parser) addValue(value string, role Role) {
	if role == Excluded && !p.isKnown && !strings.ContainsAny(value, "*?[") {
		role = Ambiguous
	}
	p.found = append(p.found, Argument{value, role})
}

func (p *parser) searchesCurrentFolder(program string) bool {
	if program != "find" && (!strings.HasSuffix(program, "grep") || !hasAny(p.options, "-r -R --recursive")) {
		return false
	}
	return len(p.operands) == 0 || slices.ContainsFunc(p.operands, func(i int) bool { return path.Clean(p.found[i].Value) == "." })
}
