// Package terms says in words what a job asks for: the same in gridctl and on the coordinator's page.
package terms

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// maxNamed bounds the inputs that are named.
const maxNamed = 5

// hidden stands for the content of a confidential job.
const hidden = "cannot be shown: the job is confidential"

// Rows returns what a job runs, in the words of job.yaml, as pairs of a name and a value. Inputs are nil where it is
// not known which the job has.
func Rows(m *manifest.Manifest, inputs []manifest.Input) [][]string {
	rows := [][]string{{"program", content(m.Program)}}
	switch {
	case m.IsEncrypted():
		rows = [][]string{{"program", hidden}}
	case m.IsNative():
		rows = [][]string{{"command", Words(m.Args)}}
	case len(m.Args) > 0:
		rows = append(rows, []string{"args", Words(m.Args)})
	}
	for _, e := range m.Env {
		rows = append(rows, []string{"env", e.Name + "=" + e.Value})
	}
	if !m.Stdin.IsZero() {
		rows = append(rows, []string{"stdin", content(m.Stdin)})
	}
	rows = append(rows,
		[]string{"inputs", inputsText(m, inputs)},
		[]string{"bundle", fmt.Sprintf("%s, %s in %s",
			program.Count(m.Bundle, "unit"), program.Count(m.Bundles(), "bundle"), program.Count(m.Shards(), "shard"))},
		[]string{"memory", Memory(m)},
		[]string{"timeout", Timeout(m)},
		[]string{"checkpoint", Checkpoint(m.CheckpointEvery())},
		[]string{"retries", fmt.Sprint(m.Retries)},
		[]string{"success codes", strings.Trim(fmt.Sprint(m.SuccessCodes), "[]")},
		[]string{"keep", Keep(m.Expires.Sub(m.Created))},
	)
	rows = append(rows, Options(m, inputs)...)
	if m.Combine == nil {
		return append(rows, []string{"combine", "none"})
	}
	if m.IsEncrypted() {
		return append(rows, []string{"combine", hidden})
	}
	if m.Combine.Native {
		return append(rows, []string{"combine", Words(m.Combine.Args)})
	}
	what := "the same program"
	if m.Combine.Program != m.Program {
		what = content(m.Combine.Program)
	}
	if len(m.Combine.Args) > 0 {
		what += ", args " + Words(m.Combine.Args)
	}
	return append(rows, []string{"combine", what})
}

// Memory describes a unit's memory limit.
func Memory(m *manifest.Manifest) string {
	if m.MemoryGrows() {
		return program.Bytes(m.Memory) + " a unit, and more if it needs more"
	}
	return program.Bytes(m.Memory) + " a unit"
}

// Timeout describes a unit's time limit.
func Timeout(m *manifest.Manifest) string {
	if m.TimeoutIsDefault {
		return "the grid's maximum, up to " + m.Timeout.String() + " a unit"
	}
	return m.Timeout.String() + " a unit"
}

func someFiles(paths []string) string {
	return program.Count(len(paths), "file") + ", such as " + Words(paths[:min(len(paths), 3)])
}

// isCompanion reports whether an added file is named after a file that the job lists. The inputs are sorted, and do not record why a
// shared file was added.
func isCompanion(added manifest.Input, inputs []manifest.Input) bool {
	stem := added.Stem()
	i, _ := slices.BinarySearchFunc(inputs, stem, func(in manifest.Input, stem string) int { return strings.Compare(in.Path, stem) })
	for ; i < len(inputs) && strings.HasPrefix(inputs[i].Path, stem); i++ {
		if in := inputs[i]; !in.Imported && (in.Path == stem || in.Stem() == stem) {
			return true
		}
	}
	return false
}

