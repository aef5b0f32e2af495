package software

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/jobs/environment"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/tools"
)

// This file has the risks of software that differs from the user's although its name and version are equal.

// maxNamesakes bounds the packages that a message names.
const maxNamesakes = 5

// buildDifference returns how conda-forge's build of a program of the table differs from the common ones, or "". R's difference concerns
// one rare function, so addRPackages gives a note instead.
func buildDifference(p program, set environment.Set) string {
	if tool, _ := tools.Lookup(p.name); p.origin == fromTable && !p.isR() {
		return tool.DifferenceIn(set.Versions[tool.Package])
	}
	return ""
}

// warnOfBuilds names the tools that the job brings in a build that is known to differ.
func (w *plan) warnOfBuilds(solved solution) {
	for _, p := range w.programs {
		if difference := buildDifference(p, solved.set); difference != "" {
			w.Notify(notice.OtherBuild.About(p.packages[0]).Newf("%s", difference).
				WithHint("ask the operator to install " + p.packages[0] + " on the PCs; or, if this build suits the job, " + w.instruction(w.specsOf(solved))))
		}
	}
}

// warnOfNamesakes names the user's packages for which the units get a public package of the same name.
func (s *survey) warnOfNamesakes(set environment.Set) {
	var replaced []string
	for _, name := range slices.Sorted(maps.Keys(set.Versions)) {
		if origin, err := s.originOf(name, set); err != nil {
			s.Notify(notice.Unknown.Newf("cannot tell where your %s is from: %s", name, oneLine(err)))
		} else if origin != "" {
			replaced = append(replaced, fmt.Sprintf("%s (from %s)", name, origin))
		}
	}
	s.warnOfReplaced("the units get public packages", replaced)
	if set.Versions["r-base"] != "" {
		return
	}
	replaced = nil
	for _, name := range slices.Sorted(maps.Keys(s.r.installed)) {
		if p := s.r.installed[name]; p.Origin != "" && p.Origin != "Bioconductor" && !s.mayReachPCs(name, p.Library) {
			replaced = append(replaced, fmt.Sprintf("%s (from %s)", name, p.Origin))
		}
	}
	s.warnOfReplaced("the PCs load their own R packages", replaced)
}

// mayReachPCs reports whether an installed R package belongs to the operating system, or is among the job's inputs.
func (s *survey) mayReachPCs(name, library string) bool {
	description := filepath.ToSlash(filepath.Join(library, name, "DESCRIPTION"))
	isSent := func(input string) bool {
		return strings.Contains(input, "/") && strings.HasSuffix(description, "/"+input)
	}
	return strings.HasPrefix(library, "/usr/lib/") || slices.ContainsFunc(s.spec.Inputs, isSent)
}

// originOf returns where the user's package is from, or "" if the job's package of that name is presumably the same code.
func (s *survey) originOf(name string, set environment.Set) (string, error) {
	isWheel := func(p environment.Package) bool {
		project, _, _ := strings.Cut(p.Name, "-")
		return strings.HasSuffix(p.Name, ".whl") && normalized(project) == normalized(name)
	}
	if slices.ContainsFunc(set.Packages, isWheel) { // It replaces conda's package.
		return "", nil
	}
	own := s.own.of(name)
	if own.origin != "" || !own.isImportable || own.isFromPip || set.Private {
		return own.origin, nil
	}
	for _, e := range s.conda {
		if e.Version(name) == "" {
			continue
		}
		if p, err := e.Package(name); err != nil || p.IsPrivate {
			return "a private channel", err
		}
	}
	return "", nil
}

func (s *survey) warnOfReplaced(subject string, replaced []string) {
	if more := len(replaced) - maxNamesakes; more > 0 {
		replaced = append(replaced[:maxNamesakes], fmt.Sprintf("and %d more", more))
	}
	if len(replaced) > 0 {
		first, _, _ := strings.Cut(replaced[0], " ")
		s.Notify(notice.OtherPackage.About(first).Newf("%s in place of yours, which may be other code: %s", subject, strings.Join(replaced, ", ")).
			WithHint("send your copy instead of listing the package: a wheel under wheels in a job.yaml, or an R library's folder as an input that .libPaths names"))
	}
}
