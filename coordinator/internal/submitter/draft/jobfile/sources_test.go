package jobfile

import (
	"maps"
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestSources(t *testing.T) {
	dir, tree := t.TempDir(), fstest.MapFS{"fit.py": {Data: []byte("import lib")}, "requirements.txt": {Data: []byte("./a.whl")}}
	for name := range strings.FieldsSeq("lib.py data/a data/b x.db x.db-wal list unused a.whl") {
		tree[name] = &fstest.MapFile{Data: []byte("a\n")}
	}
	if err := os.CopyFS(dir, tree); err != nil {
		t.Fatal(err)
	}
	for job, sources := range map[string][]Source{
		"command: python fit.py\nstdin: list\nunits: 1":            {{"fit.py", 10, asNamed, "fit.py"}, {"lib.py", 2, asImport, ""}, {"list", 2, asNamed, "list"}},
		"command: cat\ninputs: [data, data/b]\nunits: 1":           {{"data/a", 2, Cause{"in the folder data", Matched}, "data"}, {"data/b", 2, asNamed, "data/b"}},
		"command: cat\nunits: {files: '*.db'}":                     {{"x.db", 2, Cause{"matches *.db", Matched}, "*.db"}, {"x.db-wal", 2, asCompanion, ""}},
		"command: cat\ninputs: data/${line}\nunits: {lines: list}": {{"data/a", 2, Cause{"matches data/${line}", Matched}, "data/${line}"}, {"list", 2, asValues, "list"}},
		"command: cat\nenvironment: requirements.txt\nunits: 1":    {{"a.whl", 2, asNamed, "a.whl"}},
		"command: cat\nunits: {split: list, header: 0}":            {{"list", 2, asBlocks, "list"}},
	} {
		spec, err := Finished(Read(strings.NewReader("name: a\n"+job), "job.yaml", dir))
		if err != nil {
			t.Fatal(err)
		}
		got, want := map[Source]int{}, map[Source]int{}
		for source := range spec.Sources(nil) {
			got[source]++
		}
		for _, source := range sources {
			want[source]++
		}
		if !maps.Equal(got, want) {
			t.Errorf("%s\ngot %v", job, got)
		}
	}
}
