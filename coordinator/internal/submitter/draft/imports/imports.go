// Package imports finds the files of a project that a Python or R script loads. It only reads the scripts, so it misses modules
// whose names are computed.
package imports

import (
	"maps"
	"path"
	"slices"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/jobs/lazy"
	"idlegrid/jobs/textfile"
)

// Project gives access to files by slash-separated paths, relative to the working directory of the commands.
type Project struct {
	IsFile func(name string) bool
	// Read returns nil for a file that cannot be read.
	Read func(name string) []byte
}

// references are the parts of a script that name other files.
type references struct {
	imports []importedName // Python
	folders []string       // that Python code adds to sys.path
	sourced []string       // R
}

func referencesIn(source string, language calls.Language) references {
	switch language {
	case calls.Python:
		return pythonReferences(source)
	case calls.R:
		return rReferences(source)
	default:
		return references{}
	}
}

// search finds the files of one script, or of all inline code that runs in one folder.
type search struct {
	Project
	parsed map[string]references // by file; all searches share it
	found  map[string]bool
	queue  []string
	dir    string   // the working directory
	roots  []string // the folders in which Python looks for modules
}

// LoadedBy returns the sorted files that some calls load, directly or indirectly, including their scripts. It reads each file once.
func (p Project) LoadedBy(list ...calls.Call) []string {
	parsed := map[string]references{}
	var s *search
	var previous calls.Call
	for _, c := range list {
		if c.Script == "" && c.Dir == "" {
			continue
		}
		// The units of a list often have different code for the same modules, so they continue one search.
		if place := (calls.Call{Script: c.Script, Dir: c.Dir, PythonPath: c.PythonPath}); place != previous {
			s, previous = &search{Project: p, parsed: parsed, found: map[string]bool{}, dir: c.Dir, roots: rootsOf(c)}, place
		}
		s.add(c.Script)
		for i := 0; i < len(s.roots) && c.Module != ""; i++ {
			s.addModule(s.roots[i], c.Module+".__main__")
		}
		for s.addReferenced("", referencesIn(c.Code, c.Language)); len(s.queue) > 0; s.queue = s.queue[1:] {
			s.addReferenced(s.queue[0], s.parse(s.queue[0], c.Language))
		}
	}
	return slices.Sorted(maps.Keys(parsed))
}

func (s *search) parse(name string, language calls.Language) references {
	if _, isParsed := s.parsed[name]; !isParsed {
		source := textfile.Decode(string(s.Read(name)))
		if language == "" || language == calls.Other { // An unknown program in a #! line may start Python.
			language = calls.LanguageOfFile(name, source)
		}
		s.parsed[name] = referencesIn(source, language)
	}
	return s.parsed[name]
}

func (s *search) addReferenced(file string, r references) {
	s.extendRoots(file, r.folders)
	s.addImports(file, r.imports)
	for _, sourced := range r.sourced { // It is relative to the working directory or, with chdir, to the script.
		name := path.Join(s.dir, sourced)
		if !s.IsFile(name) {
			name = path.Join(path.Dir(file), sourced)
		}
		s.add(name)
	}
}

func (s *search) add(name string) {
	if name != "" && !s.found[name] && s.IsFile(name) {
		s.found[name], s.queue = true, append(s.queue, name)
	}
}

const (
	rString = `(?:"[^"\n]+"|'[^'\n]+')`
	// rJoinedPath matches file.path or here with literal parts. The working directory stands in for here's project root.
	rJoinedPath = `(?:file\.path|(?:here::)?here)\s*\(\s*` + rString + `(?:\s*,\s*` + rString + `)*\s*\)`
)

var (
	sourceCall = lazy.Regexp(`\b(?:sys\.)?source\s*\(\s*(?:file\s*=\s*)?(` + rString + `|` + rJoinedPath + `)`)
	rPathPart  = lazy.Regexp(rString)
	rComment   = lazy.Regexp(`(?m)^([^"'#\n]*)#.*$`)
)

// rReferences finds the files of R's source calls, except in comments.
func rReferences(source string) (r references) {
	for _, match := range sourceCall().FindAllStringSubmatch(rComment().ReplaceAllString(source, "$1"), -1) {
		var parts []string
		for _, quoted := range rPathPart().FindAllString(match[1], -1) {
			parts = append(parts, quoted[1:len(quoted)-1])
		}
		if name := path.Join(parts...); !path.IsAbs(name) {
			r.sourced = append(r.sourced, name)
		}
	}
	return r
}
