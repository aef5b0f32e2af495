package folders

import (
	"iter"
	"path"
	"strings"
	"unicode"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/jobs/lazy"
)

var (
	// stringOrComment matches a string as its first group, or a comment.
	stringOrComment = lazy.Regexp(`("[^"\n]*"|'[^'\n]*')|(?:^|[\s;])#.*`)
	// creation matches a statement that creates a folder, in a shell, Python or R.
	creation = lazy.Regexp(`[^;&\n]*(mkdir|makedirs|dir\.create)[^;&\n]*`)
	// literalCreation matches such a statement if its paths start with literal text.
	literalCreation = lazy.Regexp(`mkdir(\s+["']?[-\pL\pN_./][^\s|]*)+\s*($|\|)|` +
		`(mkdir|makedirs|dir\.create)\(([\w.]+\()?[fr]?["'][^{%"']|Path\([fr]?["'][^{%"'].*\.mkdir\(`)
	// acceptsExisting matches such a statement if it succeeds although its folder exists.
	acceptsExisting = lazy.Regexp(`mkdir\s(.*\s)?(-\w*p|--parents)|exist_ok\s*=\s*True|dir\.create`)
	// assignment captures a variable, and its value or the items of its loop.
	assignment = lazy.Regexp(`(\w+)(?:\s*(?::[^=\n]*)?=|\s*<-|\s+in\s)([^;\n]*)`)
	// pathEnd matches the text after a complete path, and furtherElement the code that appends an element to a string.
	pathEnd        = lazy.Regexp(`^($|[\s"'),}|>])`)
	furtherElement = lazy.Regexp(`^["'](\)?\s*[/+]|,\s*[^\d\s=,()][^=,()]*[(,)])`)
)

// findCreations returns the statements of some code that create folders.
func findCreations(code string) []string {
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
	whole    // it brings its subfolders
	assigned // see markAssigned
)

// creating is a set of roles that a name has in the statements that create folders.
type creating uint8

const (
	created   creating = 1 << iota
	mustBeNew          // The statement fails if the folder exists.
	createdIn          // It is the parent of a computed path.
)

// mentions has the elements of the paths in a job's code and values.
type mentions struct {
	uses       map[string]use
	code       string // without comments
	hasScripts bool

	creations       string              // the statements that create folders
	inCreations     map[string]creating // the words and path elements in those
	createsComputed bool                // one of them does not show where
}

