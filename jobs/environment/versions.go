package environment

import (
	"slices"

	"idlegrid/jobs/lists"
	"idlegrid/jobs/notice"
)

// versionsOf returns the value of Set.Versions.
func versionsOf(packages []lockedPackage) map[string]string {
	versions := make(map[string]string, len(packages))
	for _, p := range packages {
		versions[p.Name] = p.Version
	}
	return versions
}

// requested returns the value of Set.Requested. It leaves out pip, which only installs other packages.
func (r *resolver) requested(platform string, packages []lockedPackage) []string {
	names := lists.Map(r.specs, specName)
	for _, e := range r.pipFor(platform, packages) {
		if !e.isConstraint {
			names = append(names, e.condaPackage(packages).Name)
		}
	}
	return slices.DeleteFunc(sortedSet(names), func(name string) bool { return name == "pip" || versionOf(packages, name) == "" })
}

// reportOtherVersions names the requested packages whose versions differ from those on the first platform.
func (r *resolver) reportOtherVersions(sets []Set) {
	for _, set := range sets[1:] {
		var others []string
		for _, name := range set.Requested {
			if set.Versions[name] != sets[0].Versions[name] {
				others = append(others, name+" "+set.Versions[name])
			}
		}
		r.logList(notice.Infof, set.Platform+" has other versions than "+sets[0].Platform, others)
	}
}
