//go:build !windows

package region

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

func systemZone() (string, error) { return zoneInFile("/etc/localtime", zoneFolder) }

func hasZone(zone string) bool {
	name := strings.TrimPrefix(strings.TrimPrefix(zone, ":"), zoneFolder+"/")
	info, err := os.Stat(filepath.Join(zoneFolder, name))
	return posixRule.MatchString(zone) || filepath.IsLocal(name) && err == nil && info.Mode().IsRegular()
}

// UnitZone returns the value of TZ with which a unit on this computer gets a time zone.
func UnitZone(zone string) string { return zone }

// SystemLocale returns the locale of programs for which no variable sets one.
func SystemLocale() string { return "" }

func installedLocales() ([]string, error) {
	list, err := exec.Command("/usr/bin/locale", "-a").Output() //nolint:noctx // It only lists a folder.
	return strings.Fields(string(list)), err
}
