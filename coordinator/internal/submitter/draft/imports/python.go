package imports

import (
	"path"
	"slices"
	"strings"

	"idlegrid/coordinator/internal/submitter/draft/calls"
	"idlegrid/jobs/lazy"
)

var (
	// pythonText matches comments and string literals.
	pythonText = lazy.Regexp(`#[^\n]*|(?s:"""(?:\\.|[^\\])*?"""|'''(?:\\.|[^\\])*?''')|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'`)
	// importStatement matches "import NAMES" and "from MODULE import NAMES", each with an optional "lazy".
	importStatement = lazy.Regexp(`(?m)(?:^|[;:])[ \t]*(?:lazy[ \t]+)?(?:from[ \t]+([.\pL\pN_]+)[ \t]+)?import\b[ \t]*(\([^)]*\)|[^\n;]*)`)
	// pathChange matches a statement that adds a folder, named by string literals, to the module search path.
	pathChange    = lazy.Regexp(`sys\.path\.(?:append|insert)\(.*`)
	stringLiteral = lazy.Regexp(`"([^"]*)"|'([^']*)'`)
)

// importedName is a dotted name that Python code imports.
type importedName struct {
	name string
	dots int // before the name of a relative import
}

func pythonReferences(source string) (r references) {
	source = strings.ReplaceAll(strings.ReplaceAll(source, "\r\n", "\n"), "\\\n", " ")
	for _, statement := range pathChange().FindAllString(source, -1) {
		folder := "."
		for _, literal := range stringLiteral().FindAllStringSubmatch(statement, -1) {
			folder = path.Join(folder, literal[1]+literal[2])
		}
		r.folders = append(r.folders, folder)
	}
	for _, match := range importStatement().FindAllStringSubmatch(pythonText().ReplaceAllString(source, " "), -1) {
		from := strings.TrimLeft(match[1], ".")
		for item := range strings.SplitSeq(strings.Trim(match[2], "()"), ",") {
			if words := strings.Fields(item); len(words) > 0 { // The first is the name, and "as ALIAS" may follow.
				r.imports = append(r.imports, importedName{strings.TrimPrefix(from+"."+words[0], "."), len(match[1]) - len(from)})
			}
		}
	}
	return r
}

// rootsOf returns the folders in which a call looks for modules at its start.
func rootsOf(c calls.Call) []string {
	roots := []string{c.Dir}
	if c.Script != "" {
		roots[0] = path.Dir(c.Script)
	}
	if c.PythonPath != "" {
		roots = append(roots, strings.SplitN(c.PythonPath, ":", maxRoots)...)
	}
	return roots
}

// addImports adds the local modules among a file's imports.
func (s *search) addImports(file string, imports []importedName) {
	for _, imported := range imports {
		roots := s.roots
		if imported.dots > 0 {
			roots = []string{path.Join(path.Dir(file), strings.Repeat("../", imported.dots-1))}
		}
		for _, root := range roots {
			s.addModule(root, imported.name)
		}
	}
}

// extendRoots follows changes of sys.path. It does not evaluate them, so it tries each folder that a statement may mean.
func (s *search) extendRoots(file string, folders []string) {
	for _, folder := range folders {
		for _, root := range []string{path.Join(s.dir, folder), path.Join(path.Dir(file), folder), path.Join(path.Dir(path.Dir(file)), folder)} {
			if !slices.Contains(s.roots, root) && len(s.roots) < maxRoots {
				s.roots = append(s.roots, root)
			}
		}
	}
}

// maxRoots bounds the work for each import.
const maxRoots = 16

// addModule adds the files of a dotted name and of the packages that contain it. The last parts may name something in a module.
func (s *search) addModule(root, name string) {
	const maxDepth = 16
	parts := strings.Split(name, ".")
	for _, part := range parts[:min(len(parts), maxDepth)] {
		root = path.Join(root, part)
		s.add(root + "/__init__.py")
		s.add(root + ".py")
	}
}
