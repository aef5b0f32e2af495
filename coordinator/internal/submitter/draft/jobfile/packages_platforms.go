package jobfile

import (
	"context"
	"debug/elf"
	"debug/pe"
	"fmt"
	"path"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/jobs/environment"
	"idlegrid/jobs/lazy"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/yamlfile"
)

const (
	linuxAMD64 = "linux-64"
	linuxARM64 = "linux-aarch64"
	// maxScriptScan is how much of a script is searched for Linux paths.
	maxScriptScan = 1 << 20
)

// linuxPath matches a path into a folder that exists only in the Linux sandbox.
var linuxPath = lazy.Regexp(`(^|["'=\s])/(in|out|work|tmp|env|checkpoint|dev)($|["'/\s])`)

// R and Node resolve paths through every parent folder, which the Windows sandbox denies. rOrNodePackage matches their packages'
// requirements and file names.
var (
	rOrNodeCommand = lazy.Regexp(`^(R|Rscript|node|npm|npx)$|\.([Rr]|[cm]?js)$`)
	rOrNodePackage = lazy.Regexp(`(?i)^(\S+::)?(r-|bioconductor-|(r|rpy2|nodejs)\b)`)
)

// platforms decides where native commands run: where job.yaml says, else where the executable or the packages do, else on
// any Linux.
func (l *packageLoader) platforms(f map[string]yamlfile.Field) {
	j, given := &l.spec.Job, f["platforms"]
	if given.Present() && l.requireNative(given) {
		known := []string{linuxAMD64, linuxARM64, manifest.WindowsPlatform}
		j.Platforms = slices.Compact(slices.Sorted(slices.Values(l.texts(given))))
		l.spec.givenPlatforms = j.Platforms
		for _, name := range j.Platforms {
			if !slices.Contains(known, name) {
				l.Wrong(given, fmt.Sprintf("has %q, where native commands cannot run", yamlfile.Clip(name)), "choose from "+strings.Join(known, ", "))
			}
		}
	}
	if !l.runsNative() {
		return
	}
	switch built, isBinary := l.executablePlatform(); {
	case isBinary && built == "":
		l.Wrong(f["command"], "is built for an unsupported processor", "build it for x86-64, or for Linux on 64-bit Arm")
	case isBinary && len(j.Platforms) > 0 && !slices.Equal(j.Platforms, []string{built}):
		l.Wrong(given, fmt.Sprintf("does not match %s, which runs only on %s", yamlfile.Clip(j.Args[0]), built), "remove this key")
	case isBinary:
		j.Platforms = []string{built}
	case len(j.Platforms) > 0:
	case len(packageKeys(f)) > 0:
		j.Platforms = []string{environment.DefaultPlatform}
	default:
		j.Platforms = []string{linuxAMD64, linuxARM64}
	}
}

// executablePlatform reports whether the units' command is a binary for one platform, and which; "" is an unsupported one.
func (l *packageLoader) executablePlatform() (platform string, isBinary bool) {
	j := &l.spec.Job
	if !j.IsNative() || len(j.Args) == 0 {
		return "", false
	}
	if r, err := l.dir.Open(l.inJobFolder(j.Args[0])); err == nil {
		defer r.Close()
		if header, err := elf.NewFile(r); err == nil {
			return map[elf.Machine]string{elf.EM_X86_64: linuxAMD64, elf.EM_AARCH64: linuxARM64}[header.Machine], true
		}
		if header, err := pe.NewFile(r); err == nil {
			return map[uint16]string{pe.IMAGE_FILE_MACHINE_AMD64: manifest.WindowsPlatform, pe.IMAGE_FILE_MACHINE_I386: manifest.WindowsPlatform}[header.Machine], true
		}
	}
	return manifest.WindowsPlatform, hasExeSuffix(j.Args[0])
}

func hasExeSuffix(name string) bool { return strings.EqualFold(path.Ext(name), ".exe") }

// looksPortable reports whether the command line and the shipped scripts are free of shells, executables, R, Node and
// Linux paths.
func (l *packageLoader) looksPortable() bool {
	j := &l.spec.Job
	command := j.Args
	if !j.IsNative() {
		command = j.Combine.Args
	}
	if command = calls.WithoutRunner(command); len(command) == 0 || calls.LanguageOfProgram(command[0]) == calls.Shell || strings.Contains(command[0], "/") || rOrNodeCommand().MatchString(command[0]) ||
		slices.ContainsFunc(command, linuxPath().MatchString) {
		return false
	}
	for name := range l.files.shared {
		if calls.HasScriptExtension(name) {
			if text, err := l.dir.Head(name, maxScriptScan); err != nil || linuxPath().Match(text) {
				return false
			}
		}
	}
	return true
}

// MayAddWindows reports whether the job leaves its platforms open, takes its programs from packages, shows no sign of needing
// Linux, and does not run on Windows yet.
func (s *Spec) MayAddWindows() bool {
	e := s.environment
	return e != nil && e.portable && !s.needsLinux && !e.hasROrNode() && !slices.Contains(s.Job.Platforms, manifest.WindowsPlatform)
}

// hasROrNode also finds indirect dependencies, once the packages are resolved.
func (e *specEnvironment) hasROrNode() bool {
	names := slices.Clone(e.request.Packages)
	for _, set := range e.sets {
		for _, p := range set.Packages {
			names = append(names, p.Name)
		}
	}
	return slices.ContainsFunc(names, rOrNodePackage().MatchString)
}

// AddWindows resolves the packages for Windows too, if MayAddWindows. After an error the job is unchanged.
func (s *Spec) AddWindows(ctx context.Context, o environment.Options) error {
	if !s.MayAddWindows() {
		return nil
	}
	e := s.environment
	request := e.request
	request.Platforms = append(slices.Clone(request.Platforms), manifest.WindowsPlatform)
	sets, err := environment.Resolve(ctx, request, o)
	if err == nil {
		e.request, e.sets, s.Job.Platforms = request, sets, request.Platforms
	}
	return err
}
