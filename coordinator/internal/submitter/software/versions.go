package software

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/condaenv"
	"idlegrid/coordinator/internal/submitter/pythonenv"
	"idlegrid/coordinator/internal/submitter/rlibrary"
	"idlegrid/jobs/environment"
	"idlegrid/jobs/notice"
)

// maxShownEqual bounds the packages in the line of versions. Those that differ from the user's are always shown.
const maxShownEqual = 12

// ownVersions has the user's software, by normalized package name.
type ownVersions map[string]ownVersion

type ownVersion struct {
	version string
	// isImportable is set for packages of Python and R. Other dependencies are libraries, whose versions would only fill the line.
	isImportable bool
	isFromPip    bool
	// locked is the version in renv's lock file, if that has the package.
	locked string
	// origin is set if the package is not from a public index, so that conda-forge's package of that name may be other code.
	origin string
}

var nameSeparators = strings.NewReplacer("_", "-", ".", "-")

func normalized(name string) string { return nameSeparators.Replace(strings.ToLower(name)) }

func (o ownVersions) of(name string) ownVersion { return o[normalized(name)] }

// add records a version, unless it is unknown.
func (o ownVersions) add(name, version string) {
	if version != "" {
		o[normalized(name)] = ownVersion{version: version, isImportable: strings.HasPrefix(name, "r-")}
	}
}

// addR replaces the versions that a conda environment has recorded, because R may load the packages from another library.
func (o ownVersions) addR(r *rlibrary.Installation) {
	locked := cmp.Or(r.Locked, &rlibrary.Installation{})
	o["r-base"] = ownVersion{version: cmp.Or(r.Version, o["r-base"].version), isImportable: true, locked: locked.Version}
	for name, p := range r.Packages {
		key := normalized(rlibrary.CondaName(name))
		if isFromConda := o[key].version == p.Version; isFromConda && p.Origin == rlibrary.LocalBuild { // Not all of those are from CRAN.
			p.Origin = ""
		}
		o[key] = ownVersion{version: p.Version, isImportable: true, locked: locked.Packages[name].Version, origin: p.Origin}
	}
}

func (o ownVersions) addConda(e *condaenv.Environment) {
	for _, name := range e.Names() {
		if o.of(name).version == "" {
			o.add(name, e.Version(name))
		}
	}
}

// namesakes are Python packages whose names mean other software in conda.
var namesakes = strings.Fields("tzdata graphviz ffmpeg pandoc jq sox tesseract ghostscript xxhash zstd blosc brotli")

// addPython accepts nil.
func (o ownVersions) addPython(e *pythonenv.Environment) error {
	if e == nil {
		return nil
	}
	installed, err := e.Installed()
	for _, d := range installed {
		o.addDistribution(d)
	}
	return err
}

func (o ownVersions) addDistribution(d pythonenv.Distribution) {
	if slices.Contains(namesakes, d.Name) {
		d.Name = "python-" + d.Name
	}
	known := o.of(d.Name)
	if known.version == "" || d.IsFromPip { // Otherwise conda's spelling of the version is the one to compare.
		known.version = d.Version
	}
	isInstaller := slices.Contains([]string{"pip", "setuptools", "wheel"}, d.Name)
	known.isImportable, known.isFromPip = !isInstaller, known.isFromPip || d.IsFromPip && !isInstaller
	if d.IsFromURL {
		known.origin = "a folder, file or repository"
	}
	o[normalized(d.Name)] = known
}

// addChoice adds the dependencies that a venv inherits from its base installation. The discovery has already sent or named the packages
// that pip has not taken from an index.
func (o ownVersions) addChoice(c *pythonenv.Choice) {
	for name, v := range o {
		if v.isFromPip {
			v.origin = ""
			o[name] = v
		}
	}
	for name, version := range c.Unpinned {
		o.addDistribution(pythonenv.Distribution{Name: name, Version: version})
	}
}

func (o ownVersions) hasPipPackages() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(o)), func(v ownVersion) bool { return v.isFromPip })
}

