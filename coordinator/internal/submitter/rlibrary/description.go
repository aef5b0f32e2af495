package rlibrary

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// LocalBuild is the Origin of a package that records none.
const LocalBuild = "a local build"

// description has the fields of a DESCRIPTION file, or of a package in renv.lock.
type description map[string]any

// findDescription returns nil if no library has the package.
func findDescription(libraries []string, pkg string) (_ description, library string, _ error) {
	for _, library := range libraries {
		data, err := os.ReadFile(filepath.Join(library, pkg, "DESCRIPTION"))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return nil, "", err
		}
		if d := parseDescription(string(data)); d.field("Package") == pkg { // The file system may ignore case, but R does not.
			return d, library, nil
		}
	}
	return nil, "", nil
}

// parseDescription joins each field's lines.
func parseDescription(text string) description {
	d, name := description{}, ""
	for line := range strings.Lines(text) {
		if isContinuation := line[0] == ' ' || line[0] == '\t'; !isContinuation {
			name, line, _ = strings.Cut(line, ":")
		}
		d[name] = strings.TrimSpace(d.field(name) + " " + strings.TrimSpace(line))
	}
	return d
}

// field returns a text field, or "".
func (d description) field(name string) string {
	text, _ := d[name].(string)
	return text
}

func (d description) describe(library string) Package {
	return Package{Version: condaVersion(d.field("Version")), Origin: d.origin(), Library: library}
}

// dependencies returns the packages that R loads with this one. They may include R itself.
func (d description) dependencies() (names []string) {
	for entry := range strings.SplitSeq(d.field("Depends")+","+d.field("Imports"), ",") {
		name, _, _ := strings.Cut(entry, "(")
		names = append(names, strings.TrimSpace(name))
	}
	return names
}

var cranURL = regexp.MustCompile(`^https?://(cran\.rstudio\.com|(cran|cloud)\.r-project\.org)/`)

// origin trusts the installer's record before the field Repository, which a changed copy of a CRAN package still has.
func (d description) origin() string {
	source := strings.ToLower(d.field("Source") + " " + d.field("RemoteType"))
	repository := strings.ToLower(d.field("Repository"))
	isOtherSource := func(word string) bool {
		return !slices.Contains([]string{"repository", "cran", "standard", "any"}, word)
	}
	switch {
	case strings.Contains(source, "github"):
		return "GitHub"
	case containsAny(source, "git", "bitbucket") && !strings.Contains(source, "bioc"):
		return "a Git repository"
	case strings.Contains(source, "url") && cranURL.MatchString(strings.ToLower(d.field("RemoteUrl"))):
		return "" // remotes rebuilds such a package, but does not change it.
	case strings.Contains(source, "url"):
		return "a URL"
	case slices.ContainsFunc(strings.Fields(source), isOtherSource) && !strings.Contains(source, "bioc"):
		return "a local folder or file"
	case d.wasRebuilt():
		return "a rebuilt copy of its source"
	case containsAny(source+" "+repository, "cran", "rspm", "p3m", "ppm") || d.field("Priority") == "recommended":
		return "" // RSPM, P3M and PPM are names of Posit's mirror.
	case strings.Contains(source+" "+repository, "bioc") || d["biocViews"] != nil:
		return "Bioconductor"
	case repository != "":
		return "a repository other than CRAN"
	default:
		return LocalBuild
	}
}

// wasRebuilt reports whether R CMD build has run after CRAN published the package. Two days allow for the clock of its author.
func (d description) wasRebuilt() bool {
	date := func(field string) (time.Time, error) {
		day, _, _ := strings.Cut(d.field(field), " ")
		return time.Parse(time.DateOnly, day)
	}
	packaged, packagedErr := date("Packaged")
	published, publishedErr := date("Date/Publication")
	return packagedErr == nil && publishedErr == nil && d.field("Repository") == "CRAN" && packaged.After(published.AddDate(0, 0, 2))
}

// condaVersion returns "" for a malformed version, which could otherwise change the meaning of a package specification.
func condaVersion(version string) string {
	if version == "" || !isDigit(rune(version[0])) || strings.Trim(version, "0123456789.-") != "" {
		return ""
	}
	return strings.ReplaceAll(version, "-", "_")
}
