package jobs

import (
	"bytes"
	"encoding/json"
)

// effectsPrefix starts the line of a unit's standard error that has its Effects. Only an OmissionLine can follow it.
const effectsPrefix = "[idlegrid effects: "

// MaxEffects bounds encoded Effects, in bytes.
const MaxEffects = MaxFailureText

// Effects are the changes that a unit made to its working directory, and that the contents of its result files do not show. They
// travel in its standard error, for the same reason as an OmissionLine. The paths are untrusted.
type Effects struct {
	Executable   []string `json:"executable,omitempty"` // result files
	Deleted      []string `json:"deleted,omitempty"`    // inputs; a folder stands for all files in it
	EmptyFolders []string `json:"empty_folders,omitempty"`
	// More counts the paths that did not fit into MaxEffects.
	More int `json:"more,omitempty"`
}

// Encode returns the effects as one line of JSON, or "" if there are none. Long lists are shortened, the last first.
func (e Effects) Encode() string {
	const framing = 100
	room := MaxEffects - framing
	for _, list := range []*[]string{&e.Executable, &e.Deleted, &e.EmptyFolders} {
		for i, name := range *list {
			encoded, _ := json.Marshal(name) // Encoding a string cannot fail.
			if room -= len(encoded) + 1; room < 0 {
				*list, e.More = (*list)[:i], e.More+len(*list)-i
				break
			}
		}
	}
	if len(e.Executable)+len(e.Deleted)+len(e.EmptyFolders)+e.More == 0 {
		return ""
	}
	encoded, _ := json.Marshal(e)
	return string(encoded)
}

// EffectsLine formats encoded Effects for the end of a unit's standard error.
func EffectsLine(encoded string) string { return effectsPrefix + encoded + "]\n" }

// CutEffects returns the Effects at the end of a unit's standard error, and that text without their line.
func CutEffects(stderr []byte) (e Effects, rest []byte) {
	end := len(stderr)
	if message := OmissionIn(stderr); message != "" {
		end -= len(OmissionLine(message))
	}
	text, closed := bytes.CutSuffix(stderr[:end], []byte("]\n"))
	start := bytes.LastIndexByte(text, '\n') + 1
	encoded, found := bytes.CutPrefix(text[start:], []byte(effectsPrefix))
	if !closed || !found || json.Unmarshal(encoded, &e) != nil {
		return Effects{}, stderr
	}
	return e, append(stderr[:start:start], stderr[end:]...)
}
