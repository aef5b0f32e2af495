// Package pypi reads Python requirements (PEP 508) and translates them into the names and versions of conda-forge.
package pypi

import (
	"errors"
	"fmt"
	"strings"

	pep440 "github.com/aquasecurity/go-pep440-version"

	"idlegrid/jobs/lazy"
)

// maxLength bounds a requirement, and with it the nesting of its marker.
const maxLength = 8 << 10

var (
	// requirementSyntax captures the name, the extras and the version clauses of a requirement without its marker.
	requirementSyntax = lazy.Regexp(`^([A-Za-z0-9][\w.-]*)\s*(?:\[([\w\s,.-]*)\])?\s*(?:\(([^()]*)\)|([=<>!~].*))?$`)
	clauseSyntax      = lazy.Regexp(`^(===|==|~=|!=|<=|>=|<|>|=)\s*(\S+?)(\.\*)?$`)
	releaseNumbers    = lazy.Regexp(`^(\d+!)?\d+(\.\d+)*`)
	nameSeparators    = lazy.Regexp(`[-_.]+`)
)

// Requirement is a project with optional extras, version limits and an environment marker.
type Requirement struct {
	Text    string // as given to Parse
	Project string // normalized
	Extras  string // as written between the brackets

	name    string // as written
	clauses []clause
	marker  marker // nil: every target
}

// clause is one version limit, such as >=1.2 or ==1.*.
type clause struct {
	operator string
	version  pep440.Version
	wildcard string // ".*" or empty
}

// Normalize returns the form in which Python compares project names.
func Normalize(name string) string {
	return nameSeparators().ReplaceAllString(strings.ToLower(name), "-")
}

// Parse reads a requirement such as tool[fast]>=1.2,<2; python_version>"3.9". Its errors do not repeat the text, which may
// hold a password.
func Parse(text string) (Requirement, error) {
	if len(text) > maxLength {
		return Requirement{}, errors.New("it is longer than 8 KiB")
	}
	head, markerText, hasMarker := strings.Cut(text, ";")
	m := requirementSyntax().FindStringSubmatch(strings.TrimSpace(head))
	if m == nil {
		return Requirement{}, errors.New("expected one project name, optionally followed by a version limit")
	}
	r := Requirement{Text: text, Project: Normalize(m[1]), Extras: strings.TrimSpace(m[2]), name: m[1]}
	for part := range strings.SplitSeq(m[3]+m[4], ",") {
		if part = strings.TrimSpace(part); part == "" {
			continue
		}
		c, err := parseClause(part)
		if err != nil {
			return Requirement{}, err
		}
		r.clauses = append(r.clauses, c)
	}
	if hasMarker {
		var err error
		if r.marker, err = parseMarker(markerText); err != nil {
			return Requirement{}, fmt.Errorf("the marker after the semicolon %w", err)
		}
	}
	return r, nil
}

func parseClause(text string) (clause, error) {
	m := clauseSyntax().FindStringSubmatch(text)
	if m == nil {
		return clause{}, errors.New("a version limit is an operator and a version, and commas separate several limits")
	}
	version, err := pep440.Parse(m[2])
	if err != nil {
		return clause{}, fmt.Errorf("%s is not followed by a version number", m[1])
	}
	c := clause{operator: m[1], version: version, wildcard: m[3]}
	if c.operator == "=" || c.operator == "===" {
		c.operator = "=="
	}
	if _, err := pep440.NewSpecifiers(c.String()); err != nil {
		return clause{}, fmt.Errorf("%s is not a valid version limit", c)
	}
	return c, nil
}

func (c clause) String() string { return c.operator + c.version.String() + c.wildcard }

func (c clause) allows(version pep440.Version) bool {
	specifiers, err := pep440.NewSpecifiers(c.String())
	return err == nil && specifiers.Check(version)
}

// Allows reports whether a version is within the limits. An empty version stands for an absent project.
func (r Requirement) Allows(version string) bool {
	parsed, err := pep440.Parse(version)
	for _, c := range r.clauses {
		if err != nil || !c.allows(parsed) {
			return false
		}
	}
	return version != ""
}

// AppliesTo evaluates the environment marker.
func (r Requirement) AppliesTo(target Target) bool { return r.marker == nil || r.marker(target) }

// WithoutMarker returns the text before the environment marker.
func (r Requirement) WithoutMarker() string {
	head, _, _ := strings.Cut(r.Text, ";")
	return strings.TrimSpace(head)
}

// CondaSpec returns the conda match spec that applies the version limits to the conda package name. It leaves out local
// versions such as +cpu, which label a build on PyPI.
func (r Requirement) CondaSpec(name string) string {
	var limits []string
	for _, c := range r.clauses {
		version := c.version.Public()
		if numbers := strings.Split(version, "."); name == "opencv" && len(numbers) > 3 {
			version = strings.Join(numbers[:3], ".") // The fourth number counts the releases of the wheels.
		}
		switch {
		case c.operator == "~=":
			release := releaseNumbers().FindString(version)
			limits = append(limits, ">="+version, release[:strings.LastIndex(release, ".")]+".*")
		case c.operator == "==" && c.wildcard != "":
			limits = append(limits, version+c.wildcard)
		default:
			limits = append(limits, c.operator+version+c.wildcard)
		}
	}
	return strings.TrimSpace(name + " " + strings.Join(limits, ","))
}