// differs ignores zeros at the end, so that 1.0 equals 1.0.0.
func (v ownVersion) differs(version string) bool {
	short, long := min(v.version, version), max(v.version, version)
	rest, isPrefix := strings.CutPrefix(long, short)
	return v.version != "" && (!isPrefix || strings.ReplaceAll(rest, ".0", "") != "")
}

// reportVersions prints the software that the units will run. brought has the programs that the rules have added to the set.
func (s *survey) reportVersions(set environment.Set, brought []program) {
	var names, ofPCs []string
	for _, p := range s.programs {
		switch {
		case len(p.packages) == 0 || slices.Contains(names, p.packages[0]):
		case set.Versions[p.packages[0]] != "":
			names = append(names, p.packages[0])
		case p.origin == fromTable && s.own.of(p.packages[0]).version != "":
			ofPCs = append(ofPCs, fmt.Sprintf("the PCs' own %s (you have %s)", p.name, s.own.of(p.packages[0]).version))
		}
	}
	names = append(names, slices.DeleteFunc(slices.Clone(set.Requested), func(name string) bool { return slices.Contains(names, name) })...)
	heading, dirs := "software", environmentDirs(brought)
	if len(dirs) > 0 {
		heading += " from " + strings.Join(dirs, " and ")
	}
	s.noteOtherPython(set)
	if len(dirs) > 0 || s.ProjectFile != "" {
		for _, name := range slices.Sorted(maps.Keys(set.Versions)) {
			if own := s.own.of(name); (own.isImportable || name == "python") && own.differs(set.Versions[name]) && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	items := strings.Join(slices.Concat(ofPCs, s.own.describe(names, set.Versions)), ", ")
	if dir := s.environmentThatDisagrees(); dir != "" {
		s.Notify(notice.MayDiffer.Newf("%s gives other versions than %s has, unless you pin yours there: %s", s.ProjectFile, dir, items))
	} else if items != "" {
		s.Notify(notice.Infof("%s: %s", heading, items))
	}
}

// environmentThatDisagrees returns the folder of the active Python environment if a project's file, which the user has not chosen, gives
// the job another version of a package that it lists.
func (s *survey) environmentThatDisagrees() string {
	differs := func(name string) bool {
		own := s.own.of(name)
		return own.isImportable && !strings.HasPrefix(name, "r-") && own.differs(s.listed.Versions[name])
	}
	active := s.activePython()
	if s.ProjectFile == "" || active == nil || !slices.ContainsFunc(s.listed.Requested, differs) {
		return ""
	}
	return active.Dir
}

// noteOtherPython records the minor version of the active venv's Python if the job gets another one. Patch versions would only fill the line.
func (s *survey) noteOtherPython(set environment.Set) {
	if active := s.activePython(); active != nil && s.own.of("python").version == "" {
		if minor := active.Version(); !strings.HasPrefix(set.Versions["python"], minor+".") {
			s.own.add("python", minor)
		}
	}
}

// activePython returns the environment of the job's interpreter or entry points, or nil.
func (s *survey) activePython() *pythonenv.Environment {
	if i := slices.IndexFunc(s.programs, func(p program) bool { return p.python != nil }); i >= 0 {
		return s.programs[i].python
	}
	return nil
}

func (o ownVersions) describe(names []string, versions map[string]string) (items []string) {
	for i, name := range names {
		var others []string
		own := o.of(name)
		if own.differs(versions[name]) {
			others = append(others, "you have "+own.version)
		}
		if own.locked != "" && own.differs(own.locked) {
			others = append(others, rlibrary.LockFile+" has "+own.locked)
		}
		if len(others) > 0 {
			items = append(items, fmt.Sprintf("%s %s (%s)", name, versions[name], strings.Join(others, ", ")))
		} else if i < maxShownEqual {
			items = append(items, name+" "+versions[name])
		}
	}
	if more := len(names) - len(items); more > 0 {
		items = append(items, fmt.Sprintf("and %d more", more))
	}
	return items
}
