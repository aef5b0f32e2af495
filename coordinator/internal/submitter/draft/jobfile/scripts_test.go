package jobfile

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
		spec, err := Finished(Read(strings.NewReader("name: j\nplatforms: [linux-64]\n"+keys), "job.yaml", dir))
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(spec.Imports, []string{"one.py", "two.py"}) {
			t.Errorf("%s: imports %q", keys, spec.Imports)
		}
	}
}

func TestImportsOfInlinePython(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"a.py": "import helper", "b.py": "", "helper.py": "", "unused.py": "", "modules.txt": "a\nb\n",
		"commands.txt": "python -m a 1\npython -m a 2\necho python -m unused\npython -c 'import b' > log\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, keys := range []string{
		"command: [sh, -c, '${line}']\nunits: {lines: commands.txt}",
		"command: [sh, -c, 'python -m a | python -m b']\nunits: 1",
		"command: timeout 5 python -m ${line}\nunits: {lines: modules.txt}",
		"command: [sh, -c, 'python -m $M']\nenv: {M: '${line}'}\nunits: {lines: modules.txt}",
	} {
		spec, err := Finished(Read(strings.NewReader("name: j\nplatforms: [linux-64]\n"+keys), "job.yaml", dir))
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(spec.Imports, []string{"a.py", "b.py", "helper.py"}) {
			t.Errorf("%s: imports %q", keys, spec.Imports)
		}
	}
}
