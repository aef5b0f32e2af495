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
	"idlegrid/jobs/lazy"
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
		// Code may escape a separator or a space. The literal start makes the search a hundred times faster.
		pattern := regexp.QuoteMeta(string(normalized([]byte(strings.ToValidUTF8(name, "\ufffd")))))
		rest := strings.NewReplacer("/", `\\?//?`, " ", `\\? `).Replace(pattern[1:])
		p.patterns = append(p.patterns, regexp.MustCompile(`(`+pattern[:1]+rest+`)\.?(?:$|[^\pL\pN_.-])`))
	}
	return p
}

// normalized removes the differences between paths that this system ignores.
func normalized(text []byte) []byte {
	if runtime.GOOS == "windows" {
		return bytes.ToLower(bytes.ReplaceAll(text, []byte(`\`), []byte("/")))
	}
	return text
}

// pathStart matches the last four bytes before an absolute path, which may follow an option such as -I.
var pathStart = lazy.Regexp(`(^|[^\pL\pN_.~\\]|(^|\s)-\w)\\?$`)

// find returns the start and end of each place in a text that has one of the Spellings.
func (p OwnPath) find(spelling int, text []byte) (places [][]int) {
	for _, match := range p.patterns[spelling].FindAllSubmatchIndex(text, -1) {
		if pathStart().Match(text[max(0, match[0]-4):match[0]]) {
			places = append(places, match[2:])
		}
	}
	return places
}

// In returns those of the Spellings that a text has.
func (p OwnPath) In(text []byte) (found []string) {
	for i, name := range p.Spellings {
		if len(p.find(i, normalized(text))) > 0 {
			found = append(found, name)
		}
	}
	return found
}

// MadeRelative returns the text of a script as if it had relative paths to the job's folder, so that the searches in it find them.
func (p OwnPath) MadeRelative(text []byte) []byte {
	for i := range p.Spellings {
		changed, end := make([]byte, 0, len(text)), 0
		for _, place := range p.find(i, text) {
			changed, end = append(append(changed, text[end:place[0]]...), p.relative...), place[1]
		}
		text = append(changed, text[end:]...)
	}
	return text
}

// MountAt shows the job's folder to its units at an absolute path, and restricts the job to Linux. It reports whether that is possible.
func (s *Spec) MountAt(path string) bool {
	platforms := slices.DeleteFunc(slices.Clone(s.Job.Platforms), func(name string) bool { return name == manifest.WindowsPlatform })
	if !manifest.CanMountAt(path) || len(platforms) == 0 {
		return false
	}
	if s.Job.AbsolutePath, s.Job.Platforms, s.needsLinux = path, platforms, true; s.environment != nil {
		s.environment.request.Platforms = platforms
	}
	return true
}
