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
		"command: python fit.py\nstdin: list\nunits: 1":            {{"fit.py", 10, SourceListed, "fit.py"}, {"lib.py", 2, SourceImported, ""}, {"list", 2, SourceListed, "list"}},
		"command: cat\ninputs: [data, data/b]\nunits: 1":           {{"data/a", 2, SourceListed, "data"}, {"data/b", 2, SourceListed, "data/b"}},
		"command: cat\nunits: {files: '*.db'}":                     {{"x.db", 2, SourceListed, "*.db"}, {"x.db-wal", 2, SourceCompanion, ""}},
		"command: cat\ninputs: data/${line}\nunits: {lines: list}": {{"data/a", 2, SourceListed, "data/${line}"}, {"list", 2, SourceValues, "list"}},
		"command: cat\nenvironment: requirements.txt\nunits: 1":    {{"a.whl", 2, SourceListed, "a.whl"}},
		"command: cat\nunits: {split: list, header: 0}":            {{"list", 2, SourceSplit, "list"}},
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
