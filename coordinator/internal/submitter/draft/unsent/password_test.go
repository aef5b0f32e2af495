package unsent

import (
	"os"
	"testing"
	"testing/fstest"
)

func TestAGlobThatCoversAPasswordIsTooBroad(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{"conf/db.yaml": {Data: []byte("password: hunter2")}, "conf/a.yaml": {}, "data/a.csv": {}}); err != nil {
		t.Fatal(err)
	}
	want := map[string]bool{"conf/*.yaml": true, "conf/db.yaml": false, "data/*.csv": false}
	found := Find(Job{Dir: dir, Scripts: []Script{{Text: "cat conf/*.yaml conf/db.yaml data/*.csv"}}}, nil)
	for _, m := range found {
		if m.IsTooBroad() != want[m.Name] {
			t.Errorf("got %+v", m)
		}
	}
	if len(found) != len(want) {
		t.Errorf("found %+v", found)
	}
}
