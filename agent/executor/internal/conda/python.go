package conda

import (
	"archive/zip"
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

var errNoPython = errors.New("the package needs Python, which the environment does not contain")

func (m *metadata) isNoarchPython() bool { return m.Noarch == "python" }

// sitePackages returns the folder of Python's libraries, relative to the prefix.
func (in *installer) sitePackages() string {
	if in.python.SitePackages != "" {
		return in.python.SitePackages
	}
	if onWindows {
		return "Lib/site-packages"
	}
	version := strings.Split(in.python.Version, ".")
	return "lib/python" + strings.Join(version[:min(2, len(version))], ".") + "/site-packages"
}

// destination maps a path within a package to its path in the environment.
func (in *installer) destination(m *metadata, name string) string {
	if m.isNoarchPython() {
		switch first, rest, _ := strings.Cut(name, "/"); first {
		case "site-packages":
			return path.Join(in.sitePackages(), rest)
		case "python-scripts":
			return path.Join(scriptsFolder, rest)
		}
	}
	return name
}

// entryPoint captures the parts of "command = module:object.attribute [extras]".
var entryPoint = regexp.MustCompile(`^\s*([^\s=/]+)\s*=\s*([\w.]+)\s*:\s*(\w+)([\w.]*)`)

func (in *installer) writeEntryPoints(m *metadata) error {
	for _, definition := range m.entryPoints {
		parts := entryPoint.FindStringSubmatch(strings.Trim(definition, `"'`))
		if parts == nil {
			return fmt.Errorf("invalid entry point %q", definition)
		}
		command, module, object, attributes := parts[1], parts[2], parts[3], parts[4]
		script := fmt.Sprintf("#!%s\nimport sys\nfrom %s import %s\nif __name__ == '__main__':\n    sys.exit(%s())\n",
			in.path(pythonFile), module, object, object+attributes)
		if err := in.writeScript(scriptsFolder+"/"+command+entryPointSuffix, script); err != nil {
			return err
		}
	}
	return nil
}

func (in *installer) reserveWheel(p Package) error {
	archive, err := zip.OpenReader(p.Path)
	if err != nil {
		return err
	}
	defer archive.Close()
	for _, f := range archive.File {
		if err := in.reserve(int64(f.UncompressedSize64)); err != nil {
			return err
		}
	}
	return nil
}

// installWheels runs pip without an index. pip fails if no wheel or installed package satisfies a wheel's dependency.
func (in *installer) installWheels(ctx context.Context, wheels []Package) error {
	if len(wheels) == 0 {
		return nil
	}
	if in.python == nil {
		return fmt.Errorf("install %s: %w", wheels[0].Name, errNoPython)
	}
	// pip reads the version and tags from the file name, so a renamed wheel is linked under its original name.
	const folder = ".wheels"
	args := []string{
		in.path(pythonFile), "-m", "pip", "install", "--isolated", "--no-index", "--no-cache-dir", "--no-compile",
		"--disable-pip-version-check", "--quiet",
	}
	for _, w := range wheels {
		source, err := filepath.Abs(w.Path)
		if err != nil {
			return err
		}
		if filepath.Base(source) == w.Name {
			args = append(args, source)
			continue
		}
		link := path.Join(folder, w.Name)
		if err := in.create(link, 0, func() error { return in.root.Symlink(source, link) }); err != nil {
			return err
		}
		args = append(args, path.Join(in.prefix, link))
	}
	if err := in.run(ctx, "install wheels (their dependencies must be listed in packages or wheels)", args); err != nil {
		return in.blameIfNeverCreated(pythonFile, err)
	}
	return in.root.RemoveAll(folder)
}

// compileScript skips test suites, which jobs rarely import. It tolerates files that do not compile, such as templates.
const compileScript = `import compileall, re, sys
compileall.compile_dir(sys.argv[1], maxlevels=50, quiet=2, rx=re.compile(r"[\\/](tests?|idlelib)[\\/]"))`

// compilePython writes the bytecode that units cannot cache themselves, because their environment is read-only.
func (in *installer) compilePython(ctx context.Context) error {
	if in.python == nil {
		return nil
	}
	library := in.path(path.Dir(in.sitePackages()))
	err := in.run(ctx, "compile Python modules", []string{in.path(pythonFile), "-Wignore", "-c", compileScript, library})
	return in.blameIfNeverCreated(pythonFile, err)
}
