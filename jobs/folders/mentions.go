package folders

import (
	"iter"
	"path"
	"strings"
	"unicode"

	"idlegrid/jobs/internal/lazy"
)

var (
	// stringOrComment matches a string as its first group, or a comment.
	stringOrComment = lazy.Regexp(`("[^"\n]*"|'[^'\n]*')|(?:^|[\s;])#.*`)
	// creation matches a statement that creates a folder, in a shell, Python or R.
	creation = lazy.Regexp(`[^;&\n]*(mkdir|makedirs|dir\.create)[^;&\n]*`)
	// literalCreation matches such a statement if its paths start with literal text.
	literalCreation = lazy.Regexp(`mkdir(\s+["']?[-\pL\pN_./][^\s|]*)+\s*($|\|)|` +
		`(mkdir|makedirs|dir\.create)\(([\w.]+\()?[fr]?["'][^{%"']|Path\([fr]?["'][^{%"'].*\.mkdir\(`)
	// pathEnd matches the text after a complete path, and furtherElement the code that appends an element to a string.
	pathEnd        = lazy.Regexp(`^($|[\s"'),}|>])`)
	furtherElement = lazy.Regexp(`^["'](\)?\s*[/+]|,\s*[^\d\s=,()][^=,()]*[(,)])`)
)

// Creations returns the statements of some code that create folders.
func Creations(code string) []string {
	if !mayCreate(code) {
		return nil
	}
	return creation().FindAllString(code, -1)
}

// mayCreate is much faster than the pattern.
func mayCreate(code string) bool {
	return strings.Contains(code, "mkdir") || strings.Contains(code, "makedirs") || strings.Contains(code, "dir.create")
}

// use is a set of ways in which a job mentions a name.
type use uint8

const (
	inValue use = 1 << iota
	inCode
	whole // not only in the path of a file
)

// mentions has the elements of the paths in a job's code and values.
type mentions struct {
	uses map[string]use
	code string // without comments

	creations       string          // the statements that create folders
	isCreated       map[string]bool // true for the last element of a path in those, and false for the others
	createsComputed bool            // one of them does not show where
}

func findMentions(code []Code, values [][]string) *mentions {
	m := &mentions{uses: map[string]use{}, isCreated: map[string]bool{}}
	var all, creations strings.Builder
	for _, c := range code {
		text := stringOrComment().ReplaceAllString(c.Text, "$1")
		m.addCode(text, c.IsShell)
		if !c.IsShell {
			for _, quoted := range stringOrComment().FindAllString(text, -1) {
				m.addCode(quoted, true)
			}
		}
		m.addCreations(text, &creations)
		all.WriteString(text + "\n")
	}
	for _, column := range values {
		for _, value := range column {
			m.addValue(value)
			m.addCreations(value, &creations) // A value may be a whole command.
		}
	}
	m.code, m.creations = all.String(), creations.String()
	return m
}

func isSeparator(r rune) bool { return r == '/' || r == '\\' }

func isInName(r rune) bool {
	return unicode.IsLetter(r) || unicode.IsNumber(r) || unicode.IsMark(r) || r == '_' || r == '-' || r == '.'
}

// pathsIn yields each word of a text that may be a path or a part of one, and the text after it.
func pathsIn(text string) iter.Seq2[string, string] {
	return func(yield func(word, rest string) bool) {
		start := -1
		for i, r := range text {
			switch isInPath := isInName(r) || isSeparator(r); {
			case isInPath && start < 0:
				start = i
			case !isInPath && start >= 0:
				if !yield(text[start:i], text[i:]) {
					return
				}
				start = -1
			}
		}
		if start >= 0 {
			yield(text[start:], "")
		}
	}
}

// addCode records the paths in some code. Without anyWord, only those with a slash count.
func (m *mentions) addCode(text string, anyWord bool) {
	for word, rest := range pathsIn(text) {
		if !anyWord && !strings.Contains(word, "/") {
			continue
		}
		elements := strings.FieldsFunc(word, isSeparator)
		for i, name := range elements {
			// The last element may be only the start of a name, as in out/run$1.
			if m.uses[name] |= inCode; i == len(elements)-1 || i == len(elements)-2 && mayBeIncomplete(word, rest) {
				m.uses[name] |= whole
			}
		}
	}
}

func mayBeIncomplete(word, rest string) bool {
	return !strings.HasSuffix(word, "/") && (path.Ext(word) == "" || rest != "" && strings.Contains("${%*?", rest[:1]))
}

// addValue records a value as one path, and its words too, because it may be a command.
func (m *mentions) addValue(value string) {
	m.addCompletePath(value)
	for word := range pathsIn(value) {
		if word != value {
			m.addCompletePath(word)
		}
	}
}

func (m *mentions) addCompletePath(text string) {
	last := ""
	for last = range strings.FieldsFuncSeq(text, isSeparator) {
		m.uses[last] |= inValue
	}
	m.uses[last] |= whole
}

// addCreations records the statements of some code that create folders, and appends them to all.
func (m *mentions) addCreations(code string, all *strings.Builder) {
	for _, statement := range Creations(code) {
		all.WriteString(statement + "\n")
		m.createsComputed = m.createsComputed || !literalCreation().MatchString(statement)
		for word, rest := range pathsIn(statement) {
			word, isReceiver := strings.CutSuffix(word, ".mkdir")
			isComplete := isReceiver || pathEnd().MatchString(rest) && !furtherElement().MatchString(rest)
			elements := strings.FieldsFunc(word, isSeparator)
			for i, name := range elements {
				m.isCreated[name] = m.isCreated[name] || isComplete && i == len(elements)-1
			}
		}
	}
}

// isOneWord reports whether pathsIn leaves a name whole.
func isOneWord(name string) bool {
	return strings.IndexFunc(name, func(r rune) bool { return !isInName(r) }) < 0
}

func (m *mentions) useOf(name string) use {
	if isOneWord(name) {
		return m.uses[name]
	}
	for word := range pathsIn(name) {
		if m.uses[word]&inCode == 0 {
			return m.uses[name]
		}
	}
	if strings.Contains(m.code, name) {
		return inCode | whole
	}
	return m.uses[name]
}

// creates reports whether a statement creates a folder with this name.
func (m *mentions) creates(name string) bool {
	if isOneWord(name) {
		return m.isCreated[name]
	}
	_, rest, found := strings.Cut(m.creations, name)
	rest = strings.TrimPrefix(rest, "/")
	return found && pathEnd().MatchString(rest) && !furtherElement().MatchString(rest)
}

// createsIn reports whether a statement has this name anywhere in a path that it creates.
func (m *mentions) createsIn(name string) bool {
	_, found := m.isCreated[name]
	return found || !isOneWord(name) && strings.Contains(m.creations, name)
}
