package conda

import (
	"bytes"
	"io/fs"
	"os"
	"strings"
)

// IsWheel reports whether a package's file name is that of a Python wheel.
func IsWheel(name string) bool { return strings.HasSuffix(name, ".whl") }

// HasWheels reports whether Install has put wheels into an environment. pip leaves its name and the wheel's URL with each project.
// A conda package that was built from a wheel can have the URL too, but it names conda as its installer.
func HasWheels(prefix string) (bool, error) {
	root, err := os.OpenRoot(prefix)
	if err != nil {
		return false, err
	}
	defer root.Close()
	contains := func(name, text string) bool {
		const maxSize = 64 << 10 // The packages' own code has written these files.
		if info, err := root.Stat(name); err != nil || !info.Mode().IsRegular() || info.Size() > maxSize {
			return false
		}
		data, err := root.ReadFile(name)
		return err == nil && bytes.Contains(data, []byte(text))
	}
	for _, library := range []string{"Lib", "lib/python*"} {
		projects, err := fs.Glob(root.FS(), library+"/site-packages/*.dist-info")
		if err != nil {
			return false, err
		}
		for _, project := range projects {
			if contains(project+"/INSTALLER", "pip") && contains(project+"/direct_url.json", `.whl"`) {
				return true, nil
			}
		}
	}
	return false, nil
}
