package environment

import (
	"archive/zip"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"idlegrid/jobs/environment/internal/pypi"
	"idlegrid/jobs/lazy"
)

// wheelFileName captures the project, the version and the Python, ABI and platform tags.
var wheelFileName = lazy.Regexp(`^(\w[\w.]*)-(\d[\w.+!]*)(?:-\d[\w.]*)?-([\w.]+)-([\w.]+)-([\w.]+)\.whl$`)

type wheel struct {
	Package
	project, version         string
	pythons, abis, platforms []string // compatibility tags
}

func readWheel(path string) (wheel, error) {
	m := wheelFileName().FindStringSubmatch(filepath.Base(path))
	if m == nil {
		return wheel{}, &SolveError{
			Spec: path, Message: path + " is not named like a wheel",
			Hint: "keep the original name, such as tool-1.0-py3-none-any.whl; pip wheel builds a wheel from source",
		}
	}
	w := wheel{
		Package: Package{Name: m[0], Path: path}, project: pypi.Normalize(m[1]), version: m[2],
		pythons: strings.Split(m[3], "."), abis: strings.Split(m[4], "."), platforms: strings.Split(m[5], "."),
	}
	archive, err := zip.OpenReader(path)
	if err != nil {
		return wheel{}, &SolveError{Spec: path, Message: fmt.Sprintf("cannot read the wheel %s: %v", path, err), Hint: "download or build it again"}
	}
	defer archive.Close()
	w.Blob, err = hashFile(path)
	return w, err
}

// supports reports whether the wheel's tags allow it on a platform with the given CPython version.
func (w wheel) supports(platform, python string) bool {
	major, minor, _ := strings.Cut(minorVersion(python), ".")
	supportsPython := func(tag string) bool {
		if tag == "py"+major || tag == "cp"+major+minor {
			return true
		}
		// Pure Python and the stable ABI also work on later minor versions.
		oldest, ok := strings.CutPrefix(tag, "py"+major)
		if !ok && slices.Contains(w.abis, "abi3") {
			oldest, ok = strings.CutPrefix(tag, "cp"+major)
		}
		need, needErr := strconv.Atoi(oldest)
		have, haveErr := strconv.Atoi(minor)
		return ok && needErr == nil && haveErr == nil && need <= have
	}
	return slices.ContainsFunc(w.pythons, supportsPython) &&
		(slices.Contains(w.platforms, "any") || slices.ContainsFunc(w.platforms, platforms[platform].wheelTags.MatchString))
}

// selectWheels returns exactly one compatible wheel of each project, sorted by project.
func selectWheels(wheels []wheel, platform, python string) ([]wheel, error) {
	var selected []wheel
	for _, w := range wheels {
		if !w.supports(platform, python) {
			continue
		}
		if other := wheelOf(selected, w.project); other == nil {
			selected = append(selected, w)
		} else if other.Blob != w.Blob {
			return nil, &SolveError{Spec: w.Path, Message: fmt.Sprintf("both %s and %s provide %s", other.Path, w.Path, w.project), Hint: "remove one of them"}
		}
	}
	for _, w := range wheels {
		if wheelOf(selected, w.project) == nil {
			return nil, &SolveError{
				Spec: w.Path, Message: fmt.Sprintf("%s is not built for Python %s on %s", w.Name, minorVersion(python), platform),
				Hint: "get a matching wheel with: " + pipDownloadCommand(w.project+"=="+w.version, platform, python),
			}
		}
	}
	slices.SortFunc(selected, func(a, b wheel) int { return strings.Compare(a.project, b.project) })
	return selected, nil
}

func wheelOf(wheels []wheel, project string) *wheel {
	for i := range wheels {
		if wheels[i].project == project {
			return &wheels[i]
		}
	}
	return nil
}

func pipDownloadCommand(requirements, platform, python string) string {
	return fmt.Sprintf("pip download -d wheels --only-binary=:all: --python-version %s --platform %s %s",
		minorVersion(python), strings.Join(platforms[platform].pipTags, " --platform "), requirements)
}
