package sandbox

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"idlegrid/jobs/manifest"
)

// A mount point below one of these paths would hide it, or be created through a link into the machine's own folders.
func TestNoJobFolderMeetsTheSandboxsOwnPaths(t *testing.T) {
	own := slices.Concat(systemPaths, slices.Collect(maps.Keys(generatedFiles)), slices.Collect(maps.Keys(generatedLinks)),
		[]string{InputDir, EnvironmentDir, OutputDir, HomeDir, CheckpointDir, StopFile, privateDir, terminalsDir, "/proc"})
	for _, path := range own {
		if path = strings.TrimSuffix(path, "*"); manifest.CanMountAt(path) || manifest.CanMountAt(path+"/study") {
			t.Errorf("a job's folder may be at or below %s", path)
		}
	}
}
