package manifest

import (
	"slices"
	"strings"

	"idlegrid/jobs/region"
)

// Variables returns Region and Env by name, without the values that differ between units.
func (m *Manifest) Variables() map[string]string {
	env := map[string]string{}
	for _, v := range slices.Concat(m.Region, m.Env) {
		if !strings.Contains(v.Value, "${") {
			env[v.Name] = v.Value
		}
	}
	return env
}

// Needs returns the time zone and the locales that a PC must have to run the job's units.
func (m *Manifest) Needs() region.Needs {
	if !m.IsNative() {
		return region.Needs{}
	}
	return region.NeedsOf(m.Variables())
}

// dependsOnRegion reports whether an agent that neither reads Region nor checks Needs could run the job wrongly.
func (m *Manifest) dependsOnRegion() bool {
	needs := m.Needs()
	return len(m.Region) > 0 || needs.Zone != "" || len(needs.Locales) > 0
}

// SetVariable adds a variable to a sorted list, or replaces the one with its name.
func SetVariable(env []EnvVar, v EnvVar) []EnvVar {
	i, found := slices.BinarySearchFunc(env, v.Name, func(e EnvVar, name string) int { return strings.Compare(e.Name, name) })
	if !found {
		return slices.Insert(env, i, v)
	}
	env[i] = v
	return env
}

// HasVariable reports whether Env has a variable.
func (m *Manifest) HasVariable(name string) bool {
	return slices.ContainsFunc(m.Env, func(v EnvVar) bool { return v.Name == name })
}
