package jobfile

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestShellScriptsAreFollowed(t *testing.T) {
	for _, c := range []struct{ keys, script, added, note string }{
		{"command: timeout 5 python fit.py", "", "fit.py helper.py", ""},
		{"command: bash run.sh", "python fit.py $1; cat tool windows.sh; ./compiled", "fit.py helper.py", ""},
		{"command: bash run.sh", "./tool", "helper.py tool*", ""},
		{"command: bash run.sh", "python $GRID_PARAM_name.py", "fit.py helper.py", ""},
		{"command: date\ncombine: nice sh run.sh", "python -m fit", "fit.py helper.py run.sh", ""},
		{"command: bash run.sh", ". windows.sh", "windows.sh", "windows.sh has Windows line endings"},
		{"command: uv run fit.py", "", "fit.py helper.py", ""},
		{"command: bash run.sh", "python $(cat name)", "", "cannot tell which code `python $(cat name)` in run.sh runs"},
		{"command: bash run.sh\ninputs: ['*.py', windows.sh]", "python $(cat name)", "", ""},
	} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, fstest.MapFS{
			"run.sh": {Data: []byte(c.script)}, "fit.py": {Data: []byte("import helper")}, "helper.py": {}, "compiled": {Data: []byte("\x7fELF\x00")},
			"tool": {Data: []byte("#!/usr/bin/env python\nimport helper")}, "windows.sh": {Data: []byte("A=1\r\n")},
		}); err != nil {
			t.Fatal(err)
		}
		spec, err := Finished(Read(strings.NewReader("name: j\nargs: ['${name}']\nunits: {parameters: {name: [helper, fit]}}\n"+c.keys), "job.yaml", dir))
		if err != nil {
			t.Fatal(err)
		}
		var added []string
		for _, name := range spec.Imports {
			added = append(added, name+map[bool]string{true: "*"}[spec.Executable[name]])
		}
		if notes := strings.Join(spec.Notes, "\n"); strings.Join(added, " ") != c.added || !strings.Contains(notes, c.note) || (notes == "") != (c.note == "") {
			t.Errorf("%s with %s: added %q, and noted %q", c.keys, c.script, added, notes)
		}
	}
}
