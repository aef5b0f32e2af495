package results

import (
	"fmt"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// unitFolder returns the folder of a unit, relative to DIR. It is the same however many units there are: a job may get more.
func unitFolder(unit uint64) string { return path.Join(unitsFolder, fmt.Sprintf("%06d", unit)) }

// UnitDir returns the absolute path of a unit's folder.
func (f *Folder) UnitDir(unit uint64) string {
	return filepath.Join(f.dir, filepath.FromSlash(unitFolder(unit)))
}

// unitOf returns the unit of the job whose folder has that name.
func (f *Folder) unitOf(name string) (uint64, bool) {
	unit, err := strconv.ParseUint(name, 10, 64)
	return unit, err == nil && unit < f.job.Units && unitFolder(unit) == path.Join(unitsFolder, name)
}

func isNumber(name string) bool {
	return name != "" && strings.Trim(name, "0123456789") == ""
}

const forbiddenOnWindows = `<>:"|?*`

// windowsName reports whether Windows takes a name for an ordinary file of that very name: no device, no
// alternate stream, nothing that it cuts off.
func windowsName(name string) bool {
	if strings.ContainsAny(name, forbiddenOnWindows) || strings.TrimRight(name, ". ") != name {
		return false
	}
	for _, c := range []byte(name) {
		if c < ' ' {
			return false
		}
	}
	stem, _, _ := strings.Cut(strings.ToUpper(name), ".")
	stem = strings.TrimRight(stem, " ")
	switch stem {
	case "CON", "PRN", "AUX", "NUL", "CONIN$", "CONOUT$", "CLOCK$":
		return false
	}
	for _, device := range []string{"COM", "LPT"} {
		port, is := strings.CutPrefix(stem, device)
		if is && utf8.RuneCountInString(port) == 1 && strings.ContainsAny(port, "0123456789¹²³") {
			return false
		}
	}
	return true
}

// PathKey returns a string that is equal for paths that this system treats as the same.
func (f *Folder) PathKey(name string) string {
	if f.System == "windows" || f.System == "darwin" {
		return strings.ToUpper(norm.NFD.String(name))
	}
	return name
}

// OwnNames returns the files and folders that this package keeps in a results folder.
func OwnNames() []string { return []string{unitsFolder, combinedFolder, indexFile, jobFile, lockFile} }
