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

	piped          []int // the positions of the words that are printed into a pipe or a file
	mayOpenPrinted bool  // some program of the script may take those for paths
}

// shellWords returns the words of a script that may name files, up to its first syntax error. Arithmetic, comments, here-documents and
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
	for statement, err := range syntax.NewParser().StmtsSeq(strings.NewReader(script)) {
		if err != nil {
			break // insertVariables or the unit's shell reports it.
		}
		syntax.Walk(statement, s.visit)
	}
	if s.mayOpenPrinted {
		for _, i := range s.piped {
			s.words[i].Role = argv.Path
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
		} else if node.Op == syntax.WordHdoc {
			s.piped = append(s.piped, len(s.words))
			s.addUnexpanded(argv.Printed, node.Word)
		}
	case *syntax.WordIter:
		s.words = append(s.words, s.expand(argv.Path, node.Items...)...)
	case *syntax.ArrayElem:
		s.words = append(s.words, s.expand(argv.Path, node.Value)...)
	case *syntax.Assign:
		s.addUnexpanded(argv.Path, node.Value)
	case *syntax.UnaryTest:
		if !slices.Contains([]syntax.UnTestOperator{syntax.TsEmpStr, syntax.TsNempStr, syntax.TsVarSet, syntax.TsNot}, node.Op) {
			s.addUnexpanded(argv.Path, node.X)
		}
	case *syntax.BinaryTest:
		if node.Op == syntax.TsNewer || node.Op == syntax.TsOlder || node.Op == syntax.TsDevIno {
			s.addUnexpanded(argv.Path, node.X, node.Y)
		}
	}
	s.ancestors = append(s.ancestors, node)
	return true
}

func (s *wordScan) addCall(args []*syntax.Word) {
	words := s.expand(argv.Path, args...)
	texts := make([]string, len(words))
	for i, w := range words {
		texts[i] = w.Value
	}
	s.mayOpenPrinted = s.mayOpenPrinted || len(texts) > 0 && argv.MayOpenPipedNames(texts[0])
	isSubstituted, isPiped := s.destinationOfOutput()
	for i, argument := range argv.Parse(texts).Arguments {
		if argument.Role == argv.Printed && isSubstituted {
			argument.Role = argv.Path
		} else if argument.Role == argv.Printed && isPiped {
			s.piped = append(s.piped, len(s.words))
		}
		// The shell matches all of --option=*, which is no file's name.
		s.words = append(s.words, word{argument, words[i].isShellGlob && argument.Value == texts[i]})
	}
}

// destinationOfOutput reports whether the current command's output may become a word of another, and whether it may go into a pipe or file.
func (s *wordScan) destinationOfOutput() (isSubstituted, isPiped bool) {
	for _, node := range s.ancestors {
		switch node := node.(type) {
		case *syntax.CmdSubst:
			isSubstituted = true
		case *syntax.ProcSubst:
			isPiped = true
		case *syntax.BinaryCmd:
			isPiped = isPiped || node.Op == syntax.Pipe || node.Op == syntax.PipeAll
		case *syntax.Stmt:
			isPiped = isPiped || slices.ContainsFunc(node.Redirs, func(r *syntax.Redirect) bool { return r.Op == syntax.RdrOut || r.Op == syntax.AppOut })
		}
	}
	return isSubstituted, isPiped
}

// addUnexpanded adds the words among some nodes, in a place where the shell expands neither braces nor globs.
func (s *wordScan) addUnexpanded(role argv.Role, nodes ...syntax.Node) {
	for _, node := range nodes {
		if w, ok := node.(*syntax.Word); ok && w != nil {
			s.words = append(s.words, word{Argument: s.unquote(role, w).Argument})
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
