package jobfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	goversion "go/version"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/coordinator/internal/submitter/standin"
	"idlegrid/jobs"
	"idlegrid/jobs/environment"
	"idlegrid/jobs/jobdir"
	"idlegrid/jobs/lazy"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/upload"
	"idlegrid/jobs/yamlfile"
)

// ActiveEnvironment is the value of the key environment that asks for the user's installed packages.
const ActiveEnvironment = "active"

// packageLoader reads the job's packages and platforms.
type packageLoader struct {
	*keyReader
	files *fileSet
}

// specEnvironment is a job's package requirements and, once resolved, its packages.
type specEnvironment struct {
	request  environment.Request
	places   map[string]yamlfile.Problem // where each requirement is written; "": the requirements as a whole
	sets     []environment.Set
	wheels   []Source // those that the environment file names
	portable bool     // see Spec.MayAddWindows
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
		return yamlfile.Problems{p}
	}
	return err
}

// Packages returns the job's requirements and, after ResolvePackages, their solution for each platform. The caller must not change them.
func (s *Spec) Packages() (environment.Request, []environment.Set) {
	if s.environment == nil {
		return environment.Request{}, nil
	}
	return s.environment.request, s.environment.sets
}

// limitedPython matches a conda spec that chooses a version of Python, or an upper bound for it, whose minor version it captures.
var limitedPython = lazy.Regexp(`^(?:\S+::)?python(?:(?:==?| +=*)\d| *~=|(?:[ >!].*)?<=? *(\d+(?:\.\d+)?))`)

// PinPython gives the Python packages of EnvironmentFile a minor version of Python, unless the job chooses one. It returns the specs that
// it has added.
func (s *Spec) PinPython(version string) []string {
	request, _ := s.Packages()
	hasPython := len(request.Pip)+len(request.Wheels) > 0 || slices.ContainsFunc(request.Packages, func(spec string) bool { return strings.HasPrefix(spec, "python") })
	choosesAnother := func(spec string) bool {
		match := limitedPython().FindStringSubmatch(spec)
		return match != nil && (match[1] == "" || goversion.Compare("go"+version, "go"+match[1]) >= 0)
	}
	if version == "" || !hasPython || slices.ContainsFunc(request.Packages, choosesAnother) {
		return nil
	}
	s.environment.request.Packages = append(s.environment.request.Packages, "python="+version)
	return []string{"python=" + version}
}

// Build is that of upload.Recipe, with the packages that ResolvePackages has found.
func (s *Spec) Build(submitter jobs.KeyID, now time.Time) (*upload.Build, error) {
	r := s.Recipe
	_, sets := s.Packages()
	if s.environment != nil && len(sets) == 0 {
		return nil, jobs.Errorf(jobs.Invalid, "job %s has packages: call Spec.ResolvePackages before Build", s.Job.Name)
	}
	for _, set := range sets {
		r.Job.PrivatePackages = r.Job.PrivatePackages || set.Private
		for _, name := range slices.Compact(slices.Sorted(slices.Values(s.Followed.StandIns))) {
			p, err := standin.Package(name)
			if err != nil {
				return nil, err
			}
			set.Packages = append(slices.Clip(set.Packages), p)
		}
		for i, p := range set.Packages {
			file := upload.LocalFile(p.Path, p.Blob)
			file.Public = !set.Private && !strings.HasSuffix(p.Name, ".whl")
			r.PackageFiles = append(r.PackageFiles, upload.PackageFile{Path: fmt.Sprintf("%s%05d/%s", manifest.PackageFolder(set.Platform), i, p.Name), File: file})
		}
	}
	if slices.Contains(r.Job.Platforms, manifest.WindowsPlatform) { // Windows cannot start the stand-ins, which are shell scripts.
		if r.Job.Args = calls.WithoutRunner(r.Job.Args); r.Job.Combine != nil {
			r.Job.Combine = &manifest.Combine{Native: r.Job.Combine.Native, Args: calls.WithoutRunner(r.Job.Combine.Args)}
		}
	}
	return r.Build(submitter, now)
}

// WithPackages returns the job with other packages, without reading its commands and files again. The packages are not
// resolved yet.
func (s *Spec) WithPackages(p PackageList, name string) (*Spec, error) {
	dir, err := jobdir.Open(s.Dir, s.Allowed)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	changed := *s
	changed.Job.Platforms, changed.environment, changed.Notes = nil, nil, nil
	keys := &keyReader{Reader: &yamlfile.Reader{File: name}, dir: dir, spec: &changed}
	l := packageLoader{keys, &fileSet{keyReader: keys, shared: map[string]string{}}}
	for _, input := range s.Inputs {
		if !s.Implicit[input] {
			l.files.shared[input] = "inputs"
		}
	}
	fields, _ := l.Fields(yamlfile.Field{Node: nodeOf(append(p.keys(), withoutEmpty([]key{{"command", s.Job.Args}, {"platforms", s.givenPlatforms}})...))}, Keys())
	if l.load(fields); len(l.Problems) > 0 {
		return nil, l.Problems.Sorted()
	}
	isRepeated := func(note string) bool { return slices.Contains(changed.Notes, note) }
	changed.Notes = append(changed.Notes, slices.DeleteFunc(slices.Clone(s.Notes), isRepeated)...)
	return &changed, nil
}

