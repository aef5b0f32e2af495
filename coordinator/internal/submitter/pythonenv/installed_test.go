package pythonenv

import (
	"os"
	"slices"
	"testing"
	"testing/fstest"
)

func TestVersionAndOriginsAreReadFromFiles(t *testing.T) {
	files := fstest.MapFS{"pyvenv.cfg": {Data: []byte("home = /usr/bin\r\nversion_info = 3.12.1\r\n")}}
	for name, url := range map[string]string{"built": "file:///feedstock_root/a", "index": "", "local": "file:///src/a"} {
		folder := "Lib/site-packages/" + name + "-1.dist-info/"
		if files[folder+"INSTALLER"] = (&fstest.MapFile{Data: []byte("pip\n")}); url != "" {
			files[folder+"direct_url.json"] = &fstest.MapFile{Data: []byte(`{"url": "` + url + `"}`)}
		}
	}
	e := &Environment{Dir: t.TempDir()}
	if err := os.CopyFS(e.Dir, files); err != nil {
		t.Fatal(err)
	}
	want := []Distribution{{"built", "1", true, false}, {"index", "1", true, false}, {"local", "1", true, true}}
	if got, err := e.Installed(); err != nil || !slices.Equal(got, want) || e.Version() != "3.12" {
		t.Errorf("got %v, %v, and the version %q", got, err, e.Version())
	}
}
