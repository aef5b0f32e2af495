package environment

import (
	"context"
	"slices"
	"strings"

	"idlegrid/jobs/environment/internal/pypi"
)

// rBasePackages come with R, and have no conda packages of their own.
var rBasePackages = strings.Fields("base compiler datasets graphics grdevices grid methods parallel splines stats stats4 tcltk tools utils")

func isRSpec(spec string) bool {
	name := specName(spec)
	return name == "r" || strings.HasPrefix(name, "r-") || strings.HasPrefix(name, "bioconductor-")
}

func suggestsPython(spec string) bool {
	name := specName(spec)
	return name == "python" || name == "pip" || pypi.NameHint(name, true) != ""
}

// rHint corrects the missing packages that are listed by their names in R, or returns "" if there seem to be none.
func (s *solver) rHint(ctx context.Context, c *conflict) (string, error) {
	usesR := slices.ContainsFunc(s.specs, isRSpec)
	if !usesR && slices.ContainsFunc(s.specs, suggestsPython) {
		return "", nil
	}
	var hints []string
	for _, spec := range s.specs {
		name := specName(spec)
		switch {
		case !c.isMissing(name):
		case usesR && name != "r-base" && slices.Contains(rBasePackages, strings.TrimPrefix(name, "r-")):
			hints = append(hints, name+" is part of r-base: remove it from the list")
		case !isRSpec(spec):
			// If the name itself exists, only its version is wrong.
			found, err := s.firstInstallable(ctx, name, "r-"+name, "bioconductor-"+name)
			if err != nil {
				return "", err
			}
			if found != "" && found != name {
				hints = append(hints, "for the R package "+matchSpec().FindStringSubmatch(spec)[1]+", write "+found)
			}
		}
	}
	return strings.Join(hints, "; "), nil
}

// firstInstallable returns the first of the named packages that can be installed by itself, or "".
func (s *solver) firstInstallable(ctx context.Context, names ...string) (string, error) {
	for _, name := range names {
		if packages, err := s.solveAlone(ctx, name); packages != nil || err != nil {
			return name, err
		}
	}
	return "", nil
}
