package draft

import (
	"os"
	"strings"
	"unicode/utf8"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// ParseEnv reads the values of the flag --env: NAME=VALUE, or names with commas between them, which take this process's values.
// The variables are sorted by name, and their values are templates without placeholders. A later value replaces an earlier one.
func ParseEnv(flags []string) (env []manifest.EnvVar, err error) {
	for _, flag := range flags {
		names, value, hasValue := strings.Cut(flag, "=")
		for name := range strings.SplitSeq(names, ",") {
			if !hasValue {
				if name, value, err = lookupVariable(name); err != nil {
					return nil, err
				}
			}
			if name == "" || hasValue && name != names || !utf8.ValidString(name+value) {
				return nil, jobs.Errorf(jobs.Invalid, "--env %.40q: expected NAME or NAME=VALUE, in UTF-8", names)
			}
			env = manifest.SetVariable(env, manifest.EnvVar{Name: name, Value: manifest.Escape(value)})
		}
	}
	return env, nil
}

// lookupVariable returns the variable or exported function with a name.
func lookupVariable(name string) (variable, value string, err error) {
	if name == "TZ" {
		value, err = ownZone()
		return name, value, err
	}
	for _, variable := range []string{name, calls.FunctionVariable(name)} {
		if value, isSet := os.LookupEnv(variable); isSet && name != "_" {
			return variable, value, nil
		}
	}
	return "", "", jobs.WithHint(jobs.Errorf(jobs.Invalid, "--env %.40q: no variable with this name is exported", name),
		"export it first, or write --env NAME=VALUE; each variable must be named")
}
