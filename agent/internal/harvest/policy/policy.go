package policy

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/yamlfile"
)

// Policy is what all layers say together.
type Policy struct {
	Values
	Settings []Setting // all keys, in the order of the docs
	Warnings []string  // values that are ignored, and why

	nativeAllowed bool // by the layers that only an administrator can change
}

// Setting is the value of one key and who says it.
type Setting struct {
	Key, Value string // as a file has them
	Layer      Layer
	File       string // empty: built in
	Line       int
	Lock       string // file:line of the machine's policy that locks it; empty: none does
}

// Setting returns the setting of a key; false: there is no such key.
func (p *Policy) Setting(key string) (Setting, bool) {
	return lists.Find(p.Settings, func(s Setting) bool { return s.Key == key })
}

// Position formats where a value is set: file:line, or a registry key, which has line 0.
func Position(file string, line int) string {
	if line == 0 {
		return file
	}
	return fmt.Sprintf("%s:%d", file, line)
}

// Load reads all layers. Files that are not there say nothing. Its error tells all that is wrong in all files and is of
// kind jobs.Invalid, unless a file could not be read.
func Load(p Paths) (*Policy, error) {
	var layers []*layer
	var problems yamlfile.Problems
	var errs []error
	for _, f := range p.files() {
		l, err := f.read()
		var wrong yamlfile.Problems
		switch {
		case errors.As(err, &wrong):
			problems = append(problems, wrong...)
		case err != nil:
			errs = append(errs, explainDenial(err, f.path))
		case l != nil:
			layers = append(layers, l)
		}
	}
	if len(problems) > 0 {
		errs = append(errs, problems)
	}
	if err := errors.Join(errs...); err != nil {
		if len(errs) == 1 {
			return nil, errs[0]
		}
		return nil, err
	}
	merged := merge(layers)
	merged.Wake = merged.Wake && CheckWake(runtime.GOOS) == nil
	for _, s := range merged.Settings {
		if s.Key == "keep_awake" && s.Layer == Owner && merged.Wake && !merged.KeepAwake {
			merged.Warnings = append(merged.Warnings, fmt.Sprintf("%s:%d: keep_awake is ignored: wake is on, and implies it", s.File, s.Line))
		}
	}
	return merged, nil
}

// merge lets each layer overrule those before it, locked keys aside.
func merge(layers []*layer) *Policy {
	p := &Policy{Values: Defaults()}
	locked := map[string]string{}
	for _, l := range layers {
		for name, at := range l.locked {
			locked[name] = Position(at.file, at.line)
		}
	}
	for _, k := range keys() {
		at := source{layer: BuiltIn}
		lock := locked[k.name]
		if k.name == "wake" && lock == "" && !p.KeepAwake {
			lock = locked["keep_awake"] // wake implies keep_awake, so it would bypass that lock.
		}
		for _, l := range layers {
			set := l.set[k.name]
			if set == nil {
				continue
			}
			from := l.from[k.name]
			if lock != "" && from.layer != Machine {
				p.Warnings = append(p.Warnings, fmt.Sprintf("%s:%d: %s is ignored: %s locks it", from.file, from.line, k.name, lock))
				continue
			}
			if from.layer == Owner && p.forbidsOwner(set) {
				p.Warnings = append(p.Warnings, fmt.Sprintf("%s:%d: %s is ignored: %s", from.file, from.line, k.name, onlyAdministrators))
				continue
			}
			if set(&p.Values); from.layer != Owner && k.name == "native" {
				p.nativeAllowed = p.Native
			}
			at = from
		}
		p.Settings = append(p.Settings, Setting{
			Key: k.name, Value: k.show(&p.Values), Layer: at.layer, File: at.file, Line: at.line, Lock: lock,
		})
	}
	return p
}

const onlyAdministrators = "only an administrator can turn it on"

// forbidsOwner reports whether a setting would turn on native jobs that no administrator has allowed. Unlike the other keys,
// this one affects the security of the machine and not only the owner's comfort.
func (p *Policy) forbidsOwner(set func(*Values)) bool {
	var v Values
	set(&v)
	return v.Native && !p.nativeAllowed
}

// maxFiles bounds the files of the machine's layer.
const maxFiles = 64

// file is one file of a layer.
type file struct {
	path  string
	of    Layer
	wrong error // why its folder could not be read

	registry string // set for a registry value: see registryLine
}

// files lists all files there may be, the weakest first.
func (p Paths) files() []file {
	out := []file{{path: p.Setup, of: Setup}}
	for _, path := range p.Machine {
		if filepath.Ext(path) == ".yaml" {
			out = append(out, file{path: path, of: Machine})
			continue
		}
		names, err := folder(path)
		if err != nil {
			out = append(out, file{path: path, of: Machine, wrong: err})
		}
		for _, name := range names {
			out = append(out, file{path: filepath.Join(path, name), of: Machine})
		}
	}
	if p.Registry != "" {
		out = append(out, registryValues(p.Registry)...)
	}
	return append(out, file{path: p.Local, of: Local}, file{path: p.Owner, of: Owner})
}

// folder lists the policy files of a folder by their names, none where there is no folder.
func folder(path string) ([]string, error) {
	entries, err := os.ReadDir(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var names []string
	for _, e := range entries {
		if filepath.Ext(e.Name()) == ".yaml" && !strings.HasPrefix(e.Name(), ".") {
			names = append(names, e.Name())
		}
	}
	if len(names) > maxFiles {
		return nil, jobs.Errorf(jobs.Invalid, "%s: has %d files, expected at most %d", path, len(names), maxFiles)
	}
	slices.Sort(names)
	return names, err
}

// read returns nil where there is no file.
func (f file) read() (*layer, error) {
	if f.wrong != nil {
		return nil, f.wrong
	}
	if f.registry != "" {
		return decodeRegistry(f.registry, f.path)
	}
	if f.path == "" {
		return nil, nil
	}
	// A named pipe in the place of a file would keep the reader for ever.
	info, err := os.Stat(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, jobs.Errorf(jobs.Invalid, "%s: is not a regular file", f.path)
	}
	from, err := os.Open(f.path)
	if err != nil {
		return nil, err
	}
	defer from.Close()
	text, err := io.ReadAll(io.LimitReader(from, maxFile+1))
	if err != nil {
		return nil, fmt.Errorf("read the policy: %w", err)
	}
	return decode(text, f.path, f.of)
}
