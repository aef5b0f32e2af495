package environment

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// DefaultPlatform is the platform of a request that names none.
const DefaultPlatform = "linux-64"

// platforms maps conda's platform names to those of pip.
var platforms = map[string]struct {
	pipTags   []string       // for pip download --platform
	wheelTags *regexp.Regexp // matches the platform tags of compatible wheels
}{
	"linux-64":      {[]string{"manylinux_2_28_x86_64", "manylinux2014_x86_64"}, regexp.MustCompile(`^(many)?linux.*_x86_64$`)},
	"linux-aarch64": {[]string{"manylinux_2_28_aarch64", "manylinux2014_aarch64"}, regexp.MustCompile(`^(many)?linux.*_aarch64$`)},
	"osx-64":        {[]string{"macosx_12_0_x86_64"}, regexp.MustCompile(`^macosx_.*_(x86_64|universal2)$`)},
	"osx-arm64":     {[]string{"macosx_12_0_arm64"}, regexp.MustCompile(`^macosx_.*_(arm64|universal2)$`)},
	"win-64":        {[]string{"win_amd64"}, regexp.MustCompile(`^win_amd64$`)},
	"win-arm64":     {[]string{"win_arm64"}, regexp.MustCompile(`^win_arm64$`)},
}

// Platforms returns the platforms that a request may name.
func Platforms() []string { return slices.Sorted(maps.Keys(platforms)) }

func checkPlatform(name string) error {
	if _, ok := platforms[name]; ok {
		return nil
	}
	return &SolveError{Spec: name, Message: fmt.Sprintf("unknown platform %q", name), Hint: "use one of " + strings.Join(Platforms(), ", ")}
}

// baselineVariables describes the oldest supported PC to the solver, which would otherwise assume the submitter's C
// library, processor and GPU.
func baselineVariables(platform string) []string {
	_, architecture, _ := strings.Cut(platform, "-")
	if architecture == "64" {
		architecture = "x86_64"
	}
	return []string{
		"CONDA_OVERRIDE_GLIBC=2.28", "CONDA_OVERRIDE_LINUX=4.18", "CONDA_OVERRIDE_OSX=12.0", "CONDA_OVERRIDE_WIN=10",
		"CONDA_OVERRIDE_CUDA=", "CONDA_OVERRIDE_ARCHSPEC=" + architecture,
	}
}
