package jobfile

import (
	"bytes"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/folders"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/jobs/manifest"
)

// OwnPath finds the absolute path of a job's folder in a text, as whole path components.
type OwnPath struct {
	// Spellings has the path as the user's shell has it, and without links if that differs. It is empty for the top of a drive.
	Spellings []string
	patterns  []*regexp.Regexp
	relative  string // the path from the start folder
}

// OwnPathOf returns the OwnPath of a job's folder. start is its Manifest.StartFolder, and entered the path of that folder.
func OwnPathOf(dir, start, entered string) (p OwnPath) {
	p.relative = folders.Relative(start, ".")
	entered, _ = filepath.Abs(entered) // Without a current folder, no job can be read.
	entered, isAbove := strings.CutSuffix(entered, filepath.FromSlash(strings.TrimSuffix("/"+start, "/")))
	if p.Spellings = []string{provenance.Resolved(dir)}; isAbove && entered != p.Spellings[0] && provenance.Resolved(entered) == p.Spellings[0] {
		p.Spellings = []string{entered, p.Spellings[0]}
	}
	p.Spellings = slices.DeleteFunc(p.Spellings, func(name string) bool { return filepath.Dir(name) == name })
	for _, name := range p.Spellings {
		// Code may escape a separator or a space, and an option such as -I may precede the path.
		pattern := strings.NewReplacer("/", `(?:\\?/|\\\\?)`, " ", `\\? `).Replace(regexp.QuoteMeta(strings.ToValidUTF8(filepath.ToSlash(name), "\ufffd")))
		if runtime.GOOS == "windows" {
			pattern = "(?i:" + pattern + ")"
		}
		p.patterns = append(p.patterns, regexp.MustCompile(`(^|[^\pL\pN_.~\\]|(?:^|\s)-\w)`+pattern+`(\.?(?:$|[^\pL\pN_.-]))`))
	}
	return p
}

// In returns those of the Spellings that a text has.
func (p OwnPath) In(text []byte) (found []string) {
	if runtime.GOOS == "windows" {
		text = bytes.ToLower(text)
	}
	for i, name := range p.Spellings {
		// The plain search is a hundred times faster than the pattern.
		word, _, _ := strings.Cut(filepath.Base(name), " ")
		if runtime.GOOS == "windows" {
			word = strings.ToLower(word)
		}
		if bytes.Contains(text, []byte(word)) && p.patterns[i].Match(text) {
			found = append(found, name)
		}
	}
	return found
}

// MadeRelative returns the text of a script as if it had relative paths to the job's folder, so that the searches in it find them.
func (p OwnPath) MadeRelative(text []byte) []byte {
	for _, name := range p.In(text) {
		text = p.patterns[slices.Index(p.Spellings, name)].ReplaceAll(text, []byte("${1}"+p.relative+"${2}"))
	}
	return text
}

// MountAt shows the job's folder to its units at an absolute path, and restricts the job to Linux. It reports whether that is possible.
func (s *Spec) MountAt(path string) bool {
	platforms := slices.DeleteFunc(slices.Clone(s.Job.Platforms), func(name string) bool { return name == manifest.WindowsPlatform })
	if !manifest.CanMountAt(path) || len(platforms) == 0 {
		return false
	}
	if s.Job.AbsolutePath, s.Job.Platforms = path, platforms; s.environment != nil {
		s.environment.request.Platforms = platforms
	}
	return true
}
