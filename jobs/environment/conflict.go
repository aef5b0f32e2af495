package environment

import (
	"slices"
	"strings"

	"idlegrid/jobs/lazy"
)

// conflict is the solver's explanation of why requirements cannot be met.
type conflict struct {
	explanation string
	// The package names in the explanation, in its order. Each list is part of the one before.
	mentioned, blamed, missing []string
}

var (
	// explainedPackage captures a package name in the explanation, and what is said about it.
	explainedPackage = lazy.Regexp(`(?:─ |MatchSpec "|nothing provides requested )(?:\S*::)?([\w.+-]+)(.*)`)
	saysInstallable  = lazy.Regexp(`is installable|can be installed|would require`)
)

func parseConflict(explanation string) *conflict {
	c := &conflict{explanation: explanation}
	for _, m := range explainedPackage().FindAllStringSubmatch(explanation, -1) {
		name, remark := strings.ToLower(m[1]), m[2]
		c.mentioned = append(c.mentioned, name)
		if saysInstallable().MatchString(remark) {
			continue
		}
		c.blamed = append(c.blamed, name)
		// "which does not exist" describes a dependency.
		if strings.Contains(remark, "does not exist") && !strings.Contains(remark, "which") || strings.HasPrefix(m[0], "nothing") {
			c.missing = append(c.missing, name)
		}
	}
	return c
}

func (c *conflict) Error() string { return c.explanation }

func (c *conflict) mentions(name string) bool { return slices.Contains(c.mentioned, name) }

// blames reports whether the explanation names a package without calling it installable.
func (c *conflict) blames(name string) bool { return slices.Contains(c.blamed, name) }

// isMissing reports whether no channel has a requested package, or none has it in the requested version.
func (c *conflict) isMissing(name string) bool { return slices.Contains(c.missing, name) }
