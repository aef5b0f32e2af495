package environment

import (
	"fmt"
	"slices"
	"strings"

	"idlegrid/jobs/lazy"
	"idlegrid/jobs/notice"
)

var (
	// exportedSpec captures name=version=build and name=version, as conda env export writes them.
	exportedSpec = lazy.Regexp(`^([\w.+-]+)=([\w.+!]+)(?:=([\w.+]+))?$`)
	// systemPackage matches the runtime libraries that conda adds for one operating system.
	systemPackage = lazy.Regexp(`^(vc|vc\d+_runtime|vcomp\d+|vs\d+_runtime|ucrt|m2w64-.*|msys2-.*|libwinpthread|pthreads-win32|` +
		`pywin32|pywinpty|winpty|win_inet_pton|wincertstore|icc_rt|intel-openmp|libintl|appnope|libcxx|llvm-openmp|pyobjc-.*|` +
		`_libgcc_mutex|_openmp_mutex|ld_impl_.*|libgcc(-ng)?|libstdcxx(-ng)?|libgfortran.*|libgomp|libnsl|libuuid|libxcrypt)$`)
	// libraryName matches common libraries, and the packages that tie Anaconda's numpy to MKL.
	libraryName = lazy.Regexp(`^(mkl.*|blas|openssl|sqlite|tk|xz|zlib|icu|ca-certificates|lib(ffi|png|tiff|xml2|curl|zlib|sqlite))$`)
	// languageBuild matches the build strings of packages for Python and R.
	languageBuild = lazy.Regexp(`(^|_)(py|np\d|r\d)`)
)

const exportHint = "list only the packages that the job uses: conda env export --from-history"

// strictness is how much of an exported pin is still asked for.
type strictness int

const (
	exactBuild strictness = iota
	sameVersion
	sameMinorVersion
	anyVersion
	leftOut
)

// pin is one entry of an export.
type pin struct {
	spec, name, version, build string
	strictness                 strictness
}

// export is the output of conda env export. It names the builds of one operating system, and often of Anaconda's own channel, so
// its pins are loosened until conda-forge can meet them.
type export []pin

// parseExport returns nil unless specs look exported: all pinned, with a system library among them.
func parseExport(specs []string) export {
	var e export
	system := 0
	for _, spec := range specs {
		m := exportedSpec().FindStringSubmatch(spec)
		if spec == "pip" { // condaSpecs adds it for wheels and pip entries.
			e = append(e, pin{spec: spec, name: spec, strictness: anyVersion})
			continue
		} else if m == nil {
			return nil
		}
		e = append(e, pin{spec: spec, name: specName(spec), version: m[2], build: m[3]})
		if systemPackage().MatchString(specName(spec)) {
			system++
		}
	}
	if system == 0 || system == len(e) {
		return nil
	}
	return e
}

func (e export) specs() []string {
	var specs []string
	for _, p := range e {
		if p.strictness != leftOut {
			specs = append(specs, p.specAt(p.strictness))
		}
	}
	return specs
}

func (e export) isExact() bool {
	return slices.ContainsFunc(e, func(p pin) bool { return p.strictness == exactBuild })
}

// loosen gives up as little as it can to get past a conflict, and reports whether anything was left to give up. Builds and system
// libraries go first, then pins that do not exist and those of native software. The packages that scripts import are loosened only
// if the solver names them.
func (e export) loosen(c *conflict) bool {
	if e.isExact() {
		e.loosenTo(leftOut, func(p pin) bool { return systemPackage().MatchString(p.name) })
		e.loosenTo(sameVersion, func(pin) bool { return true })
		return true
	}
	changed := e.loosenOneStep(func(p pin) bool { return c.isMissing(p.name) })
	if len(c.blamed) > len(c.missing) {
		// The solver is slow to find conflicts and reveals only a few at a time. Most are between libraries, so those all go at once.
		changed = e.loosenTo(leftOut, pin.isLibrary) || changed
		changed = e.loosenTo(anyVersion, pin.isNative) || changed
		changed = e.loosenTo(sameMinorVersion, pin.isLanguage) || changed
	}
	isPinnedPackage := func(p pin) bool { return !p.isLanguage() && p.strictness < anyVersion }
	return changed ||
		e.loosenOneStep(func(p pin) bool { return c.blames(p.name) && isPinnedPackage(p) }) ||
		e.loosenOneStep(func(p pin) bool { return c.mentions(p.name) && isPinnedPackage(p) }) ||
		e.loosenOneStep(func(p pin) bool { return c.mentions(p.name) && p.isNative() }) ||
		e.loosenOneStep(func(p pin) bool { return c.blames(p.name) })
}

func (e export) loosenTo(s strictness, selected func(pin) bool) (changed bool) {
	for i, p := range e {
		if selected(p) && p.strictness < s {
			e[i].strictness, changed = s, true
		}
	}
	return changed
}

// loosenOneStep keeps the language's minor version, and pip for the wheels.
func (e export) loosenOneStep(selected func(pin) bool) (changed bool) {
	for i, p := range e {
		next := p.strictness + 1
		if p.specAt(next) == p.specAt(p.strictness) {
			next++ // The version has only two numbers.
		}
		isNeeded := p.isLanguage() && next > sameMinorVersion || p.name == "pip" && next == leftOut
		if selected(p) && next <= leftOut && !isNeeded {
			e[i].strictness, changed = next, true
		}
	}
	return changed
}

func (p pin) specAt(s strictness) string {
	switch s {
	case exactBuild:
		return p.spec
	case sameVersion:
		return p.name + "=" + p.version
	case sameMinorVersion:
		return p.name + "=" + minorVersion(p.version)
	case anyVersion:
		return p.name
	default:
		return ""
	}
}

func (p pin) isLanguage() bool { return isLanguage(p.name) }

// isNative reports whether the package is a program or library that is not built for Python or R. Only its build tells.
func (p pin) isNative() bool {
	return p.build != "" && !p.isLanguage() && !languageBuild().MatchString(p.build)
}

// isLibrary reports whether scripts use the package only through others, which bring it back if it is left out.
func (p pin) isLibrary() bool {
	return libraryName().MatchString(p.name) || p.isNative() && strings.HasPrefix(p.name, "lib")
}

// reportExport says how a solution differs from the export that was asked for.
func (r *resolver) reportExport(platform string, packages []lockedPackage) {
	var changed, omitted []string
	for _, p := range parseExport(r.specs) {
		switch version := versionOf(packages, p.name); {
		case systemPackage().MatchString(p.name), p.version == "":
		case version == "":
			omitted = append(omitted, p.name)
		case !strings.HasPrefix(version+".", p.version+"."):
			changed = append(changed, fmt.Sprintf("%s %s (exported %s)", p.name, version, p.version))
		}
	}
	r.logList(notice.MayDiffer.Newf, "on "+platform+", these exported packages are left out", omitted)
	r.logList(notice.MayDiffer.Newf, "other versions than the exported ones are used on "+platform, changed)
}

// checkExportIsComplete refuses a solution that lacks an exported package which the default platform has. The job may need it.
func (r *resolver) checkExportIsComplete(platform string, packages, reference []lockedPackage) error {
	e := parseExport(r.specs)
	i := slices.IndexFunc(e, func(p pin) bool {
		return !systemPackage().MatchString(p.name) && versionOf(packages, p.name) == "" && versionOf(reference, p.name) != ""
	})
	if i < 0 {
		return nil
	}
	return &SolveError{Spec: e[i].spec, Message: fmt.Sprintf("cannot install %s on %s", e[i].name, platform), Hint: exportHint}
}
