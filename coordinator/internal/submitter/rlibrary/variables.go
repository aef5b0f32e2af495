package rlibrary

import (
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/calls"
)

// variable identifies something that has values. It is one of:
//   - {origin}: one assignment, loop variable or parameter, or the items to which an anonymous function is applied;
//   - {name}: all assignments to a name, for a use that comes before any of them;
//   - {function, name} or {function, position}: one argument in all calls of a function.
type variable struct {
	origin         *token
	function, name string
	position       int
}

// values has the expressions that each variable may stand for.
type values map[variable][]code

func (v values) add(to variable, value code) { v[to] = append(v[to], value) }

// include gives a variable all the values of another.
func (v values) include(to, from variable) { v.add(to, code{{kind: word, variable: from}}) }

// scope tracks the variable that each name refers to, while one source is read in order.
type scope struct {
	values  values
	current map[string]variable
	changes map[int][]binding // by the position at which they take effect
}

type binding struct {
	name     string
	variable variable
}

// link sets the variable of each word, and records the values of assignments, loops and parameters.
func (v values) link(c code) {
	s := scope{values: v, current: map[string]variable{}, changes: map[int][]binding{}}
	nextStatement := 0
	for i, t := range c {
		for j := len(s.changes[i]) - 1; j >= 0; j-- { // Inner scopes end first.
			s.current[s.changes[i][j].name] = s.changes[i][j].variable
		}
		isTopLevel := i == nextStatement
		if isTopLevel {
			nextStatement += t.reach + 1
		}
		if t.kind != word || c.isMember(i) {
			continue
		}
		c[i].variable = s.lookUp(t.text)
		switch next := c.at(i + 1); {
		case next.is("<-") || next.is("<<-") || next.is("=") && !c.startsArgument(i):
			s.assign(c, i, isTopLevel)
		case t.is("for") && c.at(i+3).is("in"):
			v.add(s.declare(&c[i+2], i+t.reach), c.from(i+4))
		case t.is("function"):
			s.declareParameters(c, i)
		}
	}
}

func (c code) isMember(i int) bool { return c.at(i-1).is("$") || c.at(i-1).is("@") }

func (c code) startsArgument(i int) bool {
	return c.at(i-1).is("(") || c.at(i-1).is("[") || c.at(i-1).is(",")
}

func (s scope) lookUp(name string) variable {
	if v, isSet := s.current[name]; isSet {
		return v
	}
	return variable{name: name}
}

// assign records the assignment at i. Below the top level it may not run, so the earlier values stay possible.
func (s scope) assign(c code, i int, isTopLevel bool) {
	v, end := variable{origin: &c[i]}, i+c[i].reach
	s.values.add(v, c.from(i+2))
	s.values.include(variable{name: c[i].text}, v)
	if earlier := c[i].variable; !isTopLevel && earlier.origin != nil {
		s.values.include(v, earlier)
	}
	s.changes[end] = append(s.changes[end], binding{c[i].text, v})
}

// declare gives a name a new variable up to the position end.
func (s scope) declare(name *token, end int) variable {
	s.changes[end] = append(s.changes[end], binding{name.text, s.lookUp(name.text)})
	s.current[name.text] = variable{origin: name}
	return variable{origin: name}
}

// declareParameters connects the parameters of the function at i to their defaults, and to the arguments of its calls.
func (s scope) declareParameters(c code, i int) {
	isNamed := c.at(i-1).is("<-") || c.at(i-1).is("=") && !c.startsArgument(i-2)
	for position, next := 0, i+2; next < i+c.at(i+1).size; position, next = position+1, next+c[next].reach+1 {
		v := s.declare(&c[next], i+c[i].reach)
		if c.at(next + 1).is("=") {
			s.values.add(v, c.from(next+2))
		}
		if function := c.at(i - 2).text; isNamed {
			s.values.include(v, variable{function: function, position: position})
			s.values.include(v, variable{function: function, name: c[next].text})
		} else if position == 0 {
			s.values.include(v, variable{origin: &c[i]})
		}
	}
}

// resolver collects the packages that expressions may name. It visits each variable once in its lifetime, which keeps Scan linear.
type resolver struct {
	values   values
	visited  map[variable]bool
	packages map[string]bool
}

// resolve reports whether all of the values that it had not visited before are known.
func (r resolver) resolve(expression code) (isKnown bool) {
	isKnown = true
	for queue := []code{expression}; len(queue) > 0; queue = queue[1:] {
		c := queue[0]
		switch first := c.at(0); {
		case strings.Contains(first.text, calls.Unknown):
			isKnown = false
		case len(c) == 1 && first.kind == literal:
			if isAddOn(first.text) {
				r.packages[first.text] = true
			}
		case first.is("NULL"):
		case first.kind == word && (len(c) == 1 || c[1].is("[") && c[1].size == len(c)-1): // An index may select any item.
			if v := first.variable; !r.visited[v] {
				r.visited[v] = true
				queue = append(queue, r.values[v]...)
				// Calls need not pass an argument both by name and by position.
				isKnown = isKnown && (len(r.values[v]) > 0 || v.function != "")
			}
		case keepsItems(first.text) && c.at(1).is("(") && c[1].size == len(c)-1:
			for _, a := range c.arguments(1) {
				queue = append(queue, a.value)
			}
		default:
			isKnown = false
		}
	}
	return isKnown
}

// keepsItems reports whether a function returns the items of its arguments.
func keepsItems(function string) bool {
	switch function {
	case "c", "list", "unlist", "unique", "sort", "append", "union", "as.character":
		return true
	}
	return false
}
