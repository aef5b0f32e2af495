// Package standin has the conda packages that replace uv, pixi and conda in a job's units. The job's packages are always active there, so
// the stand-ins only run their command. An agent installs them like any other package.
//
// The packages are committed, because their bytes are part of a job's seed. After you change a script, run go test -update.
package standin

import (
	"bytes"
	"embed"
	"errors"
	"os"
	"path/filepath"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
	"idlegrid/jobs/environment"
)

// The file names of the packages.
const (
	Tools  = "idlegrid-tools-1-0.conda"  // has tool.sh under the name of each tool
	Source = "idlegrid-source-1-0.conda" // has source.sh
)

//go:embed *.conda
var packages embed.FS

// Package copies one of the packages into the user's cache folder, because a run on this computer needs its file.
func Package(name string) (environment.Package, error) {
	data, readErr := packages.ReadFile(name)
	cache, err := os.UserCacheDir()
	if err := errors.Join(readErr, err); err != nil {
		return environment.Package{}, err
	}
	p := environment.Package{Name: name, Blob: jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}}
	p.Path = filepath.Join(cache, "idlegrid", "stand-ins", p.Blob.Digest.String())
	if stored, err := os.ReadFile(p.Path); err == nil && bytes.Equal(stored, data) {
		return p, nil
	}
	temp := p.Path + durable.TempName() // Another gridctl may be reading the file.
	if err := errors.Join(os.MkdirAll(filepath.Dir(temp), 0o700), os.WriteFile(temp, data, 0o600)); err != nil {
		return p, err
	}
	return p, os.Rename(temp, p.Path)
}
