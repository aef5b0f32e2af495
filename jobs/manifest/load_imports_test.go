package manifest

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestImportsOfEveryUnitsScript(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"model_a.py": "import one", "model_b.py": "import two", "one.py": "", "two.py": "", "unused.py": "",
		"commands.txt": "python model_a.py 1\npython model_a.py 2\npython model_b.py 1 > log\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, keys := range []string{
		"command: python ${file}\nunits: {files: model_*.py}",
		"command: [sh, -c, '${line}']\nunits: {lines: commands.txt}\ninputs: model_*.py",
	} {
		spec, err := Read(strings.NewReader("name: j\nplatforms: [linux-64]\n"+keys), "job.yaml", dir, nil)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(spec.Imports, []string{"one.py", "two.py"}) {
			t.Errorf("%s: imports %q", keys, spec.Imports)
		}
	}
}
