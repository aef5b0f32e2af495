// Package winpath decides whether a text with backslashes is a Windows path or something else, such as a regular expression. The
// files of the job's folder are the evidence. The package works on every system, and follows no absolute path.
package winpath

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Kind is the probable meaning of a text.
type Kind int

// The kinds.
const (
	Text     Kind = iota // nothing suggests a path
	Possible             // it is shaped like a path, but its first folder does not exist or it has an escape sequence
	Outside              // it is an absolute path, or names nothing in a parent folder
	New                  // its first folder exists, so it may name an output
	Existing             // it names or matches a file or folder
)

var (
	outside = regexp.MustCompile(`^([A-Za-z]:[\\/]|\\\\[\w.-]{2,}\\[^\\]|(\.\.[\\/])+)`)
	// escapeSequence matches the backslashes of regular expressions and format strings, as in \d+, \t or \., and the characters
	// that no Windows path has. It does not match \d.csv or \t1.
	escapeSequence = regexp.MustCompile(`\\[bdnrstwBDSW]($|[^\pL\d_. -]|\.[*+])|\\[]$()+.?[^]|[|<>"\n]`)
	extension      = regexp.MustCompile(`[^\\/]\.\pL[\pL\d]{0,7}$`)
	// loneDot matches a regular expression such as data\. that happens to be a valid path too.
	loneDot = regexp.MustCompile(`\\\.($|[\\*?])`)
)

// Folder is a folder in which a path may also start with .., because a job's root may be above it.
type Folder string

// Open implements fs.FS.
func (f Folder) Open(name string) (fs.File, error) { return os.Open(f.local(name)) }

// Stat implements fs.StatFS.
func (f Folder) Stat(name string) (fs.FileInfo, error) { return os.Stat(f.local(name)) }

func (f Folder) local(name string) string { return filepath.Join(string(f), filepath.FromSlash(name)) }

// Classify returns the meaning of a text, which may have wildcards and both kinds of separator.
func Classify(folder fs.FS, text string) Kind {
	if dir, isFolder := folder.(Folder); isFolder && strings.HasPrefix(ToSlash(text), "../") {
		if kind := Classify(Folder(dir.local("..")), text[len("../"):]); kind >= New {
			return kind
		}
	}
	if start := outside.FindString(text); start != "" && !escapeSequence.MatchString(text[len(start)-1:min(len(text), len(start)+2)]) {
		return Outside
	}
	name := path.Clean(ToSlash(text))
	if text == "" || !fs.ValidPath(name) || strings.Contains(name, ":") || loneDot.MatchString(text) {
		return Text
	}
	if matches, err := Glob(folder, text); err == nil && len(matches) > 0 {
		return Existing
	}
	first, _, hasFolder := strings.Cut(ToSlash(text), "/")
	info, err := fs.Stat(folder, first)
	switch isFolder, isEscaped := err == nil && info.IsDir(), escapeSequence.MatchString(text); {
	case !hasFolder:
	case isFolder && !isEscaped:
		return New
	case isFolder && HasExtension(text), !isEscaped && (HasExtension(text) || strings.Contains(text, `\`)):
		return Possible
	}
	return Text
}

// ToSlash replaces all backslashes by slashes.
func ToSlash(text string) string { return strings.ReplaceAll(text, `\`, "/") }

// Appended returns the part of a path that follows a computed folder, such as a.csv for *\a.csv or \a.csv. It has slashes.
func Appended(text string) string {
	return strings.TrimPrefix(strings.TrimPrefix(path.Clean(ToSlash(text)), "*/"), "/")
}

// HasExtension reports whether a text ends like the name of a file.
func HasExtension(text string) bool { return extension.MatchString(text) }

// HasWildcard reports whether a text has * or ?. Brackets are ordinary characters on Windows.
func HasWildcard(text string) bool { return strings.ContainsAny(text, "*?") }

// Relative replaces the absolute path dir at the start of a text by a dot, and reports whether it did.
func Relative(dir, text string) (string, bool) {
	dir = strings.TrimSuffix(ToSlash(dir), "/")
	if len(text) < len(dir) || !strings.EqualFold(ToSlash(text[:len(dir)]), dir) {
		return text, false
	}
	if rest := text[len(dir):]; rest == "" && !strings.HasSuffix(dir, ":") || strings.HasPrefix(ToSlash(rest), "/") {
		return "." + rest, true
	}
	return text, false
}

// Glob returns the files and folders that a relative pattern matches, sorted and with slashes. Wildcards ignore case, and skip
// hidden files such as desktop.ini and the lock files of Office.
func Glob(folder fs.FS, pattern string) ([]string, error) {
	prefixes := []string{""}
	for element := range strings.SplitSeq(ToSlash(pattern), "/") {
		var longer []string
		for _, prefix := range prefixes {
			names, err := namesIn(folder, prefix, element)
			if err != nil {
				return nil, err
			}
			for _, name := range names {
				longer = append(longer, prefix+name+"/")
			}
		}
		prefixes = longer
	}
	for i := range prefixes {
		prefixes[i] = strings.TrimSuffix(prefixes[i], "/")
	}
	slices.Sort(prefixes)
	return prefixes, nil
}

// namesIn returns the names in a folder that one element of a pattern matches. A path that Windows does not allow matches nothing.
func namesIn(folder fs.FS, dir, element string) (names []string, err error) {
	if info, err := fs.Stat(folder, path.Clean(dir)); err != nil || !info.IsDir() {
		return nil, onlyIfDenied(err)
	}
	if !HasWildcard(element) {
		if _, err := fs.Stat(folder, path.Clean(dir+element)); err != nil {
			return nil, onlyIfDenied(err)
		}
		return []string{element}, nil
	}
	entries, err := fs.ReadDir(folder, path.Clean(dir))
	pattern := strings.ToLower(strings.ReplaceAll(element, "[", `\[`))
	for _, e := range entries {
		isMatch, _ := path.Match(pattern, strings.ToLower(e.Name()))                             // Without brackets, every pattern is valid.
		if stem, anyExtension := strings.CutSuffix(pattern, "*.*"); anyExtension && !e.IsDir() { // That includes none.
			isMatch, _ = path.Match(stem+"*", strings.ToLower(e.Name()))
		}
		if isMatch && (element[0] == '.' || e.Name()[0] != '.' && !hasHiddenAttribute(e)) {
			names = append(names, e.Name())
		}
	}
	return names, err
}

func onlyIfDenied(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return err
	}
	return nil
}
