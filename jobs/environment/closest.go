package environment

import (
	"context"
	"errors"
	"slices"
	"strings"
)

// maxClosestRounds bounds how often Closest loosens versions.
const maxClosestRounds = 40

// Preferred is a conda package that a job should have, in a certain version if possible. Only Name is required.
type Preferred struct {
	Name    string
	Version string
	Build   string // a pattern such as *mkl
	Channel string
}

// Match is the result of Closest.
type Match struct {
	Specs   []string // to append to Request.Packages
	Lacking []string // the names of the preferred packages that cannot be installed in any version
	Set     Set      // for the request's first platform; empty if nothing is left to install
}

// Closest resolves a request together with further packages. A preferred version that is unavailable or causes a conflict gives way
// to the same minor version, then to the same major version, and then to any. Python keeps its minor version. The runtime libraries
// of an operating system are skipped, because the solver adds those of the platform.
func Closest(ctx context.Context, request Request, preferred []Preferred, options Options) (Match, error) {
	var all candidates
	for _, p := range preferred {
		if !systemPackage().MatchString(p.Name) {
			all = append(all, &candidate{p.Name, p.specs()})
		}
	}
	fixed := request.Packages
	options.CacheAttempts = true
	for round := 0; ; round++ {
		match := all.current()
		if request.Packages = slices.Concat(fixed, match.Specs); len(request.Packages)+len(request.Pip)+len(request.Wheels) == 0 {
			return match, nil
		}
		sets, err := Resolve(ctx, request, options)
		if err == nil {
			match.Set = sets[0]
			return match, nil
		}
		unsolved, ok := errors.AsType[*SolveError](err)
		if !ok || unsolved.conflict == nil || round == maxClosestRounds || !all.loosen(unsolved.conflict) {
			return Match{}, err
		}
	}
}

// specs returns the acceptable requirements, with the strictest first.
func (p Preferred) specs() (specs []string) {
	name := p.Name
	if p.Channel != "" {
		name = p.Channel + "::" + name
	}
	if p.Version == "" {
		return []string{name}
	}
	if p.Build != "" {
		specs = append(specs, name+"="+p.Version+"="+p.Build)
	}
	minor, _, _ := strings.Cut(minorVersion(p.Version), "_") // R's 1.5-3 is 1.5_3.
	major, _, _ := strings.Cut(minor, ".")
	if specs = append(specs, name+"=="+p.Version, name+"="+minor); p.Name == "python" {
		return specs
	}
	return slices.Compact(append(specs, name+"="+major, name))
}

// candidate is a preferred package with the requirements that have not failed yet.
type candidate struct {
	name  string
	specs []string
}

type candidates []*candidate

func (all candidates) current() (m Match) {
	for _, c := range all {
		if len(c.specs) == 0 {
			m.Lacking = append(m.Lacking, c.name)
		} else {
			m.Specs = append(m.Specs, c.specs[0])
		}
	}
	return m
}

// loosen gives up as little as it can to get past a conflict, and reports whether anything was left to give up.
func (all candidates) loosen(c *conflict) (changed bool) {
	// conda-forge builds each version of an R package for few versions of R. Another R breaks fewer scripts than older packages do.
	mentionsLanguage := func(name string) bool { return isLanguage(name) && c.mentions(name) }
	for _, rule := range []struct {
		selects func(name string) bool
		mayDrop bool
	}{{c.isMissing, true}, {mentionsLanguage, false}, {c.blames, false}, {c.mentions, false}, {c.blames, true}} {
		for _, p := range all {
			if rule.selects(p.name) && (len(p.specs) > 1 || len(p.specs) == 1 && rule.mayDrop && !isLanguage(p.name)) {
				p.specs, changed = p.specs[1:], true
			}
		}
		if changed {
			break
		}
	}
	return changed
}

func isLanguage(name string) bool { return name == "python" || name == "r-base" }
