package results

import (
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"maps"
	"testing"

	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

func TestArchiveEqualsFolder(t *testing.T) {
	result := success()
	result.Outcome.Files = append(result.Outcome.Files, record.File{Path: "Z.TXT"}, record.File{Path: "c:/nul", Data: []byte("renamed")})
	folder := open(t, t.TempDir(), squares)
	folder.System = "windows"
	put(t, folder, 7, result)

	var zipped bytes.Buffer
	archive := NewArchive(&zipped, squares, NoParameters{})
	if err := errors.Join(folder.Save(), archive.Put(7, &result), archive.Finish(folder.Rows())); err != nil {
		t.Fatal(err)
	}
	unzipped, err := zip.NewReader(bytes.NewReader(zipped.Bytes()), int64(zipped.Len()))
	if err != nil {
		t.Fatal(err)
	}
	got, want := contentsOf(t, unzipped), tree(t, folder.Dir())
	delete(want, lockFile)
	if !maps.Equal(got, want) || got["units/000007/out/c_/_nul"] != "renamed" {
		t.Errorf("the archive has\n%q\nbut the folder has\n%q", got, want)
	}
}

func TestArchiveLimit(t *testing.T) {
	archive := NewArchive(io.Discard, squares, NoParameters{})
	archive.files = maxArchiveFiles - unitFiles
	for _, err := range []error{archive.Put(0, new(success())), FitsArchive(maxArchiveFiles)} {
		if jobs.KindOf(err) != jobs.Exhausted {
			t.Errorf("too many files: %v", err)
		}
	}
}
