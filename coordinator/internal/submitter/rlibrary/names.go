// Package rlibrary finds the packages that R code loads, and the versions of them that the user has. It never runs a project's code.
package rlibrary

import (
	"bytes"
	"slices"
	"strings"
)

const (
	maxName    = 100 // bytes in the name of a package or variable
	maxMissing = 20  // packages that MissingIn returns
)

// CondaName returns the name that conda-forge gives to a CRAN package.
func CondaName(pkg string) string { return "r-" + strings.ToLower(pkg) }

// MissingIn returns up to 20 sorted packages that R reports as not installed. It only knows R's English message. The text may be
// untrusted: the result has only valid names.
func MissingIn(stderr []byte) (packages []string) {
	for len(packages) < maxMissing {
		_, rest, found := bytes.Cut(stderr, []byte("there is no package called "))
		if !found {
			break
		}
		stderr = rest
		if name := quotedName(string(rest[:min(len(rest), 2*maxName)])); isAddOn(name) && !slices.Contains(packages, name) {
			packages = append(packages, name)
		}
	}
	slices.Sort(packages)
	return packages
}

// quotedName returns the quotation that starts a text, or "". R's quotes depend on the locale; the last pair is Windows-1252.
func quotedName(text string) string {
	for _, quotes := range [][2]string{{"‘", "’"}, {"'", "'"}, {"\x91", "\x92"}} {
		rest, opens := strings.CutPrefix(text, quotes[0])
		if name, _, closes := strings.Cut(rest, quotes[1]); opens && closes {
			return name
		}
	}
	return ""
}

// isAddOn reports whether a name is valid for a package, and is not part of r-base.
func isAddOn(name string) bool {
	switch name {
	case "base", "compiler", "datasets", "graphics", "grDevices", "grid", "methods", "parallel", "splines", "stats", "stats4",
		"tcltk", "tools", "translations", "utils":
		return false
	}
	return len(name) >= 2 && len(name) <= maxName && isLetter(rune(name[0])) && !strings.HasSuffix(name, ".") &&
		!strings.ContainsFunc(name, func(r rune) bool { return !isLetter(r) && !isDigit(r) && r != '.' })
}

func isLetter(r rune) bool { return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' }
func isDigit(r rune) bool  { return '0' <= r && r <= '9' }
