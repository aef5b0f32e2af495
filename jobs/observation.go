package jobs

import (
	"encoding/json"
	"io/fs"
	"path"
	"strings"
	"time"
	"unicode"
)

// An Observation comes from a trial run, which repeats the beginning of a finished unit. These limits keep the trial runs of a job,
// three of units and one of its combine step, below ten seconds of CPU time. A second trial run, which only a unit with
// Observation.Rewritten gets, has the same limits.
const (
	// FirstTrialCPU applies to a job's first unit. It is longer, so that one trial run gets past slow imports.
	FirstTrialCPU = 4 * time.Second
	// TrialCPU applies to all other trial runs.
	TrialCPU = 1800 * time.Millisecond
	// TrialWait is how much longer than its limit on CPU time a trial run may last.
	TrialWait = 3 * time.Second
)

// MaxObservation bounds an encoded Observation, in bytes. A confidential job's report can carry an encrypted text of this size.
const MaxObservation = 2800

// Observation describes how a unit looked for files in its working directory. It is no part of the unit's outcome, because only
// some units are observed, and only on some PCs. The paths are relative, slash-separated and untrusted.
type Observation struct {
	// Missing lists the files and folders that the unit looked for in vain, the most important first.
	Missing []string `json:"missing,omitempty"`
	// Opened counts the first entries of Missing that the unit tried to read or extend. It only tested whether the others exist.
	Opened int       `json:"opened,omitempty"`
	Listed []Listing `json:"listed,omitempty"`
	// Unwritable lists the missing folders in which the unit tried to create a file or folder, and that it did not create afterwards.
	Unwritable []string `json:"unwritable,omitempty"`
	// Rewritten lists the files that the unit wrote, but would have read, appended to or skipped if they had existed. It has only those
	// that are not Missing, and may be shortened without Partial.
	Rewritten []string `json:"rewritten,omitempty"`
	// Partial is set if the unit may have looked for other paths too, as when the trial run was cut short.
	Partial bool `json:"partial,omitempty"`
}

// Listing is a folder that a unit has listed.
type Listing struct {
	Folder string `json:"folder"`
	// Seen counts the visible entries that the folder had at that time, by their EntryKind.
	Seen map[string]int `json:"seen,omitempty"`
}

// FolderKind is the EntryKind of folders.
const FolderKind = "/"

// ExtensionOf returns a file's extension, or "". A number such as .001 is not an extension.
func ExtensionOf(name string) string {
	if extension := path.Ext(name); strings.ContainsFunc(extension, unicode.IsLetter) {
		return extension
	}
	return ""
}

// EntryKind returns FolderKind or a file's extension, and whether the entry is visible.
func EntryKind(e fs.DirEntry) (kind string, visible bool) {
	if kind = ExtensionOf(e.Name()); e.IsDir() {
		kind = FolderKind
	}
	return kind, !strings.HasPrefix(e.Name(), ".") && e.Name() != "__pycache__"
}

// Encode returns the observation as JSON of at most MaxObservation bytes. As far as necessary, it shortens Rewritten, Unwritable,
// and then the longer of the other lists.
func (o Observation) Encode() string {
	for {
		encoded, _ := json.Marshal(o) // These types cannot fail.
		switch {
		case len(encoded) <= MaxObservation:
			return string(encoded)
		case len(o.Rewritten) > 0:
			o.Rewritten = o.Rewritten[:len(o.Rewritten)/2]
			continue
		case len(o.Unwritable) > 0:
			o.Unwritable = o.Unwritable[:len(o.Unwritable)*7/8]
		case len(o.Missing) > len(o.Listed):
			o.Missing = o.Missing[:len(o.Missing)*7/8]
		default:
			o.Listed = o.Listed[:len(o.Listed)*7/8]
		}
		o.Partial = true
	}
}

// DecodeObservation reverses Encode. It reports false for an empty, oversized or malformed text.
func DecodeObservation(encoded string) (o Observation, ok bool) {
	if len(encoded) > MaxObservation || json.Unmarshal([]byte(encoded), &o) != nil {
		return Observation{}, false
	}
	return o, true
}
