package sandbox

import (
	"slices"
	"strings"
	"testing"

	"idlegrid/jobs/tools"
)

func TestToolsAreSearchedWhereUnitsFindThem(t *testing.T) {
	if tools.SandboxPath != SystemPath {
		t.Errorf("tools are searched in %s, but units search %s", tools.SandboxPath, SystemPath)
	}
	for mount := range strings.SplitSeq(tools.SandboxMounts, ":") {
		if !slices.Contains(systemPaths, mount) {
			t.Errorf("tools in %s count as installed, but units do not see them", mount)
		}
	}
}
