package jobfile

import (
	"bytes"
	"slices"
	"strings"

	"idlegrid/jobs/manifest"
)

// unitVariable has a native unit's number. With reuse, a unit that has parameters gets it only if the job mentions it.
const unitVariable = "GRID_UNIT"

// numberReusedUnits gives the units of a job with reuse their numbers, if its command or files mention them.
func (l *scriptLoader) numberReusedUnits() {
	j := &l.spec.Job
	if !j.Reuses() || len(l.table.Columns) == 0 {
		return
	}
	texts := slices.Clone(j.Args)
	for _, v := range j.Env {
		texts = append(texts, v.Value)
	}
	numbered := slices.ContainsFunc(texts, func(text string) bool { return slices.Contains(manifest.Placeholders(text), manifest.UnitPlaceholder) })
	for _, c := range l.table.Columns { // A value may be a whole command.
		texts = append(texts, c.Values...)
	}
	mentioned := slices.ContainsFunc(append(texts, l.scriptText.String()), func(text string) bool { return strings.Contains(text, unitVariable) }) ||
		l.runsNative() && l.files.anySharedInput(func(data []byte) bool { return bytes.Contains(data, []byte(unitVariable)) })
	if mentioned && !j.HasVariable(unitVariable) && l.runsNative() {
		j.Env, numbered = manifest.SetVariable(j.Env, manifest.EnvVar{Name: unitVariable, Value: "${unit}"}), true
	}
	if numbered {
		l.note("the units use their numbers, so adding or removing one runs all later units again despite reuse")
	}
}
