package userfolder

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"idlegrid/agent/peer/durable"
)

// The rules below keep a result from becoming code that runs without being asked for. They ignore case and trailing dots and spaces on
// every system, because the target may be on another system's drive.
var (
	// repositoryName matches the folders of version control systems, also by their short names on Windows.
	repositoryName = regexp.MustCompile(`(?i)^(\.(git|hg|svn)|(git|hg|svn)~\d+)$`)
	// shortName matches the names that Windows may treat as an alias of another name, such as SSH~1 for .ssh.
	shortName = regexp.MustCompile(`^[^.]{1,6}~\d+(\.[^.]{1,3})?$`)
	// hiddenData matches the only hidden files that are collected: Zarr's metadata, Hadoop's checksums, and markers.
	hiddenData = regexp.MustCompile(`^\.(z(array|attrs|group|metadata)|.*\.crc|(.*\.)?done|snakemake_timestamp|gitignore|(git)?keep|nojekyll|DS_Store)$`)
	// settingsName matches the visible files and folders that programs load at their start. make prefers two of them to Makefile.
	settingsName = regexp.MustCompile(`(?i)^(R(profile|environ)\.site|(site|user)customize(\..*)?|conftest\.py|matplotlibrc|startup\.m|` +
		`(pytest|tox)\.ini|setup\.cfg|(pyproject|pytest|uv|pixi)\.toml|` +
		`(sys)?profile\.do|GNUmakefile|latexmkrc|_vimrc|(.*_)?profile\.ps1|desktop\.ini|autorun\.inf|LaunchAgents|AppData|(?-i)makefile)$`)
	// environmentName matches the folders that hold installed packages, and the files that would make one.
	environmentName = regexp.MustCompile(`(?i)^(venv|pyvenv\.cfg|conda-meta|(site|dist)-packages|.*\.(dist|egg)-info|__py(cache|packages)__|renv|packrat|node_modules)$`)
	// environmentPart matches the folders that belong to an environment which shares its top folder with the user's files.
	environmentPart = regexp.MustCompile(`(?i)^((conda|s)?bin|Scripts|lib(64|s|rary|exec)?|DLLs|etc|include|share|hooks|config)$`)
	// moduleName matches the files that Python can import, and scriptName those that make it import from their folder.
	moduleName = regexp.MustCompile(`(?i)^[\pL_][\pL\pN_]*\.(py[wc]?|([^.]+\.)?(so|pyd))$`)
	scriptName = regexp.MustCompile(`(?i)\.(pyw?|ipynb)$`)
	// testName matches the modules that pytest imports from every folder.
	testName = regexp.MustCompile(`(?i)^(test_.*|.*_test)\.py$`)
	// ignorable matches what Windows or macOS leaves out of a name.
	ignorable = regexp.MustCompile(`\p{Cf}|[. ]+$`)
)

// environmentMarkers make a folder of any name a Python or conda environment, an installed R package or a bare repository.
var environmentMarkers = []string{
	"pyvenv.cfg", "conda-meta", "bin/activate", "bin/python", "bin/python3", "Scripts/activate", "Scripts/python.exe", "Meta/package.rds", "refs/heads",
}

// protection returns why no result may be written at a path, or "".
func (t *target) protection(name string) string {
	parts := strings.Split(name, "/")
	for i, part := range parts {
		folder, rest := path.Join(parts[:i]...), path.Join(parts[i:]...)
		switch plain := ignorable.ReplaceAllString(part, ""); {
		case repositoryName.MatchString(plain), plain == "HEAD" && i+1 == len(parts): // That file makes a bare repository.
			return fmt.Sprintf("%.80q is reserved for version control", part)
		case strings.HasPrefix(plain, ".") && (i+1 < len(parts) || !hiddenData.MatchString(plain)), t.windows && shortName.MatchString(plain):
			return fmt.Sprintf("the hidden name %.80q could change the settings of your programs", part)
		case settingsName.MatchString(plain):
			return fmt.Sprintf("your programs could load %.80q at their start", part)
		case environmentName.MatchString(plain), startsWithMarker(rest):
			return fmt.Sprintf("%.200q belongs to an environment, whose programs you could run later", rest)
		case (i > 0 || environmentPart.MatchString(plain)) && t.markerOf(folder) != "":
			return fmt.Sprintf("%.200q marks an environment, whose programs you could run later", t.markerOf(folder))
		}
	}
	lower := strings.ToLower(name) + "/"
	if lower == t.table {
		return "it would overwrite the table"
	} else if slices.ContainsFunc(t.reserved, func(prefix string) bool { return strings.HasPrefix(lower, prefix) }) {
		return "it would change the results folder"
	}
	return ""
}

func startsWithMarker(name string) bool {
	return slices.ContainsFunc(environmentMarkers, func(marker string) bool {
		return strings.HasPrefix(strings.ToLower(name)+"/", strings.ToLower(marker)+"/")
	})
}

// markerOf returns the path of one of the environmentMarkers that a folder has, or would get from the results, or "".
func (t *target) markerOf(folder string) string {
	if _, isKnown := t.markers[folder]; !isKnown {
		t.markers[folder] = ""
		for _, marker := range environmentMarkers {
			if _, err := t.root.Lstat(path.Join(folder, marker)); err == nil || t.isResult(path.Join(folder, marker)) {
				t.markers[folder] = path.Join(folder, marker)
			}
		}
	}
	return t.markers[folder]
}

// mayHideModule reports whether the user's scripts could import a new file in place of another module of that name, or pytest as a test.
func (c *collection) mayHideModule(name string) bool {
	folder, base := path.Dir(name), ignorable.ReplaceAllString(path.Base(name), "")
	isPackage := strings.HasPrefix(strings.ToLower(base), "__init__.")
	return testName.MatchString(base) || moduleName.MatchString(base) && (c.isImportRoot(folder) || isPackage && c.isImportRoot(path.Dir(folder)))
}

// isImportRoot reports whether a folder is the target, or had a Python script or package before this Collect. One that cannot be
// listed counts too.
func (c *collection) isImportRoot(folder string) bool {
	if _, isKnown := c.importRoots[folder]; !isKnown {
		entries, err := fs.ReadDir(c.target.root.FS(), folder)
		c.importRoots[folder] = durable.IgnoreMissing(err) != nil || slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
			name := path.Join(folder, e.Name())
			if e.IsDir() {
				return c.existedBefore(path.Join(name, "__init__.py"))
			}
			return scriptName.MatchString(name) && c.existedBefore(name)
		})
	}
	return c.importRoots[folder]
}

// existedBefore reports whether the target has a file that this Collect has not written.
func (c *collection) existedBefore(name string) bool {
	_, err := c.target.root.Lstat(name)
	result := c.files.at(c.from.PathKey(name))
	return err == nil && (result == nil || result.written.IsZero())
}
