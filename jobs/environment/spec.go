package environment

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const defaultChannel = "conda-forge"

var (
	// matchSpec captures the package name of [channel::]name[constraint]. The solver checks the constraint.
	matchSpec = regexp.MustCompile(`^(?:\w\S*::)?(\w[\w.+-]*)(?: *[=<>!~\[].*| +[\d*].*)?$`)
	// exportedSpec matches name=version=build and name=version, as conda env export writes them.
	exportedSpec = regexp.MustCompile(`^([\w.+-]+=[\w.+!]+)(?:=[\w.+]+)?$`)
	// systemPackage matches the runtime libraries that conda adds for one operating system.
	systemPackage = regexp.MustCompile(`^(vc|vc\d+_runtime|vcomp\d+|vs\d+_runtime|ucrt|m2w64-.*|msys2-.*|libwinpthread|pthreads-win32|` +
		`pywin32|pywinpty|winpty|win_inet_pton|wincertstore|icc_rt|intel-openmp|libintl|appnope|libcxx|llvm-openmp|pyobjc-.*|` +
		`_libgcc_mutex|_openmp_mutex|ld_impl_.*|libgcc(-ng)?|libstdcxx(-ng)?|libgfortran.*|libgomp|libnsl|libuuid|libxcrypt)$`)
	// credentials matches user:password@ and conda's /t/TOKEN in a URL.
	credentials = regexp.MustCompile(`(https?://)(?:[^/\s]*@)?([^/\s]+)(?:/t/[^/\s]+)?`)
)

// specName returns the package name in a match spec, or "" if the spec is malformed.
func specName(spec string) string {
	if m := matchSpec.FindStringSubmatch(spec); m != nil {
		return strings.ToLower(m[1])
	}
	return ""
}

// condaSpecs returns the sorted specs to solve. It adds pip, and with it Python, if wheels must be installed.
func condaSpecs(request Request) ([]string, error) {
	specs := slices.Clone(request.Packages)
	needsPip := len(request.Wheels)+len(request.Pip) > 0
	for _, spec := range specs {
		switch specName(spec) {
		case "":
			return nil, &SolveError{
				Spec: spec, Message: fmt.Sprintf("%q is not a package requirement", spec),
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

// portableSpecs removes what ties the output of conda env export to one operating system: build strings and system
// libraries. Versions are kept. It returns nil unless specs look exported: all pinned, with a system library among them.
func portableSpecs(specs []string) (portable, omitted []string) {
	for _, spec := range specs {
		m := exportedSpec.FindStringSubmatch(spec)
		switch {
		case m == nil:
			return nil, nil
		case systemPackage.MatchString(specName(spec)):
			omitted = append(omitted, specName(spec))
		default:
			portable = append(portable, m[1])
		}
	}
	if len(omitted) == 0 {
		return nil, nil
	}
	return portable, omitted
}

// redact removes credentials from the URLs in text, so that they reach neither lock files nor messages.
func redact(text string) string { return credentials.ReplaceAllString(text, "$1$2") }

func redactAll(texts []string) []string {
	redacted := make([]string, len(texts))
	for i, text := range texts {
		redacted[i] = redact(text)
	}
	return redacted
}

// minorVersion shortens 3.12.4 to 3.12.
func minorVersion(version string) string {
	parts := strings.Split(version, ".")
	return strings.Join(parts[:min(2, len(parts))], ".")
}
