package rlibrary

import (
	"maps"
	"slices"
	"strings"
	"unicode"

	"idlegrid/coordinator/internal/submitter/draft/calls"
)

// Source is a script, or inline code that may have calls.Unknown parts. If Name ends in .Rmd or .qmd, only the R chunks and the
// inline code count.
type Source struct{ Name, Text string }

// Uses has sorted, valid package names in R's spelling. It omits those of r-base, but not recommended packages such as MASS.
type Uses struct {
	// Required are loaded by library, loadNamespace, pacman's p_load or foreach's .packages.
	Required []string
	// Optional only appear in require or requireNamespace, or before :: or :::. The code may work without them.
	Optional []string
	// Doubt describes the first load whose name is computed, such as "library(p) in fit.R". It is empty if there is none.
	Doubt string
}

// Scan finds the packages that some sources load, in linear time. Every branch counts as taken. It follows literal names through
// vectors, variables, loops, lapply and the script's own functions, also from one source to another.
func Scan(sources ...Source) (uses Uses) {
	s := scanner{values: values{}}
	for _, source := range sources {
		s.read(source)
	}
	required := resolver{s.values, map[variable]bool{}, map[string]bool{}}
	optional := resolver{s.values, map[variable]bool{}, map[string]bool{}}
	// A resolver reports an unknown variable only once, so the loads that cause no doubt need their own.
	mentioned := resolver{s.values, map[variable]bool{}, optional.packages}
	for _, l := range s.loads {
		isKnown := true
		switch l.function {
		case "requireNamespace", "::":
			mentioned.resolve(l.packages)
		case "require":
			isKnown = optional.resolve(l.packages)
		default:
			isKnown = required.resolve(l.packages)
		}
		if !isKnown && uses.Doubt == "" {
			uses.Doubt = l.String()
		}
	}
	maps.DeleteFunc(optional.packages, func(name string, _ bool) bool { return required.packages[name] })
	uses.Required, uses.Optional = slices.Sorted(maps.Keys(required.packages)), slices.Sorted(maps.Keys(optional.packages))
	return uses
}

// load is one place where code loads packages.
type load struct {
	source, function string
	packages         code
}

func (l load) String() string {
	shown := strings.ReplaceAll(l.packages.at(0).text, calls.Unknown, "...")
	if len(l.packages) != 1 || strings.ContainsFunc(shown, func(r rune) bool { return !unicode.IsPrint(r) }) {
		shown = "..."
	}
	return strings.TrimSuffix(l.function+"("+shown+") in "+l.source, " in ")
}

type scanner struct {
	source string // the name of the one being read
	values values
	loads  []load
}

func (s *scanner) read(source Source) {
	s.source = source.Name
	var c code
	for _, piece := range source.pieces() {
		c = append(append(c, tokenize(piece)...), token{size: 1})
	}
	s.values.link(c)
	for i, t := range c {
		switch next := c.at(i + 1); {
		case t.is("pacman") && next.is("::") && c.at(i+2).is("p_load"):
			s.add("p_load", asLiteral(c[i:i+1]))
		case next.is("::") || next.is(":::"):
			s.add("::", asLiteral(c[i:i+1]))
		case t.kind == word && next.is("(") && !c.isMember(i):
			s.call(t.text, append(c.pipedInto(i), c.arguments(i+1)...))
		}
	}
}

// pipedInto returns the argument that a pipe passes to the call at i, if any. Its value is only known if it is a single token.
func (c code) pipedInto(i int) []argument {
	if c.at(i - 1).is("::") {
		i -= 2
	}
	if i >= 2 && (c[i-1].is("|>") || c[i-1].is("%>%")) {
		if c[i-2].kind == closing {
			return []argument{{value: code{}}}
		}
		return []argument{{value: c[i-2 : i-1]}}
	}
	return nil
}

func (s *scanner) add(function string, packages code) {
	if packages != nil {
		s.loads = append(s.loads, load{s.source, function, packages})
	}
}

func (s *scanner) call(function string, arguments []argument) {
	switch function {
	case "library", "require":
		name, _ := take(arguments, "package")
		if !isCharacterOnly(arguments) {
			name = asLiteral(name)
		}
		s.add(function, name)
	case "loadNamespace", "requireNamespace":
		name, _ := take(arguments, "package")
		s.add(function, name)
	case "p_load":
		evaluates := isCharacterOnly(arguments)
		for _, a := range arguments {
			if a.name == "char" || a.name == "" && evaluates {
				s.add(function, a.value)
			} else if a.name == "" {
				s.add(function, asLiteral(a.value))
			}
		}
	case "foreach":
		s.add(function, named(arguments, ".packages"))
	case "lapply", "sapply", "vapply", "map", "map_lgl", "walk":
		items, rest := take(arguments, "X", ".x")
		applied, _ := take(rest, "FUN", ".f")
		s.apply(applied, items)
	case "Map", "mapply", "do.call":
		applied, rest := take(arguments, "f", "FUN", "what")
		items, _ := take(rest, "args")
		s.apply(applied, items)
	default:
		s.pass(function, arguments)
	}
}

// apply records that a function gets each of some items as its first argument.
func (s *scanner) apply(function, items code) {
	if function.at(1).is("::") {
		function = function[2:]
	}
	switch name := function.at(0).text; name {
	case "library", "require", "loadNamespace", "requireNamespace", "p_load":
		s.add(name, items)
	case "function":
		s.values.add(variable{origin: &function[0]}, items)
	default:
		s.pass(name, []argument{{value: items}})
	}
}

// pass records the arguments of a function that the script itself may define.
func (s *scanner) pass(function string, arguments []argument) {
	position := 0
	for _, a := range arguments {
		if a.name != "" {
			s.values.add(variable{function: function, name: a.name}, a.value)
			continue
		}
		s.values.add(variable{function: function, position: position}, a.value)
		s.values.add(variable{function: function, name: "..."}, a.value)
		position++
	}
}

// take removes the argument that has one of some names, or else the first positional one. The value is nil if there is neither.
func take(arguments []argument, names ...string) (value code, rest []argument) {
	for _, name := range append(names, "") {
		if i := slices.IndexFunc(arguments, func(a argument) bool { return a.name == name }); i >= 0 {
			return arguments[i].value, slices.Concat(arguments[:i], arguments[i+1:])
		}
	}
	return nil, arguments
}

func named(arguments []argument, name string) code {
	if i := slices.IndexFunc(arguments, func(a argument) bool { return a.name == name }); i >= 0 {
		return arguments[i].value
	}
	return nil
}

// isCharacterOnly reports whether a bare word is a variable rather than a package. R accepts any prefix of an argument's name.
func isCharacterOnly(arguments []argument) bool {
	fullName := "character.only"
	return slices.ContainsFunc(arguments, func(a argument) bool {
		return a.name != "" && strings.HasPrefix(fullName, a.name) && !a.value.at(0).is("FALSE") && !a.value.at(0).is("F")
	})
}

// asLiteral turns a bare word into a string.
func asLiteral(c code) code {
	if len(c) == 1 && c[0].kind == word && !c[0].is("...") && !c[0].is("function") {
		return code{{kind: literal, text: c[0].text}}
	}
	return c
}
