// Package sent describes the files and variables that a job takes from the submitter's computer, who can read them, and which of them
// look private. gridctl, the Go client and the Python package all use Job.Risks and Describe before they upload a job.
//
// A file looks private if it or one of its folders is hidden or named like a credential, or if a line of it seems to set a password. That
// search covers the first 64 MiB of scripts and notebooks, and the first 64 KiB of other text files.
//
// A value looks private if it comes from a variable that is named like a credential or holds a URL with a password, and is not the path of
// a file. It must have at least 8 bytes, or 4 if the name leaves no doubt.
package sent

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/draft/calls"
)

// maxNames is the number of names in a list, before it only counts the rest.
const maxNames = 10

// File is a file whose contents leave with a job.
type File struct {
	Path   string `json:"path"` // with slashes
	Bytes  int64  `json:"bytes"`
	Reason string `json:"reason"` // a phrase such as "matches data/*.csv"
	// Named is set if the user has written the name of this very file, and not only its folder or a glob.
	Named bool `json:"named"`
	// Source is the absolute path of a client's file. It is optional.
	Source string `json:"source,omitempty"`
	// Language is set if the job is known to run or import the file.
	Language calls.Language `json:"-"`
	// Concern says why the file looks private, if neither its name nor its text shows that.
	Concern string `json:"-"`
}

// Job lists the things that a job takes from the submitter's computer.
type Job struct {
	Files     []File   `json:"files"`
	Variables []string `json:"variables"`
	Folders   []string `json:"folders"` // those of which only the name is sent
	Group     string   `json:"group"`   // empty unless the job is confidential
	Machines  int      `json:"-"`       // in the group; 0 if that is not known
	Secrets   []Secret `json:"secrets,omitempty"`
	// Open opens one of Files for Risks.
	Open func(File) (fs.File, error) `json:"-"`
}

// Description is a Job in words.
type Description struct {
	// Summary is one line that continues "sending". Programs may read it, so its wording is fixed.
	Summary string `json:"summary"`
	// Phrase has the same facts without clauses, for messages.
	Phrase string `json:"phrase"`
	// Names are the files, folders and globs in Summary, without their counts.
	Names []string `json:"names"`
}

// Describe summarises a job.
func Describe(j Job) Description {
	d := Description{Names: []string{}}
	var bytes int64
	var labels []string
	for _, f := range j.Files {
		bytes += f.Bytes
	}
	for _, g := range topLevelGroups(j.Files) {
		d.Names, labels = append(d.Names, g.name), append(labels, g.label())
	}
	parts := []string{"no files"}
	if len(j.Files) > 0 {
		parts[0] = fmt.Sprintf("%s (%s): %s", program.Count(len(j.Files), "file"), program.Bytes(uint64(bytes)), List(labels))
	}
	if len(j.Variables) > 0 {
		parts = append(parts, program.Count(len(j.Variables), "variable")+": "+strings.Join(j.Variables, ", "))
	}
	if len(j.Folders) > 0 {
		parts = append(parts, program.Count(len(j.Folders), "folder name"))
	}
	phrase, clause := "readable by "+j.Readers(), j.Readers()+" can read this job"
	if j.Group != "" {
		phrase = "encrypted for this login and " + j.Readers()
		clause = "the job is " + phrase
	}
	d.Summary = strings.Join(parts, "; ") + "; " + clause
	if len(j.Files) == 0 {
		phrase = "in a job " + phrase
	}
	d.Phrase = strings.Join(parts, ", and ") + ", " + phrase
	return d
}

// Readers names the machines that can read the job.
func (j Job) Readers() string {
	switch {
	case j.Group == "":
		return "all machines of the grid"
	case j.Machines == 0:
		return "the machines of group " + j.Group
	}
	return fmt.Sprintf("the %s of group %s", program.Count(j.Machines, "machine"), j.Group)
}

// List joins the first names into one line, and counts the others.
func List(names []string) string {
	shown := slices.Clone(names[:min(len(names), maxNames)])
	for i, name := range shown {
		shown[i] = oneLine(name)
	}
	return program.ListSome(shown, len(names))
}

// oneLine quotes a name that has line breaks.
func oneLine(name string) string {
	if strings.ContainsAny(name, "\n\r") {
		return strconv.Quote(name)
	}
	return name
}

// fileGroup is one name in a summary.
type fileGroup struct {
	name  string
	files int
}

func (g fileGroup) label() string {
	if g.files == 1 {
		return g.name
	}
	return fmt.Sprintf("%s (%d files)", g.name, g.files)
}

// topLevelGroups groups files by their top-level folders. If that gives too many names, similar ones become a glob, so that an odd
// file among hundreds of tables still appears.
func topLevelGroups(files []File) []fileGroup {
	groups := groupBy(files, topLevelName)
	if len(groups) <= maxNames {
		return groups
	}
	patternOf := func(name string) string {
		name = topLevelName(name)
		if extension := path.Ext(name); extension != "" && extension != name {
			return "*" + extension
		}
		if i := strings.IndexAny(name, "0123456789"); i >= 0 && strings.HasSuffix(name, "/") {
			return name[:i] + "[0-9]*/"
		}
		return name
	}
	names := map[string]int{} // by pattern
	for _, g := range groups {
		names[patternOf(g.name)]++
	}
	return groupBy(files, func(file string) string {
		if pattern := patternOf(file); names[pattern] > 1 {
			return pattern
		}
		return topLevelName(file)
	})
}

func topLevelName(file string) string {
	if i := strings.Index(file, "/"); i >= 0 {
		return file[:i+1]
	}
	return file
}

// groupBy returns the largest group first. A group of one file has that file's path as its name.
func groupBy(files []File, nameOf func(file string) string) []fileGroup {
	groups := map[string]fileGroup{}
	for _, f := range files {
		name := nameOf(f.Path)
		if g, exists := groups[name]; exists {
			groups[name] = fileGroup{name, g.files + 1}
		} else {
			groups[name] = fileGroup{f.Path, 1}
		}
	}
	return slices.SortedFunc(maps.Values(groups), func(a, b fileGroup) int { return cmp.Or(b.files-a.files, strings.Compare(a.name, b.name)) })
}
