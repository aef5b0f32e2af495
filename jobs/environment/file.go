package environment

import (
	"path/filepath"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"idlegrid/jobs/yamlfile"
)

// MaxFileSize bounds an environment.yml, in bytes.
const MaxFileSize = 1 << 20

// ParseFile reads a conda environment.yml. name is the file's path: it appears in problems, and wheels in the pip section
// are relative to its folder. The error is a yamlfile.Problems.
func ParseFile(name string, text []byte) (Request, error) {
	p := fileParser{Reader: yamlfile.Reader{File: name}, request: Request{Positions: map[string]Position{}}}
	if len(text) > MaxFileSize {
		p.Add(&yamlfile.Problem{Message: "is larger than 1 MiB"})
	} else if body, problem := yamlfile.Parse(text, "an environment.yml"); problem != nil {
		p.Add(problem)
	} else if body != nil {
		p.document(yamlfile.Field{Node: body})
	}
	if len(p.Problems)+len(p.request.Packages)+len(p.request.Pip)+len(p.request.Wheels) == 0 {
		p.Add(&yamlfile.Problem{Message: "lists no packages", Hint: "add a line such as dependencies: [python=3.12, numpy]"})
	}
	if len(p.Problems) > 0 {
		return Request{}, p.Problems.Sorted()
	}
	return p.request, nil
}

type fileParser struct {
	yamlfile.Reader
	request Request
}

func (p *fileParser) document(body yamlfile.Field) {
	// name and prefix locate the environment on the author's machine and do not affect its content.
	fields, ok := p.Fields(body, []string{"name", "prefix", "channels", "dependencies", "platforms", "variables"})
	if !ok {
		return
	}
	if f := fields["variables"]; !isEmpty(f) {
		p.Wrong(f, "variables are not read from an environment.yml", "move them to env: in job.yaml")
	}
	for _, f := range p.items(fields["channels"]) {
		p.addText(&p.request.Channels, f)
	}
	for _, f := range p.items(fields["platforms"]) {
		p.addText(&p.request.Platforms, f)
	}
	for _, f := range p.items(fields["dependencies"]) {
		if _, isMap := f.Node.(ast.MapNode); !isMap {
			p.addText(&p.request.Packages, f)
		} else if section, ok := p.Fields(f, []string{"pip"}); ok {
			for _, item := range p.items(section["pip"]) {
				p.pipItem(item)
			}
		}
	}
}

func (p *fileParser) pipItem(f yamlfile.Field) {
	text, ok := p.Text(f)
	if !ok {
		return
	}
	switch text = strings.TrimSpace(text); {
	case strings.HasSuffix(text, ".whl") && !strings.Contains(text, "://"):
		path := filepath.FromSlash(strings.ReplaceAll(text, `\`, "/"))
		if !filepath.IsAbs(path) {
			path = filepath.Join(filepath.Dir(p.File), path)
		}
		p.add(&p.request.Wheels, f, path)
	case pipRequirement.MatchString(text):
		p.add(&p.request.Pip, f, text)
	default:
		p.Wrong(f, "pip options, URLs and source folders are not supported: "+yamlfile.Clip(redact(text)), buildWheelHint)
	}
}

func isEmpty(f yamlfile.Field) bool { return !f.Present() || f.Node.Type() == ast.NullType }

// items returns the items of an optional list.
func (p *fileParser) items(f yamlfile.Field) []yamlfile.Field {
	if isEmpty(f) {
		return nil
	}
	items, _ := p.List(f) // List records the problem.
	return items
}

func (p *fileParser) addText(list *[]string, f yamlfile.Field) {
	if text, ok := p.Text(f); ok {
		p.add(list, f, strings.TrimSpace(text))
	}
}

func (p *fileParser) add(list *[]string, f yamlfile.Field, entry string) {
	*list = append(*list, entry)
	at := yamlfile.At(f.Node, "")
	p.request.Positions[entry] = Position{Line: at.Line, Column: at.Column}
}
