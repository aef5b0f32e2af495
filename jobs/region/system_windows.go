package region

import (
	"strings"
	"time"
	_ "time/tzdata" // Windows has no database of named zones.
	"unsafe"

	"github.com/thlib/go-timezone-local/tzlocal"
	"golang.org/x/sys/windows"
)

// Programs on Windows cannot load a zone or a locale that a variable names, so a PC has only its own.

func systemZone() (string, error) { return tzlocal.LocalTZ() }

func hasZone(zone string) bool {
	own, err := systemZone()
	return err == nil && haveSameOffsets(zone, own, time.Now().Year())
}

// UnitZone returns the value of TZ with which a unit on this computer gets a time zone. It is empty if TZ must not be set.
func UnitZone(zone string) string {
	if IsUTC(zone) { // The C library would take Etc/UTC for a zone with summer time.
		return "UTC"
	} else if hasZone(zone) {
		return ""
	}
	return zone
}

// SystemLocale returns the locale of programs for which no variable sets one, by its name on Linux. It is empty if that is unknown.
func SystemLocale() string {
	var name [85]uint16 // LOCALE_NAME_MAX_LENGTH
	get := windows.NewLazySystemDLL("kernel32.dll").NewProc("GetUserDefaultLocaleName")
	if length, _, _ := get.Call(uintptr(unsafe.Pointer(&name)), uintptr(len(name))); length <= 1 { //nolint:gosec // The call fills name.
		return ""
	}
	return strings.ReplaceAll(windows.UTF16ToString(name[:]), "-", "_") + ".UTF-8"
}

func installedLocales() ([]string, error) { return []string{SystemLocale()}, nil }
