package sandbox

import (
	"archive/tar"
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// FuzzReadArchive checks that a checkpoint writes nothing outside its folder, and no more files than the limit.
func FuzzReadArchive(f *testing.F) {
	for _, headers := range [][]tar.Header{
		{{Name: "../escaped"}},
		{{Name: "up", Typeflag: tar.TypeSymlink, Linkname: ".."}, {Name: "up/escaped"}},
		{{Name: "link", Typeflag: tar.TypeSymlink, Linkname: "../escaped"}, {Name: "link"}},
		{{Name: "1"}, {Name: "2"}, {Name: "3"}},
	} {
		b := bytes.NewBuffer(make([]byte, len(jobs.Digest{})))
		w := tar.NewWriter(b)
		for _, h := range headers {
			if err := w.WriteHeader(&h); err != nil {
				f.Fatal(err)
			}
		}
		f.Add(b.Bytes())
	}
	f.Fuzz(func(t *testing.T, archive []byte) {
		dir := t.TempDir()
		err := readArchive(bytes.NewReader(archive), dir, jobs.Digest{}, &gridv1.ExecutorLimits{OutFiles: 2, OutBytes: 100})
		inside, _ := os.ReadDir(dir)
		if beside, _ := os.ReadDir(filepath.Dir(dir)); len(beside) != 1 || len(inside) > 2 {
			t.Errorf("wrote %v inside and %v beside the folder: %v", inside, beside, err)
		}
	})
}
