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

// This file has the warnings about software that differs from the user's although its name and version are equal.

// maxNamesakes bounds the packages that a warning names.
const maxNamesakes = 5

// buildDifferences returns how conda-forge's builds of the table's programs differ from the common ones.
func buildDifferences(programs []program, set environment.Set) (sentences []string) {
	for _, p := range programs {
		tool, _ := tools.Lookup(p.name)
		if sentence := tool.DifferenceIn(set.Versions[tool.Package]); p.origin == fromTable && sentence != "" && !slices.Contains(sentences, sentence) {
			sentences = append(sentences, sentence)
		}
	}
	return sentences
}

// warnOfNamesakes names the user's packages for which the units get a public package of the same name.
func (s *survey) warnOfNamesakes(set environment.Set) {
	var replaced []string
	for _, name := range slices.Sorted(maps.Keys(set.Versions)) {
		if origin, err := s.originOf(name, set); err != nil {
			s.warn("cannot tell where your %s is from: %s", name, oneLine(err))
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
		s.Notify(notice.Warningf("%s in place of yours, which may be other code: %s", subject, strings.Join(replaced, ", ")).
			WithHint("if you have changed such a package, send your code with the job instead"))
	}
}
