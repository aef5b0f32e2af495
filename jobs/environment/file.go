package environment

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"idlegrid/jobs/lazy"
	"idlegrid/jobs/textfile"
	"idlegrid/jobs/yamlfile"
)

// MaxFileSize bounds a file that lists packages, in bytes.
const MaxFileSize = 1 << 20

// otherFormats maps the files of other Python tools to a command that converts them.
var otherFormats = map[string]string{
	"pipfile":      "pipenv requirements > requirements.txt",
	"pipfile.lock": "pipenv requirements > requirements.txt",
	"poetry.lock":  poetryExport,
	"uv.lock":      "uv export --no-emit-project -o requirements.txt",
	"pdm.lock":     "pdm export -o requirements.txt",
	"setup.py":     "pip-compile setup.py",
	"setup.cfg":    "pip-compile setup.cfg",
}

const poetryExport = "poetry export -o requirements.txt"

// condaKey recognizes an environment.yml whose name does not tell.
var condaKey = lazy.Regexp(`(?m)^[^#\n]*\bdependencies["']? *:`)

func refuseInclude(string) ([]byte, error) { return nil, errors.New("cannot be included here") }

// ParseFiles reads a conda environment.yml, a pyproject.toml or a pip requirements file. name is the file's path: it appears in
// problems, and wheels are relative to its folder. include returns the content of a file that is named by -r or -c; its errors
// continue a sentence about that file. The error of ParseFiles is a yamlfile.Problems.
func ParseFiles(name string, text []byte, include func(path string) ([]byte, error)) (Request, error) {
	p := newFileParser(name, include)
	if example := p.anyFile(name, text); p.isEmpty() {
		p.refuse(place{File: name}, "lists no packages", "add a line such as "+example)
	}
	if len(p.problems) > 0 {
		return Request{}, p.problems.Sorted()
	}
	return p.request, nil
}

// ListsNothing reports whether a file is valid but has no dependencies, like a pyproject.toml that only configures tools.
// The Python version in a pyproject.toml is not a dependency.
func ListsNothing(name string, text []byte) bool {
	p := newFileParser(name, refuseInclude)
	p.anyFile(name, text)
	if strings.EqualFold(filepath.Ext(name), ".toml") {
		p.request.Packages = nil
	}
	return p.isEmpty()
}

// place is a Position in a named file.
type place struct {
	File         string
	Line, Column int
}

// fileParser collects the entries and problems of a file and of the files that it includes.
type fileParser struct {
	name, folder string // of the main file
	readFile     func(path string) ([]byte, error)
	included     map[inclusion]bool
	request      Request
	problems     yamlfile.Problems
}

func newFileParser(name string, include func(path string) ([]byte, error)) *fileParser {
	return &fileParser{
		name: name, folder: filepath.Dir(name), readFile: include, included: map[inclusion]bool{},
		request: Request{Positions: map[string]Position{}},
	}
}

func (p *fileParser) isEmpty() bool {
	return len(p.problems)+len(p.request.Packages)+len(p.request.Pip)+len(p.request.Wheels) == 0
}

// anyFile reads a file of any supported format, and returns an example of an entry in that format.
func (p *fileParser) anyFile(name string, data []byte) (example string) {
	text, ok := p.decode(name, data)
	if !ok {
		return ""
	}
	base := strings.ToLower(filepath.Base(name))
	example = "dependencies: [python=3.12, numpy]"
	switch extension := filepath.Ext(base); {
	case otherFormats[base] != "":
		p.refuse(place{File: name}, "is not an environment.yml, a requirements.txt or a pyproject.toml",
			"convert it with "+otherFormats[base]+", and name requirements.txt instead")
	case extension == ".toml":
		example = `dependencies = ["numpy"] under [project]`
		p.pyprojectFile(name, text)
	case extension == ".yml", extension == ".yaml", condaKey().MatchString(text):
		p.condaFile(name, data)
	default:
		example = "numpy>=2"
		p.requirementsFile(name, text, &p.request.Pip)
	}
	return example
}

// decode returns text with \n line endings. It follows a byte-order mark, because PowerShell's > writes UTF-16.
func (p *fileParser) decode(name string, data []byte) (string, bool) {
	if len(data) > MaxFileSize {
		p.refuse(place{File: name}, "is larger than 1 MiB", "")
		return "", false
	}
	data = textfile.Decode(data)
	// Joined files have byte-order marks in the middle, and DOS tools end a file with Ctrl-Z.
	text := strings.NewReplacer("\r\r\n", "\n", "\r\n", "\n", "\r", "\n", "\ufeff", "", "\x1a", "", "\u00a0", " ").Replace(string(data))
	if at := strings.IndexByte(text, 0); at >= 0 {
		p.refuse(placeAt(name, text, at), "is not UTF-8 text", "save it as UTF-8")
		return "", false
	}
	return text, true
}

func placeAt(name, text string, offset int) place {
	before := text[:offset]
	return place{File: name, Line: 1 + strings.Count(before, "\n"), Column: 1 + len([]rune(before[strings.LastIndexByte(before, '\n')+1:]))}
}

func (p *fileParser) add(list *[]string, at place, entry string) {
	*list = append(*list, entry)
	p.request.Positions[entry] = Position{at.Line, at.Column}
	delete(p.request.IncludedFrom, entry)
	if at.File != p.name {
		if p.request.IncludedFrom == nil {
			p.request.IncludedFrom = map[string]string{}
		}
		p.request.IncludedFrom[entry] = at.File
	}
}

func (p *fileParser) refuse(at place, message, hint string) {
	p.problems = append(p.problems, yamlfile.Problem{File: at.File, Line: at.Line, Column: at.Column, Message: message, Hint: hint})
}

// note records a message once for each file.
func (p *fileParser) note(at place, message string) {
	if message = at.File + ": " + message; !slices.Contains(p.request.Notes, message) {
		p.request.Notes = append(p.request.Notes, message)
	}
}
