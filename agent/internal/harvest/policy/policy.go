package policy

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/yamlfile"
)

// Policy is what all layers say together.
type Policy struct {
	Values
	Settings []Setting // all keys, in the order of the docs
	Warnings []string  // values that are ignored, because the key is locked or the owner tried to loosen it

	layers []*layer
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
	i := slices.IndexFunc(p.Settings, func(s Setting) bool { return s.Key == key })
	if i < 0 {
		return Setting{}, false
	}
	return p.Settings[i], true
}

// Where returns the layer and, unless it is the built-in one, file and line.
func (s Setting) Where() string {
	if s.File == "" {
		return string(s.Layer)
	}
	return fmt.Sprintf("%s, %s", s.Layer, Position(s.File, s.Line))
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
			errs = append(errs, err)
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
	return merge(layers), nil
}

// merge combines the layers, which are ordered from the weakest to the strongest.
func merge(layers []*layer) *Policy {
	p := &Policy{Values: Defaults(), layers: layers}
	locked := map[string]string{}
	for _, l := range layers {
		for name, at := range l.locked {
			locked[name] = Position(at.file, at.line)
		}
	}
	for _, k := range keys() {
		at := source{layer: BuiltIn}
		lock := locked[k.name]
		for _, l := range layers {
			set, from := l.set[k.name], l.from[k.name]
			if set == nil {
				continue
			}
			if reason := k.apply(&p.Values, set, from.layer, at, lock); reason != "" {
				p.Warnings = append(p.Warnings, fmt.Sprintf("%s:%d: %s is ignored: %s", from.file, from.line, k.name, reason))
				continue
			}
			at = from
		}
		p.Settings = append(p.Settings, Setting{
			Key: k.name, Value: k.show(&p.Values), Layer: at.layer, File: at.file, Line: at.line, Lock: lock,
		})
	}
	return p
}

// apply sets the key in v on behalf of a layer, or returns the reason why that layer's value is ignored. current is the
// source of the value in v, and lock is the position of the key's lock, if any.
//
// An administrator's value replaces the current one. The owner's value may replace a default, but can only tighten a
// value that an administrator has set.
func (k key) apply(v *Values, set func(*Values), by Layer, current source, lock string) (ignored string) {
	if lock != "" && by != Machine {
		return lock + " locks it"
	}
	if by != Owner || current.layer == BuiltIn && !k.adminOptIn {
		set(v)
		return ""
	}
	var wanted Values
	set(&wanted)
	limit := k.show(v)
	k.tighten(v, &wanted)
	switch {
	case k.show(v) != limit || k.show(&wanted) == limit:
		return ""
	case current.layer == BuiltIn:
		return "only an administrator can turn it on"
	}
	return fmt.Sprintf("%s sets it to %s, and the owner can only make it stricter", Position(current.file, current.line), limit)
}

// checkOwnerValue returns an error of kind jobs.Denied if the key would be ignored with this value in the owner's layer,
// and one of kind jobs.Invalid for a bad key or value.
func (p *Policy) checkOwnerValue(name, value string) error {
	k, err := findKey(name)
	if err != nil {
		return err
	}
	set, err := parseValue(name, value)
	admin := merge(slices.DeleteFunc(slices.Clone(p.layers), func(l *layer) bool { return l.of == Owner }))
	current, _ := admin.Setting(name)
	if err != nil && current.Lock == "" { // a lock refuses every value, valid or not
		return err
	}
	if reason := k.apply(&admin.Values, set, Owner, source{current.Layer, current.File, current.Line}, current.Lock); reason != "" {
		inEffect, _ := p.Setting(name)
		return jobs.WithHint(jobs.Errorf(jobs.Denied, "%s: %s", name, reason), "it is %s; ask the grid's operator", inEffect.Value)
	}
	return nil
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
	var out []file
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
