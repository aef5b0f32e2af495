package unsent

import (
	"path"
	"strings"
)

// CombinedFiles returns the globs of the units' files that some scripts read from a results folder, as a combine step does with
// units/*/out/*.csv.
func CombinedFiles(scripts []Script) (globs []string) {
	for _, script := range scripts {
		for _, m := range mentionsIn(script) {
			if unit, glob, found := strings.Cut(m.text, "/out/"); found && strings.HasPrefix(unit, "units/") && path.Ext(glob) != "" {
				globs = append(globs, glob)
			}
		}
	}
	return globs
}

// EarlierOutput returns a file or glob that every unit gets, and that is probably the output of an earlier run, or "". Besides
// SentOutput, that is one with the folder and extension of a file that a unit has returned.
func (r *Review) EarlierOutput() (name string) {
	if r.SentOutput != "" {
		return r.SentOutput
	}
	for written := range r.Written {
		if pattern := patternOf(written); r.SharedPatterns[pattern] {
			name = max(name, pattern)
		}
	}
	return name
}

// PatternsOf returns the globs that cover some files by their folders and extensions.
func PatternsOf(files []string) map[string]bool {
	patterns := map[string]bool{}
	var last [2]string
	for _, name := range files {
		if kind := [2]string{path.Dir(name), path.Ext(name)}; kind != last { // Most files are like the one before.
			patterns[patternOf(name)], last = true, kind
		}
	}
	return patterns
}

// patternOf returns the glob for the files with the same folder and extension as a path.
func patternOf(name string) string {
	return path.Join(escape(path.Dir(name)), "*"+escape(path.Ext(name)))
}

// IsOfCombine reports whether only the combine step mentions a thing.
func (r *Review) IsOfCombine(m Missing) bool {
	return r.CombineScript != "" && m.Reason == mention{script: r.CombineScript}.reason()
}
