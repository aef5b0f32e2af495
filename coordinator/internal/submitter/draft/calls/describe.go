package calls

import (
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"idlegrid/jobs/lazy"
)

// description is the state for the fields of List that only Read fills in.
type description struct {
	placeholders int // those of the caller, which stay in the words
	nestedCode   int // the number of enclosing sh -c and eval

	functions []*syntax.FuncDecl
	isCalled  map[*syntax.FuncDecl]bool

	saved        []*Argument // the words that are printed into a file
	mayOpenSaved bool        // some program of the script may take those for the names of files
}

var onlyWildcards = lazy.Regexp(`^([*?./]|\[[^]]*\]+)+$`)

// HasOnlyWildcards reports whether a pattern lacks any fixed part of a name, as *, *.* and [a-z]* do.
func HasOnlyWildcards(pattern string) bool { return onlyWildcards().MatchString(pattern) }

func (r *reader) finishDescription() {
	for i := 0; i < len(r.text.functions); i++ { // A function may declare others.
		if f := r.text.functions[i]; !r.text.isCalled[f] {
			r.callFunction(&binding{function: f}, []string{Unknown})
		}
	}
	for _, a := range r.text.saved {
		if r.text.mayOpenSaved && !HasOnlyWildcards(a.Value) {
			a.Role, a.IsPassedOn = File, true
		}
	}
}

// redirections has the operators that name a file. A file that is appended to is an input too.
var redirections = map[syntax.RedirOperator]Role{
	syntax.RdrIn: File, syntax.RdrInOut: File, syntax.AppOut: File, syntax.AppAll: File,
	syntax.RdrOut: Output, syntax.RdrAll: Output, syntax.RdrClob: Output, syntax.DplOut: Output,
}

// describe adds the variables that a node reads, and its words outside commands. Arithmetic, comments and the patterns of case have no
// words that name files.
func (r *reader) describe(node syntax.Node) {
	switch node := node.(type) {
	case *syntax.FuncDecl:
		r.text.functions = append(r.text.functions, node)
	case *syntax.ParamExp:
		r.addVariable(node.Param)
	case *syntax.ArithmExp:
		r.inspect(node, r.addVariable)
	case *syntax.Redirect:
		if role, isFile := redirections[node.Op]; isFile {
			r.addWords(r.writtenWords(role, node.Word)...)
		} else {
			r.addHereText(node)
		}
	case *syntax.WordIter:
		r.addWords(r.writtenWords(Path, node.Items...)...)
	case *syntax.ArrayElem:
		r.addWords(r.writtenWords(Path, node.Value)...)
	case *syntax.Assign:
		if node.Name != nil && node.Value != nil {
			word := r.writtenWord(Path, node.Value)
			word.Variable = node.Name.Value
			r.addWords(word)
		}
	case *syntax.UnaryTest:
		if !slices.Contains([]syntax.UnTestOperator{syntax.TsEmpStr, syntax.TsNempStr, syntax.TsVarSet, syntax.TsNot}, node.Op) {
			r.addWords(r.unexpanded(node.X)...)
		}
	case *syntax.BinaryTest:
		if node.Op == syntax.TsNewer || node.Op == syntax.TsOlder || node.Op == syntax.TsDevIno {
			text := func(word string) []Argument { return []Argument{{Word: word, Value: word, Role: Text}} }
			arguments := slices.Concat(text("test"), r.unexpanded(node.X), text(node.Op.String()), r.unexpanded(node.Y))
			r.list.Commands = append(r.list.Commands, Command{Arguments: arguments})
		}
	}
}

func (r *reader) addWords(words ...Argument) {
	for _, word := range words {
		word.FollowsCd = r.folder != nil
		r.list.Words = append(r.list.Words, word)
	}
}

func (r *reader) addVariable(node syntax.Node) {
	if name, ok := node.(*syntax.Lit); ok && name != nil && r.lookup(name.Value) == nil {
		r.list.Variables = append(r.list.Variables, name.Value)
	}
}

func (r *reader) describeCommand(args []*syntax.Word) {
	written := r.writtenWords(Path, args...)
	texts := textsOf(written)
	r.text.mayOpenSaved = r.text.mayOpenSaved || mayOpenPipedNames(texts) && ShellCodeIndex(texts) < 0
	bindings := r.bindings
	for _, c := range splitAtWrappers(texts) {
		for i := range c.Arguments {
			a := &c.Arguments[i] // The shell matches all of --option=*, which is no file's name.
			a.IsGlob, a.IsNested, a.FollowsCd = written[i].IsGlob && a.Value == a.Word, written[i].IsNested, r.folder != nil
		}
		if slices.ContainsFunc(c.Arguments, func(a Argument) bool { return a.Role == Printed }) {
			r.followPrinted(c)
		}
		c.bindings, written = bindings, written[len(c.Arguments):]
		r.list.Commands = append(r.list.Commands, c)
		for _, assignment := range unwrap(textsOf(c.Arguments)).assignments {
			name, _, _ := strings.Cut(assignment, "=")
			bindings = &binding{name: name, earlier: bindings}
		}
	}
}

