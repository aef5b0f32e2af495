package environment

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"idlegrid/jobs/environment/internal/pypi"
	"idlegrid/jobs/yamlfile"
)

// pyproject is a decoded pyproject.toml.
type pyproject struct {
	name, text string
	tables     map[string]any
}

// pyprojectFile reads the dependencies and the Python version of a pyproject.toml. Optional dependencies are not installed.
func (p *fileParser) pyprojectFile(name, text string) {
	file := pyproject{name: name, text: text}
	if err := toml.Unmarshal([]byte(text), &file.tables); err != nil {
		at := place{File: name}
		if syntax, ok := errors.AsType[*toml.DecodeError](err); ok {
			at.Line, at.Column = syntax.Position()
		}
		p.refuse(at, "cannot be read as TOML: "+yamlfile.OneLine(redact(strings.TrimPrefix(err.Error(), "toml: "))),
			`save it as UTF-8, and write lists with plain quotes and commas: ["numpy", "scipy"]`)
		return
	}
	for _, version := range p.tomlTexts(file, "project.requires-python") {
		if python, err := pypi.Parse("python" + version.text); err != nil || python.Project != "python" {
			p.refuse(version.at, "requires-python is not a version limit", `write it like ">=3.11"`)
		} else {
			p.add(&p.request.Packages, version.at, python.CondaSpec("python"))
		}
	}
	const requirementsFiles = "tool.setuptools.dynamic.dependencies.file"
	isDynamic := slices.ContainsFunc(p.tomlTexts(file, "project.dynamic"), func(key tomlText) bool { return key.text == "dependencies" })
	switch {
	case file.value("project.dependencies") != nil:
		for _, dependency := range p.tomlTexts(file, "project.dependencies") {
			p.pipLine(dependency.at, dependency.text, &p.request.Pip)
			p.refuseOtherSource(file, dependency)
		}
	case file.value(requirementsFiles) != nil:
		for _, path := range p.tomlTexts(file, requirementsFiles) {
			p.include(path.at, path.text, &p.request.Pip)
		}
	case file.hasPoetryDependencies():
		p.refuse(placeAt(name, text, max(0, strings.Index(text, "[tool.poetry.dependencies"))), "Poetry's own dependency table is not supported",
			"move the list to dependencies under [project], or name the output of "+poetryExport)
	case isDynamic:
		p.refuse(placeAt(name, text, file.offsetOf("project.dynamic")), "the dependencies are computed by a build tool",
			"list them under [project], or name a requirements.txt instead")
	}
	if len(p.request.Pip) == 0 {
		p.note(place{File: name}, "[project] has no dependencies; optional dependencies and groups are not installed")
	}
}

// refuseOtherSource keeps a project that uv takes from a repository, a folder or a private index from being replaced by
// conda-forge's package of the same name.
func (p *fileParser) refuseOtherSource(file pyproject, dependency tomlText) {
	requirement, err := pypi.Parse(dependency.text)
	sources, _ := file.value("tool.uv.sources").(map[string]any)
	for project := range sources {
		if err == nil && pypi.Normalize(project) == requirement.Project {
			p.refuse(dependency.at, requirement.Project+" comes from [tool.uv.sources], which is not supported",
				`name a requirements.txt instead, and add the project's wheel to job.yaml: wheels: ["wheels/*.whl"]`)
		}
	}
}

// hasPoetryDependencies reports whether Poetry's own table lists more than the version of Python.
func (f pyproject) hasPoetryDependencies() bool {
	table, _ := f.value("tool.poetry.dependencies").(map[string]any)
	return len(table) > 1 || len(table) == 1 && table["python"] == nil
}

// value returns the value of a dotted key, or nil.
func (f pyproject) value(key string) any {
	var value any = f.tables
	for part := range strings.SplitSeq(key, ".") {
		table, _ := value.(map[string]any)
		value = table[part]
	}
	return value
}

// offsetOf searches the text for a dotted key, because the decoder does not report where values are. It returns 0 if the key is
// spelled unusually.
func (f pyproject) offsetOf(key string) int {
	offset := 0
	for part := range strings.SplitSeq(key, ".") {
		found := regexp.MustCompile(`(?m)(?:^|[\[.{,])[ \t]*["']?(` + part + `)["']?[ \t]*[\].=]`).FindStringSubmatchIndex(f.text[offset:])
		if found == nil {
			return 0
		}
		offset += found[2]
	}
	return offset
}

type tomlText struct {
	text string
	at   place
}

// tomlTexts returns the string or the list of strings at a dotted key.
func (p *fileParser) tomlTexts(f pyproject, key string) []tomlText {
	value, offset := f.value(key), f.offsetOf(key)
	items, isList := value.([]any)
	if !isList && value != nil {
		items = []any{value}
	}
	var texts []tomlText
	for _, item := range items {
		text, ok := item.(string)
		if !ok {
			p.refuse(placeAt(f.name, f.text, offset), key+" must be text in quotes, or a list of such texts",
				`write it like dependencies = ["numpy>=2", "scipy"] or requires-python = ">=3.11"`)
			return nil
		}
		unescaped, _, _ := strings.Cut(text, `"`)
		if found := regexp.MustCompile(`(?m)^[^#\n]*?["'](` + regexp.QuoteMeta(unescaped) + `)`).FindStringSubmatchIndex(f.text[offset:]); found != nil {
			offset += found[2]
		}
		texts = append(texts, tomlText{text, placeAt(f.name, f.text, offset)})
	}
	return texts
}
