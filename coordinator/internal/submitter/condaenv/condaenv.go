// Package condaenv reads the records of a conda environment on this computer. It runs no program.
package condaenv

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"idlegrid/jobs/environment"
)

const recordsFolder = "conda-meta"

// Environment is a folder in which conda, mamba or pixi has installed packages.
type Environment struct {
	Dir     string
	records map[string]recordFile // by package
}

type recordFile struct{ path, version string }

// recordName captures the name and version of a package.
var recordName = regexp.MustCompile(`^(.+)-([^-]+)-[^-]+\.json$`)

// DirOf returns the folder of the environment that has a program, or "".
func DirOf(program string) string {
	parent := filepath.ToSlash(filepath.Dir(program))
	for _, folder := range []string{"/bin", "/Scripts", "/Library/bin", "/Library/mingw-w64/bin", "/Library/usr/bin", "", variantFolder(parent)} {
		if dir, found := strings.CutSuffix(parent, folder); found && isFolder(filepath.Join(dir, recordsFolder)) {
			return filepath.FromSlash(dir)
		}
	}
	return ""
}

// variantFolder returns the end of a path such as ENV/bin.AVX2_256, where GROMACS keeps its build for one processor, or "".
func variantFolder(dir string) string {
	if name := filepath.Base(dir); strings.HasPrefix(name, "bin.") {
		return "/" + name
	}
	return ""
}

func isFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// Open lists the packages of an environment. Their records, which can have many megabytes, are read only when needed.
func Open(dir string) (*Environment, error) {
	entries, err := os.ReadDir(filepath.Join(dir, recordsFolder))
	if err != nil {
		return nil, err
	}
	e := &Environment{Dir: dir, records: map[string]recordFile{}}
	for _, entry := range entries {
		if m := recordName.FindStringSubmatch(entry.Name()); m != nil && !strings.HasPrefix(m[1], ".") {
			e.records[m[1]] = recordFile{filepath.Join(dir, recordsFolder, m[0]), m[2]}
		}
	}
	return e, nil
}

// Names returns the sorted names of all packages.
func (e *Environment) Names() []string { return slices.Sorted(maps.Keys(e.records)) }

// Version returns the installed version of a package, or "".
func (e *Environment) Version(name string) string { return e.records[name].version }

// IsBase reports whether this is the environment of conda itself, whose packages an installer has chosen.
func (e *Environment) IsBase() bool {
	return e.Version("conda") != "" && isFolder(filepath.Join(e.Dir, "pkgs"))
}

// Package is an installed package.
type Package struct {
	environment.Preferred
	// IsPrivate is set if the package is not from a well-known channel. A public package with its name may be other software.
	IsPrivate bool
}

// record is the part of a package's record that the grid uses.
type record struct {
	URL     string   `json:"url"`
	Channel string   `json:"channel"`
	Size    int64    `json:"size"`
	Depends []string `json:"depends"`
}

func (e *Environment) read(name string) (r record, err error) {
	text, err := os.ReadFile(e.records[name].path)
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil {
		return r, fmt.Errorf("read conda's record of %s: %w", name, err)
	}
	return r, nil
}

// Package describes an installed package.
func (e *Environment) Package(name string) (Package, error) {
	r, err := e.read(name)
	return e.describe(name, r), err
}

// publicChannel matches the name or URL of a well-known channel or its mirror, with or without a package's file. conda-forge stands
// in for all but bioconda.
var publicChannel = regexp.MustCompile(
	`(?:^|/)(bioconda|conda-forge|defaults|pkgs/(?:main|r|free|msys2)|anaconda\.org/(?:anaconda|main|r|pytorch|nvidia))/?(?:(?:noarch|(?:linux|osx|win)-\w+)(?:/[^/]*)?)?$`)

func (e *Environment) describe(name string, r record) Package {
	p := Package{Preferred: environment.Preferred{Name: name, Version: e.Version(name)}}
	if m := publicChannel.FindStringSubmatch(cmp.Or(r.URL, r.Channel)); m == nil {
		p.IsPrivate = true
	} else if m[1] == "bioconda" {
		p.Channel = m[1]
	}
	return p
}

// Owner returns the name of the package that has installed a program, or "".
func (e *Environment) Owner(program string) (string, error) {
	relative, err := filepath.Rel(e.Dir, program)
	if err != nil {
		return "", err
	}
	// The record with the program's name comes first, because it usually is the right one.
	names := e.Names()
	if likely := strings.TrimSuffix(filepath.Base(program), ".exe"); e.Version(likely) != "" {
		names = append([]string{likely}, names...)
	}
	entry := `"` + filepath.ToSlash(relative) + `"`
	for _, name := range names {
		text, err := os.ReadFile(e.records[name].path)
		if err != nil {
			return "", err
		}
		if listsFile(text, entry) {
			return name, nil
		}
	}
	return "", nil
}

// listsFile searches a record for a quoted path, which is much faster than decoding the record.
func listsFile(text []byte, entry string) bool {
	if filepath.Separator == '\\' { // Case does not matter, and the records have both kinds of slashes.
		text, entry = bytes.ToLower(bytes.ReplaceAll(text, []byte(`\\`), []byte("/"))), strings.ToLower(entry)
	}
	return bytes.Contains(text, []byte(entry))
}