// packageKeys returns those of the keys that give a job an environment.
func packageKeys(f map[string]yamlfile.Field) []yamlfile.Field {
	return slices.DeleteFunc([]yamlfile.Field{f["packages"], f["environment"], f["wheels"]}, func(f yamlfile.Field) bool { return !f.Present() })
}

func (l *packageLoader) load(f map[string]yamlfile.Field) {
	l.platforms(f)
	given := packageKeys(f)
	if len(given) == 0 || !l.requireNative(given[0]) {
		return
	}
	e := &specEnvironment{places: map[string]yamlfile.Problem{"": l.placeOf(given[0])}}
	if file := f["environment"]; file.Present() && file.Node.GetToken().Value == ActiveEnvironment {
		if l.spec.EnvironmentFile = ActiveEnvironment; len(given) > 1 {
			l.Wrong(file, "cannot be "+ActiveEnvironment+" together with packages or wheels", "install those in your environment instead")
		}
	} else if file.Present() {
		l.environmentFile(file, e)
	}
	for _, item := range l.oneOrMany(f["packages"]) {
		if spec, ok := l.Text(item); ok {
			e.request.Packages, e.places[spec] = append(e.request.Packages, spec), l.placeOf(item)
		}
	}
	for _, item := range l.oneOrMany(f["wheels"]) {
		if pattern, ok := l.path(item); ok {
			for _, name := range l.files.match(item, pattern) {
				wheel := l.localPath(name)
				e.request.Wheels, e.places[wheel] = append(e.request.Wheels, wheel), l.placeOf(item)
			}
		}
	}
	if len(e.request.Packages)+len(e.request.Wheels)+len(e.request.Pip) > 0 {
		e.request.Platforms = l.spec.Job.Platforms
		e.portable = !f["platforms"].Present() && l.looksPortable()
		l.spec.environment = e
	}
}

// wheelSources describes the wheels at some local paths. Resolving the packages reports those that cannot be read.
func (l *packageLoader) wheelSources(paths []string) (sources []Source) {
	for _, local := range slices.Compact(slices.Sorted(slices.Values(paths))) {
		if info, err := os.Stat(local); err == nil {
			sources = append(sources, Source{l.nameOf(local), info.Size(), asNamed, l.nameOf(local)})
		}
	}
	return sources
}

// nameOf returns a local path with slashes, and relative to the job's folder if possible.
func (l *packageLoader) nameOf(local string) string {
	if relative, err := filepath.Rel(l.dir.Path, local); err == nil {
		local = relative
	}
	return filepath.ToSlash(local)
}

func (l *packageLoader) environmentFile(f yamlfile.Field, e *specEnvironment) {
	name, text, ok := l.readFile(f, environment.MaxFileSize)
	if !ok {
		return
	}
	var err error
	e.request, err = environment.ParseFiles(l.localPath(name), text, l.includedFile)
	if problems, ok := errors.AsType[yamlfile.Problems](err); ok {
		l.Problems = append(l.Problems, problems...)
	} else if err != nil {
		l.Wrong(f, err.Error(), jobs.HintOf(err))
	}
	for spec, at := range e.request.Positions {
		e.places[spec] = yamlfile.Problem{File: cmp.Or(e.request.IncludedFrom[spec], l.localPath(name)), Line: at.Line, Column: at.Column}
	}
	e.wheels = l.wheelSources(e.request.Wheels)
	l.spec.Notes, l.spec.EnvironmentFile = append(l.spec.Notes, e.request.Notes...), name
	if l.files.shared[name] != "" && e.request.HasCredentials() {
		l.spec.Notices = append(l.spec.Notices, notice.Warningf("%s holds a login and is sent to the PCs as an input: move the login to micromamba auth login", name))
	}
}

// includedFile reads a file that the environment file names. Like that, it must be in the job's folder.
func (l *packageLoader) includedFile(local string) ([]byte, error) {
	name, err := jobdir.CleanPath(l.nameOf(local))
	if err != nil {
		return nil, err
	}
	data, err := l.dir.Read(name, environment.MaxFileSize)
	if err != nil && !jobdir.IsOutsideLink(err) {
		return nil, jobs.WithHint(err, "the path is relative to the file that names it, and must stay in the job's folder")
	}
	return data, err
}
