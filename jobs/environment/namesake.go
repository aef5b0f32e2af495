package environment

import (
	"context"
	"errors"
	"slices"

	"idlegrid/jobs/lists"
)

// A conda package with a project's name is sometimes other software, such as the C library that the project wraps. Such a namesake
// is recognized by not depending on Python.

// solvedPackage is a package in the solver's output.
type solvedPackage struct {
	lockedPackage
	Depends []string `json:"depends"`
}

// needsPython reports whether the named package of a solution is Python, or depends on it at any depth.
func needsPython(packages []solvedPackage, name string) bool {
	seen := map[string]bool{}
	for todo := []string{name}; len(todo) > 0 && !seen["python"]; todo = todo[1:] {
		if i := slices.IndexFunc(packages, func(p solvedPackage) bool { return p.Name == todo[0] }); i >= 0 && !seen[todo[0]] {
			todo = append(todo, lists.Map(packages[i].Depends, specName)...)
		}
		seen[todo[0]] = true
	}
	return seen["python"]
}

// replaceNamesakes selects the Python package for each entry whose conda package is a namesake, and reports whether it found any.
// packages is a solution for the entries, or nil if there is none.
func (s *solver) replaceNamesakes(ctx context.Context, entries []pipEntry, packages []solvedPackage) (changed bool, err error) {
	for _, e := range entries {
		name := s.condaName(e)
		if _, examined := s.bindings[e.Project]; examined || e.isConstraint || needsPython(packages, name) {
			continue
		}
		s.bindings[e.Project] = ""
		if packages == nil {
			alone, err := s.solveAlone(ctx, name)
			if err != nil {
				return false, err
			}
			if alone == nil || needsPython(alone, name) {
				continue
			}
		}
		for _, candidate := range []string{name + "-py", "python-" + name, name + "-python"} {
			alone, err := s.solveAlone(ctx, candidate)
			if err != nil {
				return false, err
			}
			if needsPython(alone, candidate) {
				s.bindings[e.Project], changed = candidate, true
				break
			}
		}
	}
	return changed, nil
}

// solveAlone returns a package with its dependencies, or nil if it cannot be installed.
func (s *solver) solveAlone(ctx context.Context, name string) ([]solvedPackage, error) {
	packages, err := s.runSolver(ctx, s.platform, []string{name})
	if _, isConflict := errors.AsType[*conflict](err); isConflict {
		return nil, nil
	}
	return packages, err
}

// lockSolution records which packages cannot provide a project, and which provide one in place of a namesake.
func (s *solver) lockSolution(packages []solvedPackage, entries []pipEntry) []lockedPackage {
	locked := make([]lockedPackage, len(packages))
	for i, p := range packages {
		locked[i] = p.lockedPackage
		locked[i].NoPython = !needsPython(packages, p.Name)
		for _, e := range entries {
			if s.bindings[e.Project] == p.Name {
				locked[i].Project = e.Project
			}
		}
	}
	return locked
}

// namesakes returns the required projects for which a solution has only a namesake.
func (r *resolver) namesakes(platform string, packages []lockedPackage) (projects []string) {
	for _, e := range r.pipFor(platform, packages) {
		if !e.isConstraint && e.condaPackage(packages).NoPython {
			projects = append(projects, e.Project)
		}
	}
	return projects
}
