package pythonenv

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"idlegrid/agent/peer/durable"
)

// Distribution is an installed Python package.
type Distribution struct {
	Name, Version string
	IsFromPip     bool // pip or uv has installed it, and not conda
	IsFromURL     bool // they took it from a folder, file or repository instead of an index
}

// condaBuildFolder matches the source that pip has recorded while it built a conda package. _distributions.py has the same rule.
var condaBuildFolder = regexp.MustCompile(`feedstock_root|conda-bld|rattler-build|/croot/|/bld/`)

// Installed lists the environment's own packages, without running its Python.
func (e *Environment) Installed() (all []Distribution, _ error) {
	root := os.DirFS(e.Dir)
	onUnix, unixErr := fs.Glob(root, "lib/python*/site-packages/*.dist-info")
	onWindows, windowsErr := fs.Glob(root, "Lib/site-packages/*.dist-info")
	for _, folder := range slices.Concat(onUnix, onWindows) {
		installer, installerErr := readOptional(root, folder+"/INSTALLER")
		source, sourceErr := readOptional(root, folder+"/direct_url.json")
		if err := errors.Join(installerErr, sourceErr); err != nil {
			return nil, err
		}
		name, version, _ := strings.Cut(strings.TrimSuffix(path.Base(folder), ".dist-info"), "-")
		d := Distribution{Name: name, Version: version, IsFromPip: slices.Contains([]string{"pip", "uv"}, strings.TrimSpace(string(installer)))}
		d.IsFromURL = d.IsFromPip && len(source) > 0 && !condaBuildFolder.Match(source)
		if !slices.Contains(all, d) { // conda links lib/python3.1 to lib/python3.12.
			all = append(all, d)
		}
	}
	return all, errors.Join(unixErr, windowsErr)
}

// readOptional returns nothing for a missing file.
func readOptional(root fs.FS, name string) ([]byte, error) {
	data, err := fs.ReadFile(root, name)
	return data, durable.IgnoreMissing(err)
}

var venvVersion = regexp.MustCompile(`(?m)^version(?:_info)? *= *(\d+\.\d+)`)

// Version returns the minor version of a venv's Python, such as 3.12, or "" if that is unknown.
func (e *Environment) Version() string {
	settings, _ := os.ReadFile(filepath.Join(e.Dir, "pyvenv.cfg")) // Other environments have none.
	if match := venvVersion.FindSubmatch(settings); match != nil {
		return string(match[1])
	}
	return ""
}
