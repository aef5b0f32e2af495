package quantity

import (
	"strings"
	"time"

	"idlegrid/jobs/lazy"
)

const day = 24 * time.Hour

var (
	durationTerm = lazy.Regexp(`^(` + numberPattern + `) ?([a-zA-Z]+)(?:, | )?`)
	// clock matches hours:minutes:seconds, optionally after days and a dash, as batch schedulers write it.
	clock      = lazy.Regexp(`^(?:(\d+)-)?(\d+):([0-5]\d):([0-5]\d(?:\.\d+)?)$`)
	shortClock = lazy.Regexp(`^0?(\d{1,4}):([0-5]\d)$`)
)

// ParseDuration parses everything that time.ParseDuration does, and also 30min, 2 hours, 1d 12h, 01:30:00 and 2-12:00:00.
func ParseDuration(text string) (time.Duration, error) {
	text = normalizeSpaces(text)
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	if m := shortClock().FindStringSubmatch(text); m != nil {
		return 0, ambiguous(m[1]+"h"+m[2]+"m", m[1]+"m"+m[2]+"s")
	}
	if number().MatchString(text) {
		return 0, ambiguous(text+"s, "+text+"m, "+text+"h", text+"d")
	}
	return sumTerms(clock().ReplaceAllString(text, "0${1}d${2}h${3}m${4}s"))
}

func sumTerms(text string) (total time.Duration, err error) {
	for {
		m := durationTerm().FindStringSubmatch(text)
		if m == nil || durationUnit(m[2]) == 0 {
			return 0, expected("a duration such as 90s, 10m, 2h or 01:30:00")
		}
		term, err := scale(m[1], int64(durationUnit(m[2])))
		if err != nil {
			return 0, err
		}
		if total += time.Duration(term); total < 0 {
			return 0, errTooLarge
		}
		if text = text[len(m[0]):]; text == "" {
			return total, nil
		}
	}
}

// durationUnit returns 0 for an unknown unit, and for M, which can mean months.
func durationUnit(name string) time.Duration {
	if name == "M" {
		return 0
	}
	switch strings.ToLower(name) {
	case "ms", "msec", "millisecond", "milliseconds":
		return time.Millisecond
	case "s", "sec", "secs", "second", "seconds":
		return time.Second
	case "m", "min", "mins", "minute", "minutes":
		return time.Minute
	case "h", "hr", "hrs", "hour", "hours":
		return time.Hour
	case "d", "day", "days":
		return day
	case "w", "week", "weeks":
		return 7 * day
	}
	return 0
}
