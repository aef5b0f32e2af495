package manifest

import (
	"errors"
	"fmt"
	"strings"

	"idlegrid/jobs/lists"
	"idlegrid/jobs/yamlfile"
)

// UnitPlaceholder is the placeholder that every job has.
const UnitPlaceholder = "unit"

// Values maps the names of placeholders to their values in one unit.
type Values map[string]string

// Expand replaces ${name} by its value and $${ by ${. Values are inserted as they are and never expanded again. A template
// that cannot be expanded is returned unchanged; Table.Check refuses such templates beforehand.
func (v Values) Expand(text string) string {
	expanded, err := expand(text, v.lookup)
	if err != nil {
		return text
	}
	return expanded
}

// Escape returns the template that expands to a text.
func Escape(text string) string { return strings.ReplaceAll(text, "${", "$${") }

// Check reports why Expand cannot expand a template. Its error reads as the rest of a sentence about the text.
func (v Values) Check(text string) error {
	_, err := expand(text, v.lookup)
	return err
}

func (v Values) lookup(name string) (string, bool) {
	value, ok := v[name]
	return value, ok
}

// Command returns the expanded args and environment of a manifest.
func (v Values) Command(m *Manifest) (args []string, env []EnvVar) {
	args = lists.Map(m.Args, v.Expand)
	for _, e := range m.Env {
		env = append(env, EnvVar{Name: e.Name, Value: v.Expand(e.Value)})
	}
	return args, env
}

// Placeholders returns the names that a template uses, up to its first syntax error.
func Placeholders(text string) (names []string) {
	_, _ = expand(text, func(name string) (string, bool) { // Values.Check reports syntax errors.
		names = append(names, name)
		return "", true
	})
	return names
}

// expand replaces the placeholders in text. Its error reads as the rest of a sentence about text.
func expand(text string, lookup func(name string) (string, bool)) (string, error) {
	var out strings.Builder
	for {
		before, after, found := strings.Cut(text, "${")
		if !found {
			out.WriteString(text)
			return out.String(), nil
		}
		if literal, escaped := strings.CutSuffix(before, "$"); escaped {
			out.WriteString(literal + "${")
			text = after
			continue
		}
		name, rest, closed := strings.Cut(after, "}")
		if !closed {
			return "", errors.New("has a ${ without its }")
		}
		value, known := lookup(name)
		if !known {
			return "", fmt.Errorf("has the unknown variable ${%s}", yamlfile.Clip(name))
		}
		out.WriteString(before)
		out.WriteString(value)
		text = rest
	}
}
