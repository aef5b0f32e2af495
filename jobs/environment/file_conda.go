package environment

import (
	"strings"

	"github.com/goccy/go-yaml/ast"

	"idlegrid/jobs/yamlfile"
)

// condaFile reads an environment.yml.
func (p *fileParser) condaFile(name string, text []byte) {
	conda := condaParser{Reader: yamlfile.Reader{File: name}, files: p}
	if body, problem := yamlfile.Parse(text, "an environment.yml"); problem != nil {
		conda.Add(problem)
	} else if body != nil {
		conda.document(yamlfile.Field{Node: body})
	}
	for _, problem := range conda.Problems {
		problem.Message, problem.Field = redact(problem.Message), redact(problem.Field)
		p.problems = append(p.problems, problem)
	}
}

type condaParser struct {
	yamlfile.Reader
	files *fileParser
}

func (p *condaParser) document(body yamlfile.Field) {
	// name and prefix locate the environment on the author's machine and do not affect its content.
	fields, ok := p.Fields(body, []string{"name", "prefix", "channels", "dependencies", "platforms", "variables"})
	if !ok {
		return
	}
	if f := fields["variables"]; !isEmpty(f) {
		p.Wrong(f, "variables are not read from an environment.yml", "move them to env: in job.yaml")
	}
	for _, f := range p.items(fields["channels"]) {
		p.addText(&p.files.request.Channels, f)
	}
	for _, f := range p.items(fields["platforms"]) {
		p.addText(&p.files.request.Platforms, f)
	}
	for _, f := range p.items(fields["dependencies"]) {
		if _, isMap := f.Node.(ast.MapNode); !isMap {
			p.addText(&p.files.request.Packages, f)
		} else if section, ok := p.Fields(f, []string{"pip"}); ok {
			for _, item := range p.items(section["pip"]) {
				if text, ok := p.Text(item); ok {
					p.files.pipLine(p.position(item), text, &p.files.request.Pip)
				}
			}
		}
	}
}

func isEmpty(f yamlfile.Field) bool { return !f.Present() || f.Node.Type() == ast.NullType }

// items returns the items of an optional list.
func (p *condaParser) items(f yamlfile.Field) []yamlfile.Field {
	if isEmpty(f) {
		return nil
	}
	items, _ := p.List(f) // List records the problem.
	return items
}

func (p *condaParser) addText(list *[]string, f yamlfile.Field) {
	if text, ok := p.Text(f); ok {
		p.files.add(list, p.position(f), strings.TrimSpace(text))
	}
}

func (p *condaParser) position(f yamlfile.Field) place {
	at := yamlfile.At(f.Node, "")
	return place{File: p.File, Line: at.Line, Column: at.Column}
}
