package conda

import (
	"os"
	"testing"
	"testing/fstest"
)

func TestHasWheels(t *testing.T) {
	const wheel, source = `{"url": "file:///in/tool-1-py3-none-any.whl"}`, `{"url": "file:///feedstock/work"}`
	for _, c := range []struct {
		library, installer, url string
		want                    bool
	}{
		{"lib/python3.12", "pip", wheel, true},
		{"Lib", "pip", wheel, true},
		{"lib/python3.12", "conda", wheel, false},
		{"lib/python3.12", "pip", source, false},
	} {
		prefix, project := t.TempDir(), c.library+"/site-packages/tool-1.dist-info/"
		files := fstest.MapFS{project + "INSTALLER": {Data: []byte(c.installer + "\n")}, project + "direct_url.json": {Data: []byte(c.url)}}
		if err := os.CopyFS(prefix, files); err != nil {
			t.Fatal(err)
		}
		if got, err := HasWheels(prefix); got != c.want || err != nil {
			t.Errorf("%+v: got %v, %v", c, got, err)
		}
	}
}
