package manifest

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"idlegrid/jobs/yamlfile"
)

// unitVariable has a native unit's number. With reuse, a unit that has parameters gets it only if the job mentions it.
const unitVariable = "GRID_UNIT"

// maxSearchedInputs bounds the bytes of shared inputs that are searched for a variable.
const maxSearchedInputs = 64 << 20

func (l *loader) reuse(f yamlfile.Field) {
	if !f.Present() {
		return
	}
	if wanted, _ := l.Flag(f); !wanted {
		return
	}
	j := &l.spec.Job
	if j.Units > MaxReusedUnits {
		l.Wrong(f, fmt.Sprintf("works for at most %d units, and the job has %d", MaxReusedUnits, j.Units), "let each unit do more of the work")
	}
	j.Features = append(j.Features, featureReuse)
}

// numberReusedUnits gives the units of a job with reuse their numbers, if its command or files mention them.
func (l *loader) numberReusedUnits() {
	j := &l.spec.Job
	if !j.Reuses() || len(l.table.Columns) == 0 {
		return
	}
	texts := slices.Clone(j.Args)
	for _, v := range j.Env {
		texts = append(texts, v.Value)
	}
	numbered := slices.ContainsFunc(texts, func(text string) bool { return slices.Contains(placeholders(text), unitPlaceholder) })
	for _, c := range l.table.Columns { // A value may be a whole command.
		texts = append(texts, c.Values...)
	}
	mentioned := slices.ContainsFunc(append(texts, l.scriptText.String()), func(text string) bool { return strings.Contains(text, unitVariable) }) ||
		l.runsNative() && l.anySharedInput(func(data []byte) bool { return bytes.Contains(data, []byte(unitVariable)) })
	i, set := slices.BinarySearchFunc(j.Env, unitVariable, func(v EnvVar, name string) int { return strings.Compare(v.Name, name) })
	if mentioned && !set && l.runsNative() {
		j.Env, numbered = slices.Insert(j.Env, i, EnvVar{Name: unitVariable, Value: "${unit}"}), true
	}
	if numbered {
		l.note("the units use their numbers, so adding or removing one runs all later units again despite reuse")
	}
}

// anySharedInput searches the smallest shared inputs, which include scripts in any language and most compiled programs.
func (l *loader) anySharedInput(matches func(data []byte) bool) bool {
	sizes, left := l.spec.sizes, int64(maxSearchedInputs)
	for _, name := range slices.SortedFunc(maps.Keys(l.shared), func(a, b string) int { return cmp.Or(cmp.Compare(sizes[a], sizes[b]), strings.Compare(a, b)) }) {
		if left -= sizes[name]; left < 0 {
			break
		}
		data, _ := l.dir.head(name, sizes[name]) // Build reports a file that cannot be read.
		if matches(data) {
			return true
		}
	}
	return false
}
