package environment

import (
	"fmt"
	"slices"
	"strings"

	"idlegrid/jobs/lazy"
)

const defaultChannel = "conda-forge"

// matchSpec captures the package name of [channel::]name[constraint]. The solver checks the constraint.
var matchSpec = lazy.Regexp(`^(?:\w\S*::)?(\w[\w.+-]*)(?: *[=<>!~\[].*| +[\d*].*)?$`)

// specName returns the package name in a match spec, or "" if the spec is malformed.
func specName(spec string) string {
	if m := matchSpec().FindStringSubmatch(spec); m != nil {
		return strings.ToLower(m[1])
	}
	return ""
}

// specNamed returns the first of specs that asks for the named package, or "".
func specNamed(specs []string, name string) string {
	if i := slices.IndexFunc(specs, func(spec string) bool { return specName(spec) == name }); i >= 0 {
		return specs[i]
	}
	return ""
}

// condaSpecs returns the sorted specs to solve. It adds pip, and with it Python, if there are wheels or pip requirements.
func condaSpecs(request Request) ([]string, error) {
	specs := slices.Clone(request.Packages)
	needsPip := len(request.Wheels)+len(request.Pip) > 0
	for _, spec := range specs {
		switch specName(spec) {
		case "":
			return nil, &SolveError{
				Spec: spec, Message: fmt.Sprintf("%q is not a package requirement", redact(spec)),
				Hint: `write one package per list item, such as numpy, python=3.12 or "scipy>=1.11,<2"`,
			}
		case "pip":
			needsPip = false
		}
	}
	if needsPip {
		specs = append(specs, "pip")
	}
	if len(specs) == 0 {
		return nil, &SolveError{Message: "the environment lists no packages"}
	}
	return sortedSet(specs), nil
}

// condaChannels applies conda's rules for "defaults" and "nodefaults", with conda-forge as the default channel.
func condaChannels(listed []string) []string {
	var channels []string
	for _, channel := range listed {
		if channel == "defaults" {
			channel = defaultChannel
		}
		if channel != "nodefaults" && !slices.Contains(channels, channel) {
			channels = append(channels, channel)
		}
	}
	if len(channels) == 0 || !slices.Contains(listed, "nodefaults") && !slices.Contains(channels, defaultChannel) {
		channels = append(channels, defaultChannel)
	}
	return channels
}

// minorVersion shortens 3.12.4 to 3.12.
func minorVersion(version string) string {
	parts := strings.Split(version, ".")
	return strings.Join(parts[:min(2, len(parts))], ".")
}