// Options returns a row for each optional setting that the job uses.
func Options(m *manifest.Manifest, inputs []manifest.Input) (rows [][]string) {
	add := func(used bool, name string, value any) {
		if used {
			rows = append(rows, []string{name, fmt.Sprint(value)})
		}
	}
	packages, size := 0, int64(0)
	var imports, companions, others []string
	for _, in := range inputs {
		switch {
		case in.Imported && calls.HasScriptExtension(in.Path):
			imports = append(imports, in.Path)
		case in.CompanionOf != "" && in.CompanionOf != manifest.EarlierOutput || in.Imported && isCompanion(in, inputs):
			companions = append(companions, in.Path)
		case in.Imported:
			others = append(others, in.Path)
		}
		if in.Role == manifest.RolePackage {
			packages, size = packages+1, size+in.Blob.Size
		}
	}
	add(m.Group != nil, "group", m.Group.NameOrEmpty())
	add(packages > 0, "packages", program.Count(packages, "package")+", "+program.Bytes(uint64(size)))
	add(len(m.Platforms) > 0, "platforms", strings.Join(m.Platforms, ", "))
	add(m.Cores > 1, "cores", fmt.Sprint(m.Cores, " a unit"))
	add(len(m.Outputs) > 0, "outputs", Words(m.Outputs))
	add(len(m.RequiredOutputs) > 0, "required outputs", Words(m.RequiredOutputs))
	add(len(m.RestartFiles) > 0, "restart files", Words(m.RestartFiles))
	add(len(imports) > 0, "imports", Words(imports))
	add(len(companions) > 0, "companion files", someFiles(companions))
	add(len(others) > 0, "other files", someFiles(others))
	add(m.StartFolder != "", "start folder", Words([]string{m.StartFolder}))
	add(m.AbsolutePath != "", "absolute path", Words([]string{m.AbsolutePath}))
	add(len(m.Folders) > 0, "folders", Words(m.Folders))
	add(m.Reuses() && !m.IsSubset(), "reuse", "yes")
	add(m.IsSubset(), "reuse", "yes; the job has only the changed units")
	add(m.First > 0, "first", m.First)
	add(m.Seed > 0, "seed", m.Seed)
	add(m.Priority != 0, "priority", m.Priority)
	add(m.Copies != 0, "copies", m.MaxRuns()-1)
	add(m.MaxFailures > 0, "max failures", m.MaxFailures)
	add(m.VerifyPercent > 0, "verify", fmt.Sprint(m.VerifyPercent, "%"))
	add(m.Tolerance > 0, "tolerance", m.Tolerance)
	return rows
}

func content(b jobs.Blob) string { return program.Bytes(uint64(b.Size)) + ", " + b.Digest.String() }

// Words joins arguments, and quotes those that are not plainly one word.
func Words(list []string) string {
	words := make([]string, len(list))
	for i, arg := range list {
		if words[i] = arg; arg == "" || strings.ContainsAny(arg, " \t\n\"'") {
			words[i] = fmt.Sprintf("%q", arg)
		}
	}
	return strings.Join(words, " ")
}

func inputsText(m *manifest.Manifest, inputs []manifest.Input) string {
	switch {
	case m.IsEncrypted():
		return hidden
	case m.Inputs.IsZero():
		return "none"
	case inputs == nil:
		return "not known now"
	case slices.ContainsFunc(inputs, func(in manifest.Input) bool { return in.Role == manifest.RoleIndex }):
		return "too many to list here; gridctl describe lists them"
	}
	inputs = slices.DeleteFunc(slices.Clone(inputs), func(in manifest.Input) bool { return !in.IsUserFile() })
	if len(inputs) == 0 {
		return "none"
	}
	var names []string
	sum := int64(0)
	for i, in := range inputs {
		sum += in.Blob.Size
		if i < maxNamed {
			names = append(names, in.Path)
		}
	}
	if len(inputs) > maxNamed {
		names = append(names, "…")
	}
	return fmt.Sprintf("%s, %s: %s", program.Count(len(inputs), "file"), program.Bytes(uint64(sum)), strings.Join(names, ", "))
}

// Checkpoint says how often a unit's state is saved; 0 is never.
func Checkpoint(every time.Duration) string {
	if every == 0 {
		return "none"
	}
	return "every " + every.String()
}

// Keep writes whole days as job.yaml does.
func Keep(d time.Duration) string {
	const day = 24 * time.Hour
	if d%day == 0 {
		return strconv.FormatInt(int64(d/day), 10) + "d"
	}
	return d.String()
}
