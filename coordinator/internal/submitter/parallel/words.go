package parallel

import (
	"slices"
	"strings"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"

	"idlegrid/coordinator/internal/submitter/argv"
	"idlegrid/jobs/manifest"
)

// unknownPart stands for a part of a word that the unit's shell computes. No file has this in its name.
const unknownPart = "\x00"

// word is an argument without its quotes, and with the placeholders of job.yaml.
type word struct {
	argv.Argument
	isShellGlob bool // it has a wildcard outside quotes
}

// plainWords returns the words of a command that needs no shell.
func plainWords(args []string) (words []word) {
	for _, argument := range argv.Parse(args).Arguments {
		words = append(words, word{Argument: argument})
	}
	return words
}

// wordScan collects the words of a shell script.
type wordScan struct {
	placeholders map[string]string // by the variable in a marker
	words        []word
	ancestors    []syntax.Node

	saved        []int // the positions of the words that are printed into a file
	mayOpenSaved bool  // some program of the script may take those for the names of files
}

// shellWords returns the words of a script that may name files, up to its first syntax error. Arithmetic, comments and
// the patterns of case have no such words, except in the commands that they run.
// variables has the placeholders that the script's markers stand for.
func shellWords(script string, variables []manifest.EnvVar) []word {
	s := &wordScan{placeholders: map[string]string{}}
	for _, v := range variables {
		s.placeholders[v.Name] = v.Value
	}
	script = marker.ReplaceAllStringFunc(script, func(found string) string {
		if strings.HasSuffix(found, optionalAfterSpace+markerEdge) {
			return " " + found
		}
		return found
	})
	argv.WalkScript(script, s.visit)
	if s.mayOpenSaved {
		for _, i := range s.saved {
			if !onlyWildcards.MatchString(s.words[i].Value) {
				s.words[i].Role = argv.File
			}
		}
	}
	return s.words
}

// redirections has the operators that name a file. A file that is appended to is an input too.
var redirections = map[syntax.RedirOperator]argv.Role{
	syntax.RdrIn: argv.File, syntax.RdrInOut: argv.File, syntax.AppOut: argv.File, syntax.AppAll: argv.File,
	syntax.RdrOut: argv.Output, syntax.RdrAll: argv.Output, syntax.RdrClob: argv.Output, syntax.DplOut: argv.Output,
}

func (s *wordScan) visit(node syntax.Node) bool {
	switch node := node.(type) {
	case nil:
		s.ancestors = s.ancestors[:len(s.ancestors)-1]
		return true
	case *syntax.CallExpr:
		s.addCall(node.Args)
	case *syntax.Redirect:
		if role, isFile := redirections[node.Op]; isFile {
			s.words = append(s.words, s.expand(role, node.Word)...)
		} else {
			s.addHereText(node)
		}
	case *syntax.WordIter:
		s.words = append(s.words, s.expand(argv.Path, node.Items...)...)
	case *syntax.ArrayElem:
		s.words = append(s.words, s.expand(argv.Path, node.Value)...)
	case *syntax.Assign:
		s.addUnexpanded(node.Value)
	case *syntax.UnaryTest:
		if !slices.Contains([]syntax.UnTestOperator{syntax.TsEmpStr, syntax.TsNempStr, syntax.TsVarSet, syntax.TsNot}, node.Op) {
			s.addUnexpanded(node.X)
		}
	case *syntax.BinaryTest:
		if node.Op == syntax.TsNewer || node.Op == syntax.TsOlder || node.Op == syntax.TsDevIno {
			s.addUnexpanded(node.X, node.Y)
		}
	}
	s.ancestors = append(s.ancestors, node)
	return true
}

func valuesOf(words []word) (texts []string) {
	for _, w := range words {
		texts = append(texts, w.Value)
	}
	return texts
}

