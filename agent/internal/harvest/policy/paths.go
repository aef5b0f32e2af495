package policy

import (
	"cmp"
	"os"
	"path/filepath"
	"runtime"
)

// The policy files in the state folder.
const (
	OwnerFile = "owner.yaml"
	LocalFile = "policy.yaml" // of this PC's administrator
	SetupFile = "setup.yaml"  // see Features
)

// Paths are where the layers are.
type Paths struct {
	Setup    string
	Machine  []string // files that end in .yaml, and folders of such files; the later overrule the earlier
	Registry string   // Windows only: a key below HKEY_LOCAL_MACHINE, which overrides Machine; optional
	Local    string
	Owner    string
	Zone     string // the PC's time zone, as TZif; empty: it stays what it was when this process began
}

// DefaultPaths returns where the layers are on this system for an agent with this state folder.
func DefaultPaths(state string) Paths {
	machine, zone := "/etc/idlegrid", "/etc/localtime"
	if _, set := os.LookupEnv("TZ"); set { // time.Local goes by it
		zone = ""
	}
	switch runtime.GOOS {
	case "windows":
		data := cmp.Or(os.Getenv("ProgramData"), `C:\ProgramData`)
		machine, zone = filepath.Join(data, "idlegrid", "policy"), ""
	case "darwin":
		machine = "/Library/Application Support/idlegrid/policy"
	}
	return Paths{
		Setup:   filepath.Join(state, SetupFile),
		Machine: []string{filepath.Join(machine, "policy.yaml"), filepath.Join(machine, "policy.d")},
		Local:   filepath.Join(state, LocalFile), Owner: filepath.Join(state, OwnerFile), Zone: zone, Registry: registryKey,
	}
}

// WithoutOwner returns the paths of the layers that only an administrator can change.
func (p Paths) WithoutOwner() Paths {
	p.Owner = ""
	return p
}
