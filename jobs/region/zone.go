package region

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"time"
)

const zoneFolder = "/usr/share/zoneinfo"

var (
	utcName = regexp.MustCompile(`^:?(Etc/)?((UTC|UCT|GMT)([-+]?0)?|Universal|Zulu|Greenwich)?$`)
	// posixRule matches the start of a value such as CET-1CEST,M3.5.0,M10.5.0/3, which needs no database of zones.
	posixRule = regexp.MustCompile(`^([A-Za-z]{3,}|<[-+\w]+>)[-+]?\d`)
)

// IsUTC reports whether a value of TZ means UTC.
func IsUTC(zone string) bool { return utcName.MatchString(zone) }

// Zone returns the value of TZ that gives another computer the time zone of this process.
func Zone() (string, error) {
	zone, isSet := os.LookupEnv("TZ")
	if !isSet {
		return systemZone()
	} else if path := strings.TrimPrefix(zone, ":"); strings.HasPrefix(path, "/") {
		return zoneInFile(path, zoneFolder)
	}
	return zone, nil
}

// zoneInFile returns the name of the zone that a file links to, or of which it is a copy. If the database in a folder has no such zone,
// the result is the rule at the file's end, which describes only the present.
func zoneInFile(path, folder string) (zone string, _ error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) { // The C library then uses UTC.
		return "UTC", nil
	} else if err != nil {
		return "", err
	}
	target, _ := os.Readlink(path) // It is empty for a copy.
	if _, name, found := strings.Cut(cmp.Or(target, path), "zoneinfo/"); found {
		return strings.TrimPrefix(name, "posix/"), nil
	}
	for _, pattern := range []string{"[A-Z]*/*", "[A-Z]*/*/*"} {
		names, _ := fs.Glob(os.DirFS(folder), pattern) // The pattern is valid.
		for _, name := range names {
			if other, err := fs.ReadFile(os.DirFS(folder), name); err == nil && bytes.Equal(other, data) {
				return name, nil
			}
		}
	}
	lines := strings.Split(strings.TrimSuffix(string(data), "\n"), "\n")
	if zone = lines[len(lines)-1]; !posixRule.MatchString(zone) {
		return "", fmt.Errorf("%s describes no known time zone", path)
	}
	return zone, nil
}

// haveSameOffsets reports whether two values of TZ give the same local times throughout a year.
func haveSameOffsets(a, b string, year int) bool {
	first, firstErr := load(a)
	second, secondErr := load(b)
	if firstErr != nil || secondErr != nil {
		return false
	}
	for t := time.Date(year, time.January, 1, 0, 0, 0, 0, time.UTC); t.Year() == year; t = t.Add(time.Hour) {
		_, offset := t.In(first).Zone()
		if _, other := t.In(second).Zone(); other != offset {
			return false
		}
	}
	return true
}

func load(zone string) (*time.Location, error) {
	location, err := time.LoadLocation(strings.TrimPrefix(zone, ":"))
	if err == nil || !posixRule.MatchString(zone) {
		return location, err
	}
	// Go reads a rule only from the end of a TZif file (RFC 8536). This block has one unused type, and no transitions.
	block := "TZif2" + strings.Repeat("\x00", 34) + "\x01\x00\x00\x00\x01" + strings.Repeat("\x00", 7)
	return time.LoadLocationFromTZData(zone, []byte(block+block+"\n"+zone+"\n"))
}
