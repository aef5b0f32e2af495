// Package outputs decides which of a unit's files are its results, and describes those that are left out.
package outputs

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

// maxNamed is how many files a message names.
const maxNamed = 3

// Selection applies a job's outputs and required_outputs to the files of one unit.
type Selection struct {
	outputs, required []string

	matched                      map[string]bool // by entry
	returned                     bool            // at least one file
	unselected, links, temporary fileList
	// inMatchedFolder is the unselected files whose folder a glob matches, as res/* matches that of res/2020/a.
	inMatchedFolder fileList
	killed          fileList // programs
}

// New returns an empty selection for the job that a child has loaded.
func New(load *gridv1.ExecutorLoad) *Selection {
	return &Selection{outputs: load.GetOutputs(), required: load.GetRequiredOutputs(), matched: map[string]bool{}}
}

// Selects reports whether a new file would be a result.
func (s *Selection) Selects(name string) bool {
	matchesName := func(entry string) bool { return manifest.EntryMatches(entry, name) }
	return len(s.outputs) == 0 || slices.ContainsFunc(s.outputs, matchesName) || slices.ContainsFunc(s.required, matchesName)
}

// Add records a regular file that the unit wrote, and reports whether it is a result.
func (s *Selection) Add(name string) bool {
	if !s.Selects(name) {
		s.unselected.add(name)
		for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
			if s.Selects(dir) {
				s.inMatchedFolder.add(name)
				break
			}
		}
		return false
	}
	s.AddUnchanged(name)
	s.returned = true
	return true
}

// AddUnchanged records a file that the submitter has already, because it equals an input.
func (s *Selection) AddUnchanged(name string) {
	for _, entry := range slices.Concat(s.outputs, s.required) {
		s.matched[entry] = s.matched[entry] || manifest.EntryMatches(entry, name)
	}
}

// AddLink records a symbolic link, which cannot be a result.
func (s *Selection) AddLink(name string) {
	if s.Selects(name) {
		s.links.add(name)
	}
}

// IsEmpty reports whether no file is a result. Only then do temporary files matter.
func (s *Selection) IsEmpty() bool { return !s.returned }

// IsScratch reports whether an entry of the temporary folder is a cache or has a generated name. Libraries leave many of
// those, and they are never what a program meant to return.
func IsScratch(entry string) bool { return scratchName.MatchString(entry) }

var scratchName = regexp.MustCompile(`^(\.|tmp\.|tmp\w{8}\b|Rtmp|hsperfdata_|pymp-|matplotlib-|joblib_|jl_|torchinductor_|Packages$)`)

// IsSettings reports whether an entry of the home folder is one in which libraries keep their settings and caches.
func IsSettings(entry string) bool { return strings.HasPrefix(entry, ".") || entry == "AppData" }

// AddTemporary records a file that the unit left in its home or temporary folder, by the path that the unit used.
func (s *Selection) AddTemporary(name string) { s.temporary.add(name) }

// AddKilled records the program of a background process that was killed, and may not have written all its output.
func (s *Selection) AddKilled(program string) { s.killed.add(program) }

// Report describes the missing files in the reply that ends the unit.
func (s *Selection) Report(done *gridv1.ExecutorDone) {
	var parts []string
	unmatched, missing := s.firstUnmatched(s.outputs), s.firstUnmatched(s.required)
	if unmatched != "" && (!s.returned || s.unselected.count > 0) {
		parts = append(parts, fmt.Sprintf("outputs %.80q matches no file", unmatched))
	}
	if s.unselected.count > 0 && (!s.returned || unmatched != "" || missing != "") {
		parts = append(parts, "not in outputs: "+s.unselected.String())
	} else if s.inMatchedFolder.count > 0 {
		parts = append(parts, "* does not look into folders, ** does: "+s.inMatchedFolder.String())
	}
	if s.links.count > 0 {
		parts = append(parts, "symbolic links are not returned: "+s.links.String())
	}
	if s.temporary.count > 0 {
		parts = append(parts, "files outside the working directory are not returned: "+s.temporary.String())
	}
	if s.killed.count > 0 {
		parts = append(parts, jobs.KilledProcesses+s.killed.String())
	}
	done.Omission = strings.Join(parts, "; ")
	if missing != "" {
		done.MissingOutput = fmt.Sprintf("did not write %.80q, which is in required_outputs", missing)
	}
}

func (s *Selection) firstUnmatched(entries []string) string {
	if i := slices.IndexFunc(entries, func(entry string) bool { return !s.matched[entry] }); i >= 0 {
		return entries[i]
	}
	return ""
}

// fileList counts files, and remembers the first few in sorted order, so that equal runs give equal messages.
type fileList struct {
	count int
	first []string
}

func (l *fileList) add(name string) {
	l.count++
	i, _ := slices.BinarySearch(l.first, name)
	l.first = slices.Insert(l.first, i, name)[:min(l.count, maxNamed)]
}

func (l *fileList) String() string {
	var names []string
	for _, name := range l.first {
		names = append(names, fmt.Sprintf("%.80q", name))
	}
	if more := l.count - len(names); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), more)
	}
	return strings.Join(names, ", ")
}
