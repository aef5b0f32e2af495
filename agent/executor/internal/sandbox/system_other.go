//go:build !windows

package sandbox

// Requirements is the hint for a machine on which no sandbox can be created.
const Requirements = "it needs Linux 5.14 or later with user namespaces, the drop-in native.conf in the systemd service, " +
	"and the AppArmor profile on Ubuntu; gridagent join --native adds both: see deploy/docs/install.md"

// StartHint is the hint for a sandbox that did not start. Unlike Requirements, it also suits a computer without an agent.
const StartHint = "check that this computer has Linux 5.14 or later and allows user namespaces; the sandbox for native programs needs both"

// InstallerFolders returns where the package installer, running as a unit, finds the packages and installs them.
func InstallerFolders() (packages, prefix string) { return InputDir, EnvironmentDir }

func systemVariables() []string {
	return []string{
		"PATH=" + SystemPath, "HOME=" + HomeDir, "TMPDIR=" + TempDir, "USER=grid", "LANG=C.UTF-8",
		"GRID_CHECKPOINT=" + CheckpointDir, "GRID_STOP=" + StopFile,
	}
}

// Only Windows keeps a profile for each sandbox.
func createProfile(string) error { return nil }
func deleteProfile(string) error { return nil }