func textsOf(words []Argument) (texts []string) {
	for _, w := range words {
		texts = append(texts, w.Word)
	}
	return texts
}

// followPrinted changes the roles of a command's printed words, if another command may take its output for paths.
func (r *reader) followPrinted(c Command) {
	mayBeOpened, isSaved := r.useOfOutput()
	for i := range c.Arguments {
		switch a := &c.Arguments[i]; {
		case a.Role != Printed:
		case mayBeOpened && c.Arguments[0].Word == "basename": // A folder's last name is nearly always a label.
			a.Role, a.IsPassedOn = File, true
		case mayBeOpened:
			a.Role, a.IsPassedOn = Path, true
		case isSaved:
			r.text.saved = append(r.text.saved, a)
		}
	}
}

// useOfOutput reports whether another command may take the current one's output for paths, and whether that output goes into a file.
func (r *reader) useOfOutput() (mayBeOpened, isSaved bool) {
	for i, node := range r.ancestors {
		switch node := node.(type) {
		case *syntax.CmdSubst, *syntax.FuncDecl:
			mayBeOpened = true
		case *syntax.ProcSubst:
			mayBeOpened = mayBeOpened || r.mayOpenPipedNames(r.ancestors[0])
		case *syntax.BinaryCmd:
			if isPipe(node) && r.ancestors[i+1] == node.X {
				mayBeOpened, isSaved = mayBeOpened || r.mayOpenPipedNames(node.Y), isSaved || writesFile(node.Y)
			}
		case *syntax.Stmt:
			isSaved = isSaved || writesFile(node)
		}
	}
	return mayBeOpened, isSaved
}

func writesFile(statement *syntax.Stmt) bool {
	return slices.ContainsFunc(statement.Redirs, func(r *syntax.Redirect) bool { return r.Op == syntax.RdrOut || r.Op == syntax.AppOut })
}

// mayOpenPipedNames applies the function of that name to all commands in a part of the script.
func (r *reader) mayOpenPipedNames(part syntax.Node) (found bool) {
	r.inspect(part, func(node syntax.Node) {
		if call, ok := node.(*syntax.CallExpr); ok && !found {
			found = mayOpenPipedNames(textsOf(r.writtenWords(Path, call.Args...)))
		}
	})
	return found
}

// addHereText adds a here-string, or the lines of a here-document, if its command may take those for the names of files.
func (r *reader) addHereText(redirect *syntax.Redirect) {
	switch statement := r.ancestors[len(r.ancestors)-2]; {
	case !r.mayOpenPipedNames(statement):
	case redirect.Op == syntax.WordHdoc:
		r.addWords(r.unexpanded(redirect.Word)...)
	case redirect.Hdoc != nil:
		whole := r.writtenWord(File, redirect.Hdoc)
		for line := range strings.Lines(whole.Word) {
			line = strings.TrimSpace(line)
			r.addWords(Argument{Word: line, Value: line, Role: File, IsPassedOn: true, IsNested: whole.IsNested})
		}
	}
}

// unexpanded returns a node if it is a word, in a place where the shell expands neither braces nor globs.
func (r *reader) unexpanded(node syntax.Node) []Argument {
	word, isWord := node.(*syntax.Word)
	if !isWord {
		return nil
	}
	a := r.writtenWord(Path, word)
	a.IsGlob = false
	return []Argument{a}
}

// writtenWords returns some words with their braces expanded. A word may be nil.
func (r *reader) writtenWords(role Role, words ...*syntax.Word) (arguments []Argument) {
	for _, word := range words {
		if word != nil {
			for _, alternative := range r.alternatives(word) {
				arguments = append(arguments, r.writtenWord(role, alternative))
			}
		}
	}
	return arguments
}

func (r *reader) writtenWord(role Role, word *syntax.Word) Argument {
	text, isGlob := r.unquote(word.Parts, false, func(part syntax.WordPart, _ bool) string {
		if p, ok := part.(*syntax.ParamExp); ok && p.Param != nil && p.Exp == nil && isListed(p.Param.Value, "PWD HOME") {
			return map[string]string{"PWD": ".", "HOME": "~"}[p.Param.Value]
		}
		return Unknown
	})
	text = ReplacePlaceholders(strings.ReplaceAll(text, jobFolder, "."), func(position int) string {
		if position < r.text.placeholders {
			return Placeholder(position)
		}
		return Unknown
	})
	return Argument{Word: text, Value: text, Role: role, IsGlob: isGlob, IsNested: r.text.nestedCode > 0}
}
