// Package region handles a job's time zone and locale: which ones the submitter has, and whether a PC has them too.
package region

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"idlegrid/jobs"
)

// ErrMissing is wrapped in the error of Needs.Check.
var ErrMissing = errors.New("this computer lacks the job's time zone or locale")

// localeVariables choose the locale unless LC_ALL is set.
var localeVariables = strings.Fields("LANG LC_COLLATE LC_CTYPE LC_MESSAGES LC_MONETARY LC_NUMERIC LC_TIME")

// IsVariable reports whether a variable chooses the time zone or the locale.
func IsVariable(name string) bool {
	return name == "TZ" || name == "LC_ALL" || slices.Contains(localeVariables, name)
}

// Needs are the time zone and the locales that a PC must have for a job. Every PC has UTC and the C locales, so those are left out.
type Needs struct {
	Zone    string
	Locales []string
}

// NeedsOf returns the needs of a program with some variables.
func NeedsOf(env map[string]string) (n Needs) {
	if !IsUTC(env["TZ"]) {
		n.Zone = env["TZ"]
	}
	names := localeVariables
	if env["LOCPATH"] != "" { // The job brings its own locales.
		return n
	} else if env["LC_ALL"] != "" {
		names = []string{"LC_ALL"}
	}
	for _, name := range names {
		if locale := env[name]; !IsC(locale) && !slices.Contains(n.Locales, locale) {
			n.Locales = append(n.Locales, locale)
		}
	}
	return n
}

// Describe names the needs, and the flags that remove them. Both are empty if there are none.
func (n Needs) Describe() (needs, flags string) {
	var names, repairs []string
	if n.Zone != "" {
		names, repairs = append(names, "the time zone "+n.Zone), append(repairs, "--env TZ=UTC")
	}
	if len(n.Locales) > 0 {
		names, repairs = append(names, "the locale "+strings.Join(n.Locales, " or ")), append(repairs, "--env LC_ALL=C.UTF-8")
	}
	if len(repairs) > 1 {
		repairs = append(repairs, "both")
	}
	return strings.Join(names, " or "), strings.Join(repairs, " or ")
}

// Check returns an error unless units on this computer can have the time zone and the locales.
func (n Needs) Check() error {
	if n.Zone != "" && hasZone(n.Zone) {
		n.Zone = ""
	}
	var lacking []string
	for _, locale := range n.Locales {
		if isInstalled, err := HasLocale(locale); err != nil {
			return fmt.Errorf("%w: cannot list its locales: %w", ErrMissing, err)
		} else if !isInstalled {
			lacking = append(lacking, locale)
		}
	}
	if needs, flags := (Needs{n.Zone, lacking}).Describe(); needs != "" {
		return jobs.WithHint(fmt.Errorf("%w: %s", ErrMissing, needs), "to run without it, pass %s", flags)
	}
	return nil
}

// HasLocale reports whether this computer has a locale.
func HasLocale(locale string) (bool, error) {
	installed, err := installedLocales()
	return IsC(locale) || slices.ContainsFunc(installed, func(other string) bool { return normalized(other) == normalized(locale) }), err
}

// IsC reports whether a locale is one of the default ones, which belong to no language.
func IsC(locale string) bool {
	return slices.Contains([]string{"", "C", "POSIX", "C.utf8"}, normalized(locale))
}

// normalized spells the encoding in a locale's name as glibc does.
func normalized(locale string) string {
	if language, encoding, found := strings.Cut(locale, "."); found {
		return language + "." + strings.ToLower(strings.ReplaceAll(encoding, "-", ""))
	}
	return locale
}