func findMentions(j *Job) *mentions {
	m := &mentions{uses: map[string]use{}, inCreations: map[string]creating{}, hasScripts: len(j.Scripts) > 0}
	var all, creations strings.Builder
	for _, c := range append([]Code{j.Command}, j.Scripts...) {
		text := stringOrComment().ReplaceAllString(c.Text, "$1")
		if c.Shell == "" {
			m.addCode(text)
		} else {
			m.addShell(text, calls.Read(c.Shell, 0))
		}
		m.addCreations(text, &creations)
		all.WriteString(text + "\n")
	}
	for _, column := range j.Values {
		for _, value := range column {
			m.addValue(value)
			m.addCreations(value, &creations) // A value may be a whole command.
		}
	}
	m.code, m.creations = all.String(), creations.String()
	m.markAssigned()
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

// addCode records the paths in code of any language but a shell's.
func (m *mentions) addCode(text string) {
	m.addPaths(text, false)
	for _, quoted := range stringOrComment().FindAllString(text, -1) {
		m.addPaths(quoted, true)
		m.uses[strings.Trim(quoted, `"'`)] |= whole
	}
}

// addShell records the paths in a shell script, of which list is the description.
func (m *mentions) addShell(text string, list calls.List) {
	m.addPaths(text, true)
	for _, c := range list.Commands {
		list.Words = append(list.Words, c.Arguments...)
	}
	for _, word := range list.Words {
		if word.Role == calls.Path || word.Role == calls.Output || word.Variable != "" {
			m.uses[word.Value] |= whole
		}
	}
	for _, c := range list.Calls {
		if c.Code != "" {
			m.hasScripts = true
			m.addCode(c.Code)
		}
	}
}

// addPaths records the elements of the paths in a text. Without anyWord, only those with a slash count.
func (m *mentions) addPaths(text string, anyWord bool) {
	for word, rest := range pathsIn(text) {
		if !strings.Contains(word, "/") && (!anyWord || strings.Trim(word, "-0123456789") == "") {
			continue
		}
		if before := text[:len(text)-len(rest)-len(word)]; strings.HasSuffix(before, "$") || strings.HasSuffix(before, "{") && strings.HasPrefix(rest, "}") {
			word = strings.TrimLeftFunc(word, isInName) // It starts with the name of a variable.
		} else if strings.HasSuffix(before, ":") && strings.HasPrefix(word, "-") { // The default in ${OUT:-res} may start a path.
			word = word[1:] + "/"
		}
		elements, isPath := strings.FieldsFunc(word, isSeparator), strings.ContainsFunc(word, isSeparator)
		for i, name := range elements {
			// The last element may be only the start of a name, as in out/run$1.
			if m.uses[name] |= inCode; isPath && (i == len(elements)-1 || i == len(elements)-2 && mayBeIncomplete(word, rest)) {
				m.uses[name] |= whole
			}
		}
	}
}

// markAssigned finds the names that the code assigns to a variable of a statement that creates a folder.
func (m *mentions) markAssigned() {
	isVariable := map[string]bool{}
	for word := range m.inCreations {
		variable, _, _ := strings.Cut(word, ".") // as in out.parent.mkdir()
		isVariable[variable] = true
	}
	if len(isVariable) == 0 {
		return
	}
	for _, match := range assignment().FindAllStringSubmatch(m.code, -1) {
		if !isVariable[match[1]] {
			continue
		}
		for word := range pathsIn(match[2]) {
			for name := range strings.FieldsFuncSeq(word, isSeparator) {
				m.uses[name] |= assigned
			}
		}
	}
}

func mayBeIncomplete(word, rest string) bool {
	return !strings.HasSuffix(word, "/") && (path.Ext(word) == "" || strings.IndexAny(rest[:min(len(rest), 1)], "${%*?") == 0)
}

// addValue records the words of a value, because it may be a command, and the value as one path.
func (m *mentions) addValue(value string) {
	isOnePath := false
	for word := range pathsIn(value) {
		m.addCompletePath(word)
		isOnePath = word == value
	}
	if !isOnePath && !strings.ContainsAny(value, "|<>;") {
		m.addCompletePath(value)
	}
}

func (m *mentions) addCompletePath(text string) {
	last := inValue
	if m.hasScripts || strings.ContainsAny(text, `/\`) {
		last |= whole
	}
	for text, u := strings.TrimRight(text, `/\`), last; text != ""; u = inValue {
		start := strings.LastIndexFunc(text, isSeparator) + 1
		m.uses[text[start:]] |= u
		text = text[:max(start-1, 0)]
	}
}

// addCreations records the statements of some code that create folders, and appends them to all.
func (m *mentions) addCreations(code string, all *strings.Builder) {
	for _, statement := range findCreations(code) {
		all.WriteString(statement + "\n")
		m.createsComputed = m.createsComputed || !literalCreation().MatchString(statement)
		ofTarget := created | mustBeNew
		if acceptsExisting().MatchString(statement) {
			ofTarget = created
		}
		for word, rest := range pathsIn(statement) {
			word, isReceiver := strings.CutSuffix(word, ".mkdir")
			isComplete := isReceiver || pathEnd().MatchString(rest) && !furtherElement().MatchString(rest)
			elements := strings.FieldsFunc(word, isSeparator)
			for i, name := range elements {
				var role creating
				switch isLast := i == len(elements)-1; {
				case isLast && isComplete:
					role = ofTarget
				case !isComplete && (isLast || i == len(elements)-2 && !strings.HasSuffix(word, "/")):
					role = createdIn
				}
				m.inCreations[name] |= role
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

// creatingOf returns the roles of a folder's name in the statements that create folders.
func (m *mentions) creatingOf(name string) creating {
	if isOneWord(name) {
		return m.inCreations[name]
	}
	_, rest, found := strings.Cut(m.creations, name)
	switch rest = strings.TrimPrefix(rest, "/"); {
	case !found:
		return 0
	case pathEnd().MatchString(rest) && !furtherElement().MatchString(rest):
		return created | mustBeNew
	}
	return createdIn
}
