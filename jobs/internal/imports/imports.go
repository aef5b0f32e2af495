// Package imports finds the files of a project that a Python or R script loads. It only reads the scripts, so it misses modules
// whose names are computed.
package imports

import (
	"bytes"
	"path"
	"slices"
	"strings"

	"idlegrid/jobs/internal/lazy"
)

// Project gives access to files by slash-separated paths, relative to the working directory of the commands.
type Project struct {
	IsFile func(name string) bool
	// Read returns nil for a file that cannot be read.
	Read func(name string) []byte
}

// search is the state of one call of LoadedBy.
type search struct {
	Project
	found map[string]bool
	queue []string
	roots []string // the folders in which Python looks for modules
}

// LoadedBy returns the sorted files that a command line loads, directly or indirectly. script is the file that it starts, or "".
// inline is the Python that it runs with -m and -c.
func (p Project) LoadedBy(command []string, script string, inline ...Inline) []string {
	s := &search{Project: p, found: map[string]bool{}, roots: []string{path.Dir(script)}}
	s.add(script)
	for _, python := range inline {
		if python.Module != "" {
			s.addModule(".", python.Module+".__main__")
		}
		s.addPythonImports("", python.Code)
	}
	if script == "" {
		s.addSourced("", strings.Join(command, " "))
	}
	for i := 0; i < len(s.queue); i++ {
		name := s.queue[i]
		source := bytes.TrimPrefix(s.Read(name), []byte("\uFEFF"))
		firstLine, _, _ := bytes.Cut(source, []byte("\n"))
		runsWith := func(interpreter string) bool {
			return bytes.HasPrefix(firstLine, []byte("#!")) && bytes.Contains(firstLine, []byte(interpreter))
		}
		switch extension := strings.ToLower(path.Ext(name)); {
		case extension == ".py" || runsWith("python"):
			s.addPythonImports(name, string(source))
		case extension == ".r" || runsWith("Rscript"):
			s.addSourced(name, string(source))
		}
	}
	return slices.Sorted(slices.Values(slices.DeleteFunc(s.queue, func(name string) bool { return name == script })))
}

func (s *search) add(name string) {
	if name != "" && !s.found[name] && s.IsFile(name) {
		s.found[name], s.queue = true, append(s.queue, name)
	}
}

// sourceCall matches R's source("file"), unless it is in a comment.
var (
	sourceCall = lazy.Regexp(`\b(?:sys\.)?source\s*\(\s*(?:file\s*=\s*)?(?:"([^"\n]+)"|'([^'\n]+)')`)
	rComment   = lazy.Regexp(`(?m)^([^"'#\n]*)#.*$`)
)

// addSourced adds the files that R code sources. Their paths are relative to the working directory or, with chdir, to the script.
func (s *search) addSourced(script, source string) {
	for _, match := range sourceCall().FindAllStringSubmatch(rComment().ReplaceAllString(source, "$1"), -1) {
		name := path.Clean(match[1] + match[2])
		if !s.IsFile(name) {
			name = path.Join(path.Dir(script), name)
		}
		s.add(name)
	}
}
