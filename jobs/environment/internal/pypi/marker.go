package pypi

import (
	"errors"
	"slices"
	"strings"

	pep440 "github.com/aquasecurity/go-pep440-version"

	"idlegrid/jobs/lazy"
)

// Target is the interpreter that requirements are installed for.
type Target struct {
	Platform string // conda's name, such as linux-64
	Python   string // such as 3.12.4
}

// variables returns the values that markers can refer to.
func (t Target) variables() map[string]string {
	system, machine, _ := strings.Cut(t.Platform, "-")
	if machine == "64" {
		machine = "x86_64"
	}
	numbers := strings.Split(t.Python, ".")
	values := map[string]string{
		"python_version": strings.Join(numbers[:min(2, len(numbers))], "."), "python_full_version": t.Python,
		"implementation_version": t.Python, "implementation_name": "cpython", "platform_python_implementation": "CPython",
		"os_name": "posix", "sys_platform": "linux", "platform_system": "Linux", "platform_machine": machine,
		"platform_release": "", "platform_version": "", "extra": "",
	}
	switch system {
	case "win":
		values["os_name"], values["sys_platform"], values["platform_system"] = "nt", "win32", "Windows"
		values["platform_machine"] = strings.ToUpper(strings.Replace(machine, "x86_64", "amd64", 1))
	case "osx":
		values["sys_platform"], values["platform_system"] = "darwin", "Darwin"
	}
	return values
}

// marker is a parsed environment marker.
type marker func(Target) bool

var (
	markerToken     = lazy.Regexp(`"[^"]*"|'[^']*'|[\w.]+|[=<>!~]+|\S`)
	markerOperators = []string{"==", "===", "!=", "<", "<=", ">", ">=", "~=", "in", "not in"}
)

// markerParser holds the tokens that have not been read yet.
type markerParser struct{ tokens []string }

// parseMarker returns errors that continue a sentence about the marker.
func parseMarker(text string) (marker, error) {
	p := markerParser{markerToken().FindAllString(text, -1)}
	m, err := p.expression()
	if err == nil && len(p.tokens) > 0 {
		return nil, errors.New(`needs "and" or "or" between its comparisons`)
	}
	return m, err
}

func (p *markerParser) next() string {
	if len(p.tokens) == 0 {
		return ""
	}
	token := p.tokens[0]
	p.tokens = p.tokens[1:]
	return token
}

func (p *markerParser) accept(token string) bool {
	found := len(p.tokens) > 0 && p.tokens[0] == token
	if found {
		p.next()
	}
	return found
}

func (p *markerParser) expression() (marker, error) {
	left, err := p.conjunction()
	if err != nil || !p.accept("or") {
		return left, err
	}
	right, err := p.expression()
	return func(t Target) bool { return left(t) || right(t) }, err
}

func (p *markerParser) conjunction() (marker, error) {
	left, err := p.comparison()
	if err != nil || !p.accept("and") {
		return left, err
	}
	right, err := p.conjunction()
	return func(t Target) bool { return left(t) && right(t) }, err
}

func (p *markerParser) comparison() (marker, error) {
	if p.accept("(") {
		inner, err := p.expression()
		if err == nil && !p.accept(")") {
			return nil, errors.New("lacks a closing parenthesis")
		}
		return inner, err
	}
	left, err := p.value()
	if err != nil {
		return nil, err
	}
	operator := p.next()
	if operator == "not" {
		operator += " " + p.next()
	}
	if !slices.Contains(markerOperators, operator) {
		return nil, errors.New("lacks an operator such as == or <")
	}
	right, err := p.value()
	return func(t Target) bool { return compare(left(t), operator, right(t)) }, err
}

func (p *markerParser) value() (func(Target) string, error) {
	token := p.next()
	if len(token) >= 2 && (token[0] == '"' || token[0] == '\'') {
		return func(Target) string { return token[1 : len(token)-1] }, nil
	}
	name := strings.ReplaceAll(token, ".", "_") // sys.platform is an older spelling.
	if _, known := (Target{}).variables()[name]; !known {
		return nil, errors.New(`must compare a variable such as python_version or sys_platform with a quoted value, as in python_version < "3.12"`)
	}
	return func(t Target) string { return t.variables()[name] }, nil
}

// compare compares versions if both sides are versions, and text otherwise.
func compare(left, operator, right string) bool {
	if limit, err := parseClause(operator + right); err == nil {
		if version, err := pep440.Parse(left); err == nil {
			return limit.allows(version)
		}
	}
	switch operator {
	case "in":
		return strings.Contains(right, left)
	case "not in":
		return !strings.Contains(right, left)
	case "!=":
		return left != right
	case "<", "<=":
		return left < right || operator == "<=" && left == right
	case ">", ">=":
		return left > right || operator == ">=" && left == right
	}
	return left == right
}
