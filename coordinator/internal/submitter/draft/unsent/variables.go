package unsent

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/jobs/region"
)

// Environment holds variables by name.
type Environment map[string]string

// CurrentEnvironment returns this process's variables. If LANG is not set, it has the system's locale.
func CurrentEnvironment() Environment {
	env := parseEnvironment(os.Environ())
	if locale := region.SystemLocale(); locale != "" && !env.has("LANG") {
		env.Set("LANG", locale)
	}
	return env
}

// parseEnvironment reads entries such as those of os.Environ.
func parseEnvironment(entries []string) Environment {
	env := Environment{}
	for _, entry := range entries {
		name, value, _ := strings.Cut(entry, "=")
		env.Set(name, value)
	}
	return env
}

func environmentKey(name string) string {
	if runtime.GOOS == "windows" {
		return strings.ToUpper(name)
	}
	return name
}

// Set adds a variable.
func (e Environment) Set(name, value string) { e[environmentKey(name)] = value }

func (e Environment) has(name string) bool {
	_, isSet := e.lookup(name)
	return isSet
}

func (e Environment) lookup(name string) (value string, isSet bool) {
	value, isSet = e[environmentKey(name)]
	return value, isSet
}

// providedVariables have a suitable value of their own in a unit, or only tune a program.
var providedVariables = []string{"PATH", "PWD", "OLDPWD", "HOME", "TMPDIR", "TMP", "TEMP", "SHELL", "SHLVL", "TERM", "IFS", "_", "CONDA_PREFIX", "GDAL_CACHEMAX"}

func (f *finder) checkVariable(m mention) {
	prefix, isFamily := strings.CutSuffix(m.text, "*")
	if !isFamily || m.through == "" {
		f.addIfSet(m.text, m)
		return
	}
	for name, value := range f.env {
		// An installation sets the variables that locate its own files, and the PCs have their own installation.
		if strings.HasPrefix(name, prefix) && !filepath.IsAbs(value) {
			f.addIfSet(name, m)
		}
	}
}

func (f *finder) addIfSet(name string, m mention) {
	isProvided := slices.Contains(providedVariables, name) || strings.HasPrefix(name, "GRID_") || strings.HasSuffix(name, "_THREADS")
	value, _ := f.env.lookup(name)
	isUnitDefault := name == "TZ" || region.IsVariable(name) && region.IsC(value)
	if value != "" && !isProvided && !isUnitDefault && !f.job.Variables.has(name) {
		f.add(Variable, name, m.reason())
	}
}

// checkLocales passes the user's locale to Job.OnLocale for each category in which it differs from a unit's C.UTF-8.
func (f *finder) checkLocales(mentions []mention) {
	needed := map[string]string{}
	for _, m := range mentions {
		if locale := f.ownLocale(m); locale != "" && differsFromUnits(m, locale) {
			needed[m.text] = locale
		}
	}
	for _, m := range mentions {
		if needed[m.text] != "" && f.ownLocale(m) == "" { // The category would override the LANG that the script sets for this command.
			delete(needed, m.text)
			f.add(Variable, "LANG", "the script sets it for only some commands")
		}
	}
	for category, locale := range needed {
		f.job.OnLocale(category, locale)
	}
}

// ownLocale returns the user's locale for a category, or "" if the job or its script chooses one.
func (f *finder) ownLocale(m mention) string {
	for _, name := range []string{"LC_ALL", m.text, "LANG"} { // by priority
		if f.job.Variables.has(name) || name == "LANG" && m.setsLang {
			break
		} else if locale, _ := f.env.lookup(name); locale != "" {
			return locale
		}
	}
	return ""
}

func differsFromUnits(m mention, locale string) bool {
	if m.text == characters {
		return !strings.Contains(strings.ToLower(locale), "utf")
	}
	return !region.IsC(locale) && (m.use != useLanguage || !strings.HasPrefix(locale, "en_"))
}

// checkFunction adds a command that is a function which the user's bash has exported.
func (f *finder) checkFunction(m mention) {
	variable := calls.FunctionVariable(m.text)
	if f.env.has(variable) && !f.job.Variables.has(variable) {
		f.add(Variable, m.text, "a function "+m.reason())
	}
}