func (s *wordScan) addCall(args []*syntax.Word) {
	words := s.expand(argv.Path, args...)
	texts := valuesOf(words)
	s.mayOpenSaved = s.mayOpenSaved || argv.MayOpenPipedNames(texts)
	mayBeOpened, isSaved := s.useOfOutput()
	for i, argument := range argv.Parse(texts).Arguments {
		switch {
		case argument.Role != argv.Printed:
		case mayBeOpened && texts[0] == "basename": // A folder's last name is nearly always a label.
			argument.Role = argv.File
		case mayBeOpened:
			argument.Role = argv.Path
		case isSaved:
			s.saved = append(s.saved, len(s.words))
		}
		// The shell matches all of --option=*, which is no file's name.
		s.words = append(s.words, word{argument, words[i].isShellGlob && argument.Value == texts[i]})
	}
}

// addHereText adds a here-string, or the lines of a here-document, if its command may take those for the names of files.
func (s *wordScan) addHereText(r *syntax.Redirect) {
	switch {
	case !s.mayOpenPipedNames(s.ancestors[len(s.ancestors)-1]):
	case r.Op == syntax.WordHdoc:
		s.addUnexpanded(r.Word)
	case r.Hdoc != nil:
		for line := range strings.Lines(s.unquote(argv.File, r.Hdoc).Value) {
			s.words = append(s.words, word{Argument: argv.Argument{Value: strings.TrimSpace(line), Role: argv.File}})
		}
	}
}

// useOfOutput reports whether another command may take the current one's output for paths, and whether that output goes into a file.
func (s *wordScan) useOfOutput() (mayBeOpened, isSaved bool) {
	for i, node := range s.ancestors {
		switch node := node.(type) {
		case *syntax.CmdSubst, *syntax.FuncDecl:
			mayBeOpened = true
		case *syntax.ProcSubst:
			mayBeOpened = mayBeOpened || s.mayOpenPipedNames(s.ancestors[0])
		case *syntax.BinaryCmd:
			if (node.Op == syntax.Pipe || node.Op == syntax.PipeAll) && s.ancestors[i+1] == node.X {
				mayBeOpened, isSaved = mayBeOpened || s.mayOpenPipedNames(node.Y), isSaved || writesFile(node.Y)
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

// mayOpenPipedNames is argv.MayOpenPipedNames for all commands in a part of the script.
func (s *wordScan) mayOpenPipedNames(part syntax.Node) (found bool) {
	syntax.Walk(part, func(node syntax.Node) bool {
		if call, ok := node.(*syntax.CallExpr); ok && argv.MayOpenPipedNames(valuesOf(s.expand(argv.Path, call.Args...))) {
			found = true
		}
		return !found
	})
	return found
}

// addUnexpanded adds the words among some nodes, in a place where the shell expands neither braces nor globs.
func (s *wordScan) addUnexpanded(nodes ...syntax.Node) {
	for _, node := range nodes {
		if w, ok := node.(*syntax.Word); ok && w != nil {
			s.words = append(s.words, word{Argument: s.unquote(argv.Path, w).Argument})
		}
	}
}

// expand returns the words that the shell makes of some, which may have braces as in {a,b}.csv.
func (s *wordScan) expand(role argv.Role, originals ...*syntax.Word) (words []word) {
	for _, original := range originals {
		if original == nil {
			continue
		}
		withBraces := *original // syntax.Walk cannot visit the result of SplitBraces.
		syntax.SplitBraces(&withBraces)
		for alternative, err := range expand.BracesSeq(nil, &withBraces) {
			if err != nil {
				break // It has over 16,000 alternatives, which are more likely numbers than files.
			}
			words = append(words, s.unquote(role, alternative))
		}
	}
	return words
}

func (s *wordScan) unquote(role argv.Role, w *syntax.Word) word {
	text, isGlob := argv.Unquote(w, func(before string, part syntax.WordPart) string {
		if variable, ok := part.(*syntax.ParamExp); ok && variable.Param != nil && variable.Param.Value == "PWD" && variable.Exp == nil {
			return before + "."
		}
		return before + unknownPart
	})
	text = marker.ReplaceAllStringFunc(escapePlaceholders(text), func(found string) string {
		return s.placeholders[marker.FindStringSubmatch(found)[1]]
	})
	return word{argv.Argument{Value: text, Role: role}, isGlob}
}
