package pythonenv

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
)

// Distribution is an installed Python package.
type Distribution struct {
	Name, Version string
	IsFromPip     bool // pip or uv has installed it, and not conda
}

// Installed lists the environment's own packages, without running its Python.
func (e *Environment) Installed() (all []Distribution, _ error) {
	root := os.DirFS(e.Dir)
	onUnix, unixErr := fs.Glob(root, "lib/python*/site-packages/*.dist-info")
	onWindows, windowsErr := fs.Glob(root, "Lib/site-packages/*.dist-info")
	for _, folder := range slices.Concat(onUnix, onWindows) {
		installer, err := fs.ReadFile(root, folder+"/INSTALLER")
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		name, version, _ := strings.Cut(strings.TrimSuffix(path.Base(folder), ".dist-info"), "-")
		d := Distribution{name, version, slices.Contains([]string{"pip", "uv"}, strings.TrimSpace(string(installer)))}
		if !slices.Contains(all, d) { // conda links lib/python3.1 to lib/python3.12.
			all = append(all, d)
		}
	}
	return all, errors.Join(unixErr, windowsErr)
}
