package jobs

import (
	"cmp"
	"runtime"
	"strings"
)

// condaPlatforms has the names by which manifests know the platforms.
var condaPlatforms = map[string]string{
	"linux/amd64": "linux-64", "linux/arm64": "linux-aarch64",
	"darwin/amd64": "osx-64", "darwin/arm64": "osx-arm64",
	"windows/amd64": "win-64", "windows/arm64": "win-arm64",
}

// Platform returns conda's name for this machine, such as linux-64, or GOOS-GOARCH if conda has none.
func Platform() string { return PlatformOf(runtime.GOOS + "/" + runtime.GOARCH) }

// PlatformOf is Platform for a machine that is described as GOOS/GOARCH.
func PlatformOf(machine string) string {
	return cmp.Or(condaPlatforms[machine], strings.ReplaceAll(machine, "/", "-"))
}
