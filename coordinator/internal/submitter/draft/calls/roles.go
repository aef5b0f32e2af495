package calls

import (
	"path"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/jobs/lazy"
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

	selection // is a pattern for the names in the folders that the program searches; classify resolves it
)

// MayBeRead reports whether the program may read a file that such an argument names.
func (r Role) MayBeRead() bool { return r == Path || r == File || r == Ambiguous }

// Classify returns an Argument for each word of a command that no shell interprets. It knows the common programs that take text, such
// as the search word of grep, and the usual options for excluding files. Any other argument may be a path.
func Classify(words []string) (arguments []Argument) {
	for _, c := range splitAtWrappers(words) {
		arguments = append(arguments, c.Arguments...)
	}
	return arguments
}

// splitAtWrappers returns a Command for each wrapper in some words, and one for the program that they run.
func splitAtWrappers(words []string) (commands []Command) {
	hasMoreOperands := false // xargs appends some, so its command may search other folders.
	for len(words) > 0 {
		end := len(words)
		if len(commands) < maxNesting {
			end = unwrap(words).start
		}
		c := classify(words, end)
		c.SearchesCurrentFolder = c.SearchesCurrentFolder && !hasMoreOperands
		hasMoreOperands = hasMoreOperands || programName(words[0]) == "xargs"
		commands, words = append(commands, c), words[end:]
	}
	return commands
}

// classify assigns roles to the words before end, where the command of a wrapper starts.
func classify(words []string, end int) Command {
	name := programName(words[0])
	p := classifier{rest: words[1:end], found: []Argument{{Value: words[0], Role: File}}}
	p.grammar, p.isKnown = grammars[name]
	p.parse()
	c := Command{Arguments: p.found, SearchesCurrentFolder: p.searchesCurrentFolder(name)}
	selectsInputs := c.SearchesCurrentFolder && !hasAny(words, "! -not -prune")
	opensVariables := strings.HasSuffix(name, "awk") && mayOpenPipedNames(words)
	for i := range c.Arguments {
		a := &c.Arguments[i]
		switch a.Word = words[i]; {
		case a.Role == selection && selectsInputs, i > 0 && a.Role == File && opensVariables, i > 2 && name == "printf" && words[1] == "-v":
			a.Role = Path
		case a.Role == selection, (name == "test" || name == "[") && i > 0 && hasAny(words[i-1:min(i+2, end)], "= == != -eq -ne -lt -le -gt -ge"):
			a.Role = Text
		case i == 1 && isListed(name, "source .") && activationScript().MatchString(a.Word) && (!filepath.IsLocal(a.Word) || a.Word[0] == '~'):
			a.Role = Text // The units skip it.
		}
	}
	return c
}

// opensNamedFiles matches the ways in which awk, sed, sort and others open a file or run a command that their data names.
var opensNamedFiles = lazy.Regexp(`\bgetline\b|\bsystem *\(|\| *"|^e$|[/|#]g?eg?$|^--files0-from|^--check$`)

// mayOpenPipedNames reports whether a command may take the text on its standard input for the names of files.
func mayOpenPipedNames(words []string) bool {
	if len(words) == 0 {
		return false
	}
	name := programName(words[0])
	return !isListed(name, textFilters) || slices.ContainsFunc(words, opensNamedFiles().MatchString) || strings.HasSuffix(name, "sum") && hasAny(words, "-c")
}

// programName returns the name by which a system's program is known. A relative path is the user's own program, and stays as it is.
func programName(word string) string {
	if path.IsAbs(word) {
		word = path.Base(word)
	}
	return strings.TrimSuffix(word, ".exe")
}

// isListed reports whether a list with spaces has a word.
func isListed(word, list string) bool {
	return word != "" && strings.Contains(list, word) && !strings.Contains(word, " ") && strings.Contains(" "+list+" ", " "+word+" ")
}

func hasAny(words []string, list string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return isListed(word, list) })
}

// classifier classifies the arguments of one program.
type classifier struct {
	grammar
	isKnown bool
	rest    []string

	found    []Argument
	options  []string // those that the command has, without their values
	operands []int    // positions in found, without that of the script
}

func (p *classifier) parse() {
	for takesOptions := p.operand == Path; len(p.rest) > 0; {
		if word := p.next(); len(word) > 1 && word[0] == '-' && takesOptions {
			takesOptions = word != "--"
			p.addOption(word)
		} else {
			p.operands, p.found = append(p.operands, len(p.found)), append(p.found, Argument{Value: word, Role: p.operand})
		}
	}
	if p.scriptOptions != "" && len(p.operands) > 0 && !hasAny(p.options, p.scriptOptions) {
		p.found[p.operands[0]].Role, p.operands = Text, p.operands[1:]
	}
}

func (p *classifier) next() (word string) {
	word, p.rest = p.rest[0], p.rest[1:]
	return word
}

// addOption adds an option, and the following words that are its values.
func (p *classifier) addOption(word string) {
	option, value, isAttached := p.splitOption(word)
	role, takesValue := p.roleOfValue(option)
	if p.options = append(p.options, option); isAttached {
		p.addValue(value, role)
		return
	}
	p.found = append(p.found, Argument{Value: word, Role: File})
	if isListed(option, p.pairs) && len(p.rest) > 0 {
		p.addValue(p.next(), Text)
	}
	for takesValue && len(p.rest) > 0 && (p.isKnown || !strings.HasPrefix(p.rest[0], "-")) {
		p.addValue(p.next(), role)
		takesValue = isListed(option, p.lists) && len(p.rest) > 0 && !strings.HasPrefix(p.rest[0], "-")
	}
}

// splitOption returns an option, and its value if the word has that too. Of a group such as -rne, it returns the option with a value.
func (p *classifier) splitOption(word string) (option, value string, isAttached bool) {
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
var exclusionOption = lazy.Regexp(`^--?(exclude|ignore)([-_](dir|folder|path|pattern|glob|name|regex))?s?$`)

func (p *classifier) roleOfValue(option string) (_ Role, takesValue bool) {
	for role, options := range p.values {
		if isListed(option, options) {
			return role, true
		}
	}
	if exclusionOption().MatchString(option) {
		return Excluded, true
	}
	return Path, false
}

func (p *classifier) addValue(value string, role Role) {
	if role == Excluded && !p.isKnown && !strings.ContainsAny(value, "*?[") {
		role = Ambiguous
	}
	p.found = append(p.found, Argument{Value: value, Role: role})
}

func (p *classifier) searchesCurrentFolder(program string) bool {
	if program != "find" && (!strings.HasSuffix(program, "grep") || !hasAny(p.options, "-r -R --recursive")) {
		return false
	}
	return len(p.operands) == 0 || slices.ContainsFunc(p.operands, func(i int) bool { return path.Clean(p.found[i].Value) == "." })
}
