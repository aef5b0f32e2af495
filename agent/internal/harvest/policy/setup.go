package policy

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
)

// Features are the policy keys that an administrator can turn on with a flag of join or install. They are stored in SetupFile.
// Its layer is the weakest, so it never overrides the operator's files or Group Policy.
type Features struct {
	Native, KeepAwake, Wake bool
}

// LoadFeatures reads SetupFile from a state folder. Without the file, all features are off.
func LoadFeatures(state string) (Features, error) {
	path := filepath.Join(state, SetupFile)
	p, err := Load(Paths{Setup: path})
	if errors.Is(err, fs.ErrPermission) {
		return Features{}, jobs.WithHint(err, "run this as an administrator")
	}
	if err != nil {
		return Features{}, jobs.WithHint(err, "correct or delete %s", path)
	}
	return Features{Native: p.Native, KeepAwake: p.KeepAwake, Wake: p.Wake}, nil
}

// Keys returns the policy keys of the features that are on.
func (f Features) Keys() []string {
	var names []string
	if f.Native {
		names = append(names, "native")
	}
	if f.KeepAwake {
		names = append(names, "keep_awake")
	}
	if f.Wake {
		names = append(names, "wake")
	}
	return names
}

// Save writes SetupFile, or removes it if all features are off.
func (f Features) Save(state *os.Root) error {
	if f == (Features{}) {
		return durable.IgnoreMissing(state.Remove(SetupFile))
	}
	text := "# Written by gridagent join or install, which may replace it. Put your own settings into " + LocalFile + ".\n"
	for _, name := range f.Keys() {
		text += name + ": true\n"
	}
	return durable.WriteFile(state, SetupFile, []byte(text), 0o600)
}
