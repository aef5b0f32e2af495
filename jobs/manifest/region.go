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
