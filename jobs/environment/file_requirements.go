package environment

import (
	"fmt"
	"path/filepath"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/environment/internal/pypi"
	"idlegrid/jobs/lazy"
	"idlegrid/jobs/yamlfile"
)

const (
	// maxIncludes bounds the files that one environment reads.
	maxIncludes    = 100
	buildWheelHint = `list projects by name, or build wheels with pip wheel -w wheels and add wheels: ["wheels/*.whl"] to job.yaml`
)

var (
	pipComment = lazy.Regexp(`(^|\s)#.*`)
	pipHash    = lazy.Regexp(`\s+--hash[=\s]\s*\w+:\w+`)
	// pipOption captures the name and the value of -r FILE, -rFILE, --requirement FILE and --requirement=FILE.
	pipOption = lazy.Regexp(`(?s)^(--[\w-]*|-\w?)[=\s]*(.*)`)
	// pipLocation matches a URL or a path in place of a project name.
	pipLocation = lazy.Regexp(`^[^;]*[@/\\]|^\.|\.(zip|tar\.gz|tgz)$`)
	publicIndex = lazy.Regexp(`^https?://pypi\.(python\.)?org/simple/?$`)
	// condaBuilt captures a project that conda installed, for which pip freeze prints the build folder instead of the version.
	condaBuilt = lazy.Regexp(`^([\w.-]+) @ file://\S*_\d{10,}/work(/\S*)?$`)
	// condaListed captures the name, version and build in the output of conda list --export.
	condaListed = lazy.Regexp(`^(\w[\w.+-]*)=([\w.+!]+)(?:=([\w.+]+))?$`)
)

// inclusion is a file together with the list that its requirements go to.
type inclusion struct {
	path string
	list *[]string
}

// requirementsFile reads a pip requirements file into list, which is the request's Pip or Constraints.
func (p *fileParser) requirementsFile(name, text string, list *[]string) {
	p.included[inclusion{filepath.Clean(name), list}] = true
	lines := strings.Split(text, "\n")
	for i := 0; i < len(lines); i++ {
		at := place{File: name, Line: i + 1, Column: 1}
		var joined strings.Builder
		for ; ; i++ {
			part, continues := strings.CutSuffix(strings.TrimRight(pipComment().ReplaceAllString(lines[i], ""), " \t"), `\`)
			joined.WriteString(part)
			if !continues || i == len(lines)-1 {
				break
			}
		}
		line := strings.TrimSpace(joined.String())
		switch conda := condaListed().FindStringSubmatch(line); {
		case line == "@EXPLICIT":
			p.refuse(at, "a list of package URLs is not supported", "use the output of conda env export instead")
			return
		case conda == nil || list != &p.request.Pip:
			p.pipLine(at, line, list)
		case conda[3] == "pypi_0":
			p.pipLine(at, conda[1]+"=="+conda[2], list)
		default:
			p.add(&p.request.Packages, at, line)
		}
	}
}

// pipLine reads a line of a requirements file, or an entry of another file that has the same syntax. Its problems never repeat
// a URL, which may hold a password or a token.
func (p *fileParser) pipLine(at place, line string, list *[]string) {
	if pipHash().MatchString(line) {
		p.note(at, "--hash is ignored, because it describes files on PyPI; the lock file has the SHA-256 of each conda package")
	}
	line = strings.TrimSpace(pipHash().ReplaceAllString(line, ""))
	switch {
	case line == "":
	case line[0] == '-':
		option := pipOption().FindStringSubmatch(line)
		p.pipOption(at, option[1], strings.Trim(option[2], `"'`), list)
	case condaBuilt().MatchString(line):
		p.note(at, `lines with "@ file://" have no version, so any is used; pip list --format=freeze writes the versions`)
		p.add(list, at, condaBuilt().FindStringSubmatch(line)[1])
	case strings.HasSuffix(line, ".whl") && !strings.Contains(line, "://"):
		p.add(&p.request.Wheels, at, relativeTo(p.folder, line))
	case pipLocation().MatchString(line):
		p.refuse(at, "URLs, source folders and source archives are not supported", buildWheelHint)
	default:
		if _, err := pypi.Parse(line); err != nil {
			p.refuse(at, fmt.Sprintf("%q is not a requirement: %v", yamlfile.Clip(redact(line)), err),
				"write one project at a time, such as numpy or scipy>=1.11,<2, as pip freeze does")
		} else {
			p.add(list, at, line)
		}
	}
}

func (p *fileParser) pipOption(at place, option, value string, list *[]string) {
	switch option {
	case "-r", "--requirement":
		p.include(at, value, list)
	case "-c", "--constraint":
		p.include(at, value, &p.request.Constraints)
	case "--pre", "--prefer-binary", "--only-binary", "--no-binary", "--require-hashes", "--trusted-host", "--use-feature":
		// These only guide pip's choice among the files on PyPI.
	case "-i", "--index-url", "--extra-index-url", "-f", "--find-links", "--no-index":
		// A project of the same name on conda-forge may be someone else's, so another source cannot be ignored.
		if !publicIndex().MatchString(value) {
			p.refuse(at, option+" is not supported, because packages come from conda channels",
				`remove it; fetch private projects with pip download -d wheels, and add wheels: ["wheels/*.whl"] to job.yaml`)
		}
	case "-e", "--editable":
		p.refuse(at, "editable projects ("+option+") are not supported", buildWheelHint)
	default:
		p.refuse(at, "the option "+yamlfile.Clip(option)+" is not supported", "remove it")
	}
}

// include reads the requirements file that another file names. A file that has been read already is skipped.
func (p *fileParser) include(at place, name string, list *[]string) {
	path := relativeTo(filepath.Dir(at.File), name)
	switch {
	case name == "" || strings.Contains(name, "://"):
		p.refuse(at, "expected the path of a requirements file", "save the file in the job's folder, and write its path")
		return
	case p.included[inclusion{path, list}]:
		return
	case len(p.included) >= maxIncludes:
		p.refuse(at, fmt.Sprintf("more than %d files are included", maxIncludes), "merge them")
		return
	}
	data, err := p.readFile(path)
	if err != nil {
		p.refuse(at, fmt.Sprintf("%s %v", yamlfile.Clip(name), err), jobs.HintOf(err))
	} else if text, ok := p.decode(path, data); ok {
		p.requirementsFile(path, text, list)
	}
}

// relativeTo resolves a path that may have been written on Windows.
func relativeTo(folder, path string) string {
	if path = filepath.FromSlash(strings.ReplaceAll(path, `\`, "/")); filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(folder, path)
}
