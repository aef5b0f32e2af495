package quantity

import (
	"strings"

	"idlegrid/jobs/lazy"
)

var (
	size    = lazy.Regexp(`^(` + numberPattern + `) ?(?i:([kmgt])i?(?:b|bytes?)?|b|bytes?)$`)
	bitRate = lazy.Regexp(`^(` + numberPattern + `) ?([kKmMgG])(?:(?i:bits?/s)|bps)$`)
	// unclearRate matches Mb/s, which people write for both megabits and megabytes.
	unclearRate = lazy.Regexp(`^(` + numberPattern + ` ?[kKmMgG])b/s$`)
)

// ParseSize returns the bytes in a size such as 512M, 2GB, 2Gi or 1.5 GiB. All units are powers of 1024, as they are for
// memory everywhere and for disks on Windows. Only 0 needs no unit.
func ParseSize(text string) (int64, error) {
	text = normalizeSpaces(text)
	switch m := size().FindStringSubmatch(text); {
	case m != nil:
		return scale(m[1], 1<<(10*strings.Index(" kmgt", strings.ToLower(m[2]))))
	case text == "0":
		return 0, nil
	case number().MatchString(text):
		return 0, ambiguous(text+"MiB", text+"GiB")
	}
	return 0, expected("a size such as 512MiB or 2GB")
}

// ParseRate returns the bytes per second in a rate such as 8MiB/s or 100Mbit/s. Bit rates use powers of 1000.
func ParseRate(text string) (int64, error) {
	text = normalizeSpaces(text)
	if m := bitRate().FindStringSubmatch(text); m != nil {
		return scale(m[1], map[string]int64{"k": 1e3, "m": 1e6, "g": 1e9}[strings.ToLower(m[2])]/8)
	}
	if m := unclearRate().FindStringSubmatch(text); m != nil {
		return 0, ambiguous(m[1]+"B/s", m[1]+"bit/s")
	}
	if amount, ok := strings.CutSuffix(strings.ToLower(text), "/s"); ok && size().MatchString(amount) || text == "0" {
		return ParseSize(amount)
	}
	return 0, expected("a rate such as 8MiB/s or 100Mbit/s")
}
