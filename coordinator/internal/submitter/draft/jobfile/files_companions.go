package jobfile

import (
	"maps"
	"slices"

	"idlegrid/coordinator/internal/submitter/draft/companions"
	"idlegrid/jobs/manifest"
)

// addCompanions adds the companion files of the inputs, where job.yaml does not send them itself.
func (l *fileSet) addCompanions() {
	if len(l.Problems) > 0 {
		return
	}
	found := companions.Find(l.dir.FS(), slices.AppendSeq(slices.Collect(maps.Keys(l.shared)), maps.Keys(l.perUnit)))
	if len(found) == 0 {
		return
	}
	add := func(name string) bool { return l.addImplicit(name, "the companion file", asCompanion) }
	owners, separated := slices.Sorted(maps.Keys(found)), l.separatedCompanions(found)
	for _, owner := range owners { // Shared files go first, because their companions need no entry for each unit.
		for _, name := range found[owner] {
			if l.shared[owner] != "" && add(name) {
				l.shared[name] = "a companion file"
				if l.spec.Job.Reuses() { // Unlike an imported module, it must not change the seeds.
					l.spec.CompanionOf[name] = manifest.WithoutExtension(owner)
				}
			}
		}
	}
	for _, owner := range owners {
		for _, name := range found[owner] {
			if l.shared[owner] == "" && l.shared[name] == "" && (add(name) || separated[name] || l.spec.Implicit[name]) {
				l.perUnit[name], l.spec.CompanionOf[name] = true, manifest.WithoutExtension(owner)
			}
		}
	}
	l.withinFileLimit(l.top)
}

// separatedCompanions returns the companions that job.yaml sends to some units, but not to every unit that gets their file.
func (l *fileSet) separatedCompanions(found map[string][]string) map[string]bool {
	separated, anySent := map[string]bool{}, false
	for _, names := range found {
		anySent = anySent || slices.ContainsFunc(names, func(name string) bool { return l.perUnit[name] })
	}
	for unit := uint64(0); anySent && unit < min(l.spec.Job.Units, maxTableUnits); unit++ {
		values, files := l.table.Values(l.spec.Job.First, unit), map[string]bool{}
		for _, template := range l.table.Inputs {
			for _, name := range l.table.Files(template, values) {
				files[name] = true
			}
		}
		for file := range files {
			for _, name := range found[file] {
				separated[name] = separated[name] || l.perUnit[name] && !files[name]
			}
		}
	}
	return separated
}
