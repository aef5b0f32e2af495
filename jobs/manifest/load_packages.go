package manifest

import (
	"context"
	"debug/elf"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/environment"
	"idlegrid/jobs/yamlfile"
)

// specEnvironment is a job's package requirements and, once resolved, its packages.
type specEnvironment struct {
	request environment.Request
	places  map[string]Problem // where each requirement is written; "": the requirements as a whole
	sets    []environment.Set
}

// ResolvePackages solves the job's package requirements, if it has any, and must precede Build. A requirement that cannot be
// met is reported as Problems, with its file and line.
func (s *Spec) ResolvePackages(ctx context.Context, o environment.Options) (err error) {
	e := s.environment
	if e == nil {
		return nil
	}
	e.sets, err = environment.Resolve(ctx, e.request, o)
	if unsolved, ok := errors.AsType[*environment.SolveError](err); ok {
		p, known := e.places[unsolved.Spec]
		if !known {
			p = e.places[""]
		}
		p.Message, p.Hint = unsolved.Message, unsolved.Hint
		return Problems{p}
	}
	return err
}

// packageKeys returns those of the keys that give a job an environment.
func packageKeys(f map[string]yamlfile.Field) []yamlfile.Field {
	return slices.DeleteFunc([]yamlfile.Field{f["packages"], f["environment"], f["wheels"]}, func(f yamlfile.Field) bool { return !f.Present() })
}

func (l *loader) packages(f map[string]yamlfile.Field) {
	given := packageKeys(f)
	if len(given) == 0 || !l.requireNative(given[0]) {
		return
	}
	e := &specEnvironment{places: map[string]Problem{"": l.placeOf(given[0])}}
	if file := f["environment"]; file.Present() {
		l.environmentFile(file, e)
	}
	for _, item := range l.oneOrMany(f["packages"]) {
		if spec, ok := l.Text(item); ok {
			e.request.Packages, e.places[spec] = append(e.request.Packages, spec), l.placeOf(item)
		}
	}
	for _, item := range l.oneOrMany(f["wheels"]) {
		if pattern, ok := l.path(item); ok {
			for _, name := range l.match(item, pattern) {
				wheel := l.localPath(name)
				e.request.Wheels, e.places[wheel] = append(e.request.Wheels, wheel), l.placeOf(item)
			}
		}
	}
	if len(e.request.Packages)+len(e.request.Wheels)+len(e.request.Pip) > 0 {
		e.request.Platforms = l.spec.Job.Platforms
		l.spec.environment = e
	}
}

func (l *loader) environmentFile(f yamlfile.Field, e *specEnvironment) {
	name, text, ok := l.readFile(f, environment.MaxFileSize)
	if !ok {
		return
	}
	var err error
	e.request, err = environment.ParseFile(l.localPath(name), text)
	if problems, ok := errors.AsType[Problems](err); ok {
		l.Problems = append(l.Problems, problems...)
	} else if err != nil {
		l.Wrong(f, err.Error(), jobs.HintOf(err))
	}
	for spec, at := range e.request.Positions {
		e.places[spec] = Problem{File: l.localPath(name), Line: at.Line, Column: at.Column}
	}
}

func (l *loader) placeOf(f yamlfile.Field) Problem {
	p := yamlfile.At(f.Node, "")
	p.File, p.Field = l.File, f.Name
	return *p
}

func (l *loader) requireNative(f yamlfile.Field) bool {
	if !l.runsNative() {
		l.Wrong(f, "applies only to native commands", "use command: instead of program:, or remove this key")
	}
	return l.runsNative()
}

// nativePlatforms maps the platforms with a native runtime to the machine type of their executables.
func nativePlatforms() map[string]elf.Machine {
	return map[string]elf.Machine{"linux-64": elf.EM_X86_64, "linux-aarch64": elf.EM_AARCH64}
}

// platforms decides where native commands run: where job.yaml says, else where the shipped executable or the packages do,
// else on any Linux.
func (l *loader) platforms(f map[string]yamlfile.Field) {
	j, known := &l.spec.Job, slices.Sorted(maps.Keys(nativePlatforms()))
	if given := f["platforms"]; given.Present() && l.requireNative(given) {
		j.Platforms = slices.Compact(slices.Sorted(slices.Values(l.texts(given))))
		for _, name := range j.Platforms {
			if !slices.Contains(known, name) {
				l.Wrong(given, fmt.Sprintf("has %q, where native commands cannot run", yamlfile.Clip(name)), "choose from "+strings.Join(known, ", "))
			}
		}
	}
	if len(j.Platforms) > 0 || !l.runsNative() {
		return
	}
	j.Platforms = known
	if machine, ok := l.shippedMachine(); ok {
		j.Platforms = slices.DeleteFunc(known, func(name string) bool { return nativePlatforms()[name] != machine })
		if len(j.Platforms) == 0 {
			l.Wrong(f["command"], fmt.Sprintf("is built for the processor %s", machine), "build it for x86-64 or 64-bit Arm")
		}
	} else if len(packageKeys(f)) > 0 {
		j.Platforms = []string{environment.DefaultPlatform}
	}
}

// shippedMachine returns the processor of the units' executable, if the job ships one.
func (l *loader) shippedMachine() (elf.Machine, bool) {
	j := &l.spec.Job
	if !j.IsNative() || len(j.Args) == 0 {
		return 0, false
	}
	r, err := l.dir.open(path.Clean(j.Args[0]))
	if err != nil {
		return 0, false
	}
	defer r.Close()
	header, err := elf.NewFile(r)
	if err != nil {
		return 0, false
	}
	return header.Machine, true
}
