package condaenv

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// ErrTooLarge is an error of Requested.
var ErrTooLarge = errors.New("the environment is too large")

// Requested returns the packages that the user has asked for, sorted by name. It includes those that no other package needs, because
// the history of a cloned or locked environment has no requests. maxBytes bounds the download size of all installed packages.
func (e *Environment) Requested(maxBytes int64) (requested []Package, _ error) {
	builds, err := e.History()
	if err != nil {
		return nil, err
	}
	records, isDependency := map[string]record{}, map[string]bool{}
	for _, name := range e.Names() {
		if records[name], err = e.read(name); err != nil {
			return nil, err
		}
		if maxBytes -= records[name].Size; maxBytes < 0 {
			return nil, ErrTooLarge
		}
		for _, spec := range records[name].Depends {
			isDependency[nameOf(spec)] = true
		}
	}
	for _, name := range e.Names() {
		if build, isRequested := builds[name]; name != "pip" && (isRequested || !isDependency[name]) { // pip comes with Python.
			p := e.describe(name, records[name])
			p.Build = build
			requested = append(requested, p)
		}
	}
	return requested, nil
}

// History returns the packages that the user's commands have named. Each has the requested pattern for its build, or "".
func (e *Environment) History() (builds map[string]string, _ error) {
	text, err := os.ReadFile(filepath.Join(e.Dir, recordsFolder, "history"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return parseHistory(string(text)), nil
}

var (
	historyEntry  = regexp.MustCompile(`(?m)^# *(update|install|create|remove|uninstall) specs: *\[u?['"](.*)['"]\]`)
	specSeparator = regexp.MustCompile(`['"], *u?['"]`)
	specName      = regexp.MustCompile(`^(?:\S*::)?([\w.+-]*)`)
	specBuild     = regexp.MustCompile(`(?:\bbuild=\\?['"]?|^[^=\[ ]+[= ]+[^= ]+[= ])([\w.*]+)`)
)

func nameOf(spec string) string { return strings.ToLower(specName.FindStringSubmatch(spec)[1]) }

func parseHistory(text string) map[string]string {
	builds := map[string]string{}
	for _, entry := range historyEntry.FindAllStringSubmatch(text, -1) {
		for _, spec := range specSeparator.Split(entry[2], -1) {
			if name := nameOf(spec); name == "" || entry[1] == "remove" || entry[1] == "uninstall" {
				delete(builds, name)
			} else {
				builds[name] = buildPattern(spec)
			}
		}
	}
	return builds
}

// buildPattern returns the pattern with which a spec chooses a variant, such as mpi_*. An exact build exists for only one platform.
func buildPattern(spec string) string {
	if m := specBuild.FindStringSubmatch(spec); m != nil && m[1] != "*" && strings.Contains(m[1], "*") {
		return m[1]
	}
	return ""
}
