package software

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/condaenv"
	"idlegrid/coordinator/internal/submitter/pythonenv"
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
	o[normalized(d.Name)] = ownVersion{known.version, !isInstaller, known.isFromPip || d.IsFromPip && !isInstaller}
}

// addChoice adds the dependencies that a venv inherits from its base installation.
func (o ownVersions) addChoice(c *pythonenv.Choice) {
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
	heading := "software"
	if dirs := environmentDirs(brought); len(dirs) > 0 {
		heading += " from " + strings.Join(dirs, " and ")
		for _, name := range slices.Sorted(maps.Keys(set.Versions)) {
			if own := s.own.of(name); (own.isImportable || name == "python") && own.differs(set.Versions[name]) && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	if items := slices.Concat(ofPCs, s.own.describe(names, set.Versions)); len(items) > 0 {
		s.Notify(notice.Infof("%s: %s", heading, strings.Join(items, ", ")))
	}
}

func (o ownVersions) describe(names []string, versions map[string]string) (items []string) {
	for i, name := range names {
		if own := o.of(name); own.differs(versions[name]) {
			items = append(items, fmt.Sprintf("%s %s (you have %s)", name, versions[name], own.version))
		} else if i < maxShownEqual {
			items = append(items, name+" "+versions[name])
		}
	}
	if more := len(names) - len(items); more > 0 {
		items = append(items, fmt.Sprintf("and %d more", more))
	}
	return items
}
