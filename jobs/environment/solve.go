package environment

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"idlegrid/jobs/environment/internal/pypi"
	"idlegrid/jobs/notice"
)

// maxPipRounds bounds how often markers and constraints may change the requirements.
const maxPipRounds = 8

// solver finds the packages for one platform.
type solver struct {
	*resolver
	platform string
	export   export            // nil unless the conda specs are an export
	spelling map[string]int    // by pip entry: the index of the conda name that is being tried
	bindings map[string]string // by examined project: the package that replaces its namesake, or ""
	python   string            // the version in the latest solution
}

// solve returns the packages for one platform in link order. The conda specs are solved alone first. Pip requirements join them
// only if that solution does not meet them.
func (r *resolver) solve(ctx context.Context, platform string) ([]lockedPackage, error) {
	s := solver{resolver: r, platform: platform, export: parseExport(r.specs), spelling: map[string]int{}, bindings: map[string]string{}}
	packages, err := r.cachedSolution(platform, nil, func() ([]lockedPackage, error) { return s.solveWith(ctx, nil, nil) })
	if err != nil || r.meetsPip(platform, packages) {
		return packages, err
	}
	return r.cachedSolution(platform, r.pipIdentity(), func() ([]lockedPackage, error) { return s.addPip(ctx, packages) })
}

// addPip solves until the pip entries that apply to a solution are those that it was solved for. Markers depend on the Python
// version and constraints on the packages, and both depend on the entries.
func (s *solver) addPip(ctx context.Context, packages []lockedPackage) ([]lockedPackage, error) {
	var solved []pipEntry
	for round := range maxPipRounds {
		entries := s.pipFor(s.platform, packages)
		if slices.EqualFunc(entries, solved, func(a, b pipEntry) bool { return a.Text == b.Text }) {
			return packages, nil
		}
		s.python = versionOf(packages, "python")
		var keepPython []string
		if round > 1 {
			keepPython = []string{"python=" + minorVersion(s.python)}
		}
		var err error
		if packages, err = s.solveWith(ctx, entries, keepPython); err != nil {
			return nil, err
		}
		solved = entries
	}
	return nil, &SolveError{Message: "the markers and constraints lead to no stable choice of versions", Hint: "pin the versions, as pip freeze does"}
}

// solveWith solves the conda specs together with pip entries and further specs. After a conflict it tries other spellings of the
// pip projects, or looser pins of an export.
func (s *solver) solveWith(ctx context.Context, entries []pipEntry, further []string) ([]lockedPackage, error) {
	for {
		specs := slices.Clone(s.specs)
		if s.export != nil {
			specs = s.export.specs()
		}
		for _, e := range entries {
			specs = append(specs, e.CondaSpec(s.condaName(e)))
		}
		packages, err := s.runSolver(ctx, s.platform, append(specs, further...))
		c, isConflict := errors.AsType[*conflict](err)
		if err != nil && !isConflict {
			return nil, err
		}
		missing := slices.DeleteFunc(slices.Clone(entries), func(e pipEntry) bool { return isConflict && !c.isMissing(s.condaName(e)) })
		if isConflict && s.respell(missing) {
			continue
		}
		replaced, err := s.replaceNamesakes(ctx, missing, packages)
		switch {
		case err != nil:
			return nil, err
		case replaced:
		case !isConflict:
			return s.lockSolution(packages, entries), nil
		case s.export != nil && s.loosenExport(c, missing):
		case len(missing) > 0:
			return nil, s.unavailablePip(missing, pypi.Target{Platform: s.platform, Python: s.python})
		default:
			return nil, s.explain(ctx, c, entries)
		}
	}
}

func (s *solver) condaName(e pipEntry) string {
	if name := s.bindings[e.Project]; name != "" {
		return name
	}
	names := e.CondaNames()
	return names[min(s.spelling[e.Text], len(names)-1)]
}

// respell moves each entry on to its next conda name, and reports whether any had one.
func (s *solver) respell(entries []pipEntry) (changed bool) {
	for _, e := range entries {
		if s.spelling[e.Text]+1 < len(e.CondaNames()) {
			s.spelling[e.Text]++
			changed = true
		}
	}
	return changed
}

// loosenExport reports whether another attempt can succeed.
func (s *solver) loosenExport(c *conflict, missing []pipEntry) bool {
	if s.export.isExact() {
		s.notify(notice.Infof("the exported builds are not available for %s: trying the same versions in any build, without system libraries", s.platform))
		return s.export.loosen(c)
	}
	// If the export pins a project that pip also asks for, it may be the pin that is missing.
	onlyPip := slices.ContainsFunc(missing, func(e pipEntry) bool { return specNamed(s.export.specs(), s.condaName(e)) == "" })
	if onlyPip || !s.export.loosen(c) {
		return false
	}
	s.notify(notice.Infof("the exported versions cannot be installed together on %s: trying looser ones", s.platform))
	return true
}

// explain attributes a conflict to the first entry of the request that the solver blames.
func (s *solver) explain(ctx context.Context, c *conflict, entries []pipEntry) error {
	e := &SolveError{Hint: "loosen the version constraints", conflict: c}
	subject := "the packages"
	for _, name := range c.blamed {
		e.Spec = specNamed(s.specs, name)
		if i := slices.IndexFunc(entries, func(e pipEntry) bool { return s.condaName(e) == name }); i >= 0 {
			e.Spec = entries[i].Text
		}
		if e.Spec != "" {
			subject, e.Hint = redact(e.Spec), s.hintFor(c, name)
			break
		}
	}
	if s.export != nil {
		e.Hint = exportHint
	} else if hint, err := s.rHint(ctx, c); err != nil {
		s.notify(notice.Warningf("cannot look for R packages with these names: %v", err))
	} else if hint != "" {
		e.Hint = hint
	}
	e.Message = fmt.Sprintf("cannot install %s on %s: %s", subject, s.platform, c.explanation)
	return e
}

func (s *solver) hintFor(c *conflict, name string) string {
	if !c.isMissing(name) && len(s.pip) > 0 {
		return "loosen the version constraints, or choose a Python that suits them with packages: [python=3.12] in job.yaml"
	}
	if hint := pypi.NameHint(name, true); hint != "" && c.isMissing(name) {
		return hint
	}
	var forR string
	if c.isMissing(name) && !isRSpec(name) && slices.ContainsFunc(s.specs, isRSpec) {
		forR = fmt.Sprintf("an R package is named r-%s, or bioconductor-%[1]s in the channel bioconda; ", name)
	}
	return forR + fmt.Sprintf("check the name and version with: micromamba search -c %s --platform %s %s",
		redact(strings.Join(s.channels, " -c ")), s.platform, name)
}
