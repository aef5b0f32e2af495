package environment

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"idlegrid/jobs/environment/internal/pypi"
	"idlegrid/jobs/notice"
)

// pipEntry is a pip requirement or constraint.
type pipEntry struct {
	pypi.Requirement
	isConstraint bool // limits the version of a project without asking for it
}

func parsePip(request Request) ([]pipEntry, error) {
	var entries []pipEntry
	for i, text := range slices.Concat(request.Pip, request.Constraints) {
		requirement, err := pypi.Parse(text)
		if err != nil {
			return nil, &SolveError{Spec: text, Message: fmt.Sprintf("unsupported pip requirement %q: %v", redact(text), err), Hint: buildWheelHint}
		}
		entries = append(entries, pipEntry{requirement, i >= len(request.Pip)})
	}
	return entries, nil
}

// condaPackage returns the package of a solution that provides the project. It has no name if there is none.
func (e pipEntry) condaPackage(packages []lockedPackage) lockedPackage {
	if i := slices.IndexFunc(packages, func(p lockedPackage) bool { return p.Project == e.Project }); i >= 0 {
		return packages[i]
	}
	name := pypi.Normalize(e.CondaNames()[0])
	if i := slices.IndexFunc(packages, func(p lockedPackage) bool { return pypi.Normalize(p.Name) == name }); i >= 0 {
		return packages[i]
	}
	return lockedPackage{}
}

// pipWithoutWheels returns the entries that are left to conda packages.
func (r *resolver) pipWithoutWheels() []pipEntry {
	return slices.DeleteFunc(slices.Clone(r.pip), func(e pipEntry) bool { return wheelOf(r.wheels, e.Project) != nil })
}

// pipIdentity describes the entries that can change a solution, for lock files. It is never nil.
func (r *resolver) pipIdentity() []string {
	var texts []string
	for _, e := range r.pipWithoutWheels() {
		if e.isConstraint {
			e.Text = "constraint: " + e.Text
		}
		texts = append(texts, e.Text)
	}
	return append([]string{}, sortedSet(texts)...)
}

// pipFor returns the entries that conda packages must meet, given a solution's Python version and its packages.
func (r *resolver) pipFor(platform string, packages []lockedPackage) []pipEntry {
	target := pypi.Target{Platform: platform, Python: versionOf(packages, "python")}
	return slices.DeleteFunc(r.pipWithoutWheels(), func(e pipEntry) bool {
		return !e.AppliesTo(target) || e.IsForeign(platform) || e.isConstraint && e.condaPackage(packages).Name == ""
	})
}

func (r *resolver) meetsPip(platform string, packages []lockedPackage) bool {
	return !slices.ContainsFunc(r.pipFor(platform, packages), func(e pipEntry) bool {
		p := e.condaPackage(packages)
		return !e.Allows(p.Version) || p.NoPython && !e.isConstraint
	})
}

// meetsPipByName is meetsPip for lock files that record no pip entries. Those were written when a conda package with a project's
// PyPI name always counted as that project.
func (r *resolver) meetsPipByName(platform string, packages []lockedPackage) bool {
	return !slices.ContainsFunc(r.pipFor(platform, packages), func(e pipEntry) bool { return !e.Allows(versionOf(packages, e.Project)) })
}

// reportPip says how the conda packages of a solution differ from what pip would install.
func (r *resolver) reportPip(platform string, packages []lockedPackage) {
	var taken, foreign, extras []string
	for _, e := range r.pipWithoutWheels() {
		switch name := e.condaPackage(packages).Name; {
		case e.isConstraint || !e.AppliesTo(pypi.Target{Platform: platform, Python: versionOf(packages, "python")}):
		case e.IsForeign(platform):
			foreign = append(foreign, e.Project)
		default:
			if name != "" && pypi.Normalize(name) != e.Project {
				taken = append(taken, e.Project+" (as "+name+")")
			} else {
				taken = append(taken, e.Project)
			}
			if e.Extras != "" {
				extras = append(extras, e.Project+"["+e.Extras+"]")
			}
		}
	}
	for _, project := range r.namesakes(platform, packages) { // That is right for a project that only wraps a program, such as cmake.
		r.notify(notice.Unknown.Newf("the conda package for %s is not a Python package; if the job imports it, send its wheel", project))
	}
	r.logList(notice.Detailf, "conda packages provide these pip requirements on "+platform, taken)
	r.logList(notice.Infof, "left out, because conda packages for "+platform+" do not need them", foreign)
	r.logList(notice.Unknown.Newf, "conda packages have no extras, so also list the projects that you need from these", extras)
}

// checkWheelVersions verifies that the selected wheels meet the pip requirements for their projects.
func (r *resolver) checkWheelVersions(wheels []wheel, target pypi.Target) error {
	for _, e := range r.pip {
		if w := wheelOf(wheels, e.Project); w != nil && e.AppliesTo(target) && !e.Allows(w.version) {
			return &SolveError{
				Spec: e.Text, Message: fmt.Sprintf("no wheel provides %s (found %s)", e.Text, w.version),
				Hint: "remove " + w.Path + " and run: " + pipDownloadCommand(strconv.Quote(e.WithoutMarker()), target.Platform, target.Python),
			}
		}
	}
	return nil
}

// unavailablePip reports the entries that no channel has under any name.
func (r *resolver) unavailablePip(entries []pipEntry, target pypi.Target) error {
	var described, quoted []string
	for _, e := range entries {
		if hint := pypi.NameHint(e.Project, false); hint != "" {
			return &SolveError{Spec: e.Text, Message: "there is no package " + e.WithoutMarker(), Hint: hint}
		}
		described, quoted = append(described, e.WithoutMarker()), append(quoted, strconv.Quote(e.WithoutMarker()))
	}
	return &SolveError{
		Spec: entries[0].Text,
		Message: fmt.Sprintf("neither a wheel nor %s provides %s for %s, and agents cannot download from PyPI",
			redact(strings.Join(r.channels, " or ")), strings.Join(described, ", "), target.Platform),
		Hint: `check the name, allow other versions, or add wheels: ["wheels/*.whl"] to job.yaml and run: ` +
			pipDownloadCommand(strings.Join(quoted, " "), target.Platform, cmp.Or(target.Python, "3")),
	}
}
