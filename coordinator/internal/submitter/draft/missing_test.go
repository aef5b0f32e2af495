package draft

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/fstest"

	"idlegrid/jobs/manifest"
)

func noteFor(t *testing.T, path string) string {
	t.Helper()
	missing, mayBeOutputs := prepared(t, Source{Path: path}).Missing()
	certain, mentioned := describeMissing("", missing), describeMissing("", mayBeOutputs)
	return strings.TrimSpace(strings.TrimSuffix(certain+" | "+mentioned, "| "))
}

func TestMissing(t *testing.T) {
	t.Setenv("FACTOR", "3")
	for job, want := range map[string]string{
		"command: python share.py ${file}\nunits: {files: data/*.csv}":                                                   "data/*.csv (mentioned in share.py); $FACTOR (mentioned in helpers.py) | settings.ini (mentioned in helpers.py)",
		"command: python share.py ${file}\nunits: {files: data/*.csv}\ninputs: [data, settings.ini]\nenv: {FACTOR: '3'}": "",
		"command: e settings.ini\nunits: 1\noutputs: '**'":                                                               "| settings.ini (mentioned in the command)",
		"command: e settings.ini\nunits: 1\noutputs: settings.ini":                                                       "",
		"command: e ${line}\nunits: {lines: list.txt}":                                                                   "| ${line} (the command names data)",
		"command: e ${line}\nunits: {lines: list.txt}\ninputs: ${line}":                                                  "",
		"command: [sh, -c, 'ls \"$GRID_PARAM_line\"']\nunits: {lines: list.txt}":                                         "| ${line} (the command names data)",
		"command: [sh, -c, 'ls ${line} | wc']\nunits: {lines: list.txt}":                                                 "| ${line} (the command names data)",
		"command: [sh, -c, 'id >$GRID_PARAM_line.txt']\nunits: {lines: list.txt}":                                        "",
		"command: sh in.sh\nenv: {IN: '${line}'}\nunits: {lines: list.txt}":                                              "| ${line} (the command names data)",
		"command: sh in.sh\nenv: {IN: '${line}'}\nunits: {lines: list.txt}\ninputs: ${line}":                             "",
		"command: e list.txt\nunits: {lines: list.txt}":                                                                  "| list.txt (mentioned in the command)",
		"command: sh -c ${c}\nunits: {parameters: {c: 'wc <settings.ini'}}":                                              "| settings.ini (mentioned in the command)",
		"command: [sh, -c, 'cat data/${m}.csv']\nunits: {parameters: {m: [a, b]}}\ninputs: data/${m}.csv":                "",
	} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, fstest.MapFS{
			"job.yaml": {Data: []byte("name: j\n" + job)}, "data/a.csv": {}, "data/b.csv": {}, "settings.ini": {}, "list.txt": {Data: []byte("data\n")},
			"in.sh":    {Data: []byte(`ls "$IN"`)},
			"share.py": {Data: []byte("import helpers\nglob.glob('data/*.csv')")}, "helpers.py": {Data: []byte("read('settings.ini')\nos.getenv('FACTOR')")},
		}); err != nil {
			t.Fatal(err)
		}
		if got := noteFor(t, filepath.Join(dir, "job.yaml")); got != want {
			t.Errorf("%s\n got %s\nwant %s", job, got, want)
		}
	}
}

func TestParseEnv(t *testing.T) {
	t.Setenv("B", "${b}")
	t.Setenv("C", "")
	got, err := ParseEnv([]string{"C,B", "A=1", "A=x,y=z"})
	if want := []manifest.EnvVar{{Name: "A", Value: "x,y=z"}, {Name: "B", Value: "$${b}"}, {Name: "C"}}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
	for _, flag := range []string{"", "=1", "NOT_SET_ANYWHERE", "_", "B,C=1", "A=\xff"} {
		if _, err := ParseEnv([]string{flag}); err == nil {
			t.Errorf("--env %q was accepted", flag)
		}
	}
}
