package savedtest

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"idlegrid/jobs/testenv"
)

// These are the first releases that have a feature, by the last part of their version.
const (
	hasTokenList = 851  // and the inventory
	hasBackup    = 1132 // and the audit log, groups, reuse and folders in outputs
	hasArchive   = 1733
	hasCommands  = 1935
)

// The programs that saved the data ran under these names.
const savedHost, savedUser = "saved-pc", "saved-admin"

// requiredReleases keeps an archive from being lost unnoticed. The tests also open any others in testdata.
var requiredReleases = []int{723, 851, 1132, 1267, 1507, 1733, 1935, 2103}

// facts is facts.json.
type facts struct {
	Saved          time.Time
	Folder         string              // in which the data was made
	Addresses      map[string]string   // by state folder
	Keys           map[string]string   // by state folder or person
	Tokens         map[string]string   // by what has happened to them
	Jobs           map[string]string   // by name
	Reports        map[string][]string // by job name
	AccountedHours float64             // of the job "finished"
}

// release is an unpacked archive.
type release struct {
	facts
	number int
	dir    string
}

func (r *release) path(parts ...string) string { return filepath.Join(r.dir, filepath.Join(parts...)) }

// forEachRelease runs a subtest with a new copy of each release's data, starting from a release's number.
func forEachRelease(t *testing.T, first int, test func(*testing.T, *release)) {
	testenv.Slow(t)
	archives, err := filepath.Glob(filepath.Join("testdata", "*.tar.gz"))
	must(t, err)
	missing := slices.Clone(requiredReleases)
	for _, archive := range archives {
		var number int
		if _, err := fmt.Sscanf(filepath.Base(archive), "0.0.%d-", &number); err != nil {
			t.Fatalf("%s is not named after a version: %v", archive, err)
		}
		missing = slices.DeleteFunc(missing, func(n int) bool { return n == number })
		if number >= first {
			t.Run(fmt.Sprint("0.0.", number), func(t *testing.T) { test(t, unpack(t, archive, number)) })
		}
	}
	if len(missing) > 0 {
		t.Errorf("testdata lacks the releases %v", missing)
	}
}

func unpack(t *testing.T, archive string, number int) *release {
	t.Helper()
	r := &release{number: number, dir: t.TempDir()}
	file, err := os.Open(archive)
	must(t, err)
	defer file.Close()
	stream, err := gzip.NewReader(file)
	must(t, err)
	root, err := os.OpenRoot(r.dir)
	must(t, err)
	defer root.Close()
	must(t, extract(tar.NewReader(stream), root))
	must(t, json.Unmarshal([]byte(readFile(t, r.path("facts.json"))), &r.facts))
	return r
}

// extract restores the modification times too, because they decide the age of blobs, checkpoints and cached results.
func extract(archive *tar.Reader, root *os.Root) error {
	times := map[string]time.Time{}
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		if err := extractEntry(archive, header, root); err != nil {
			return err
		}
		times[header.Name] = header.ModTime
	}
	for name, modified := range times {
		if err := root.Chtimes(name, modified, modified); err != nil {
			return err
		}
	}
	return nil
}

func extractEntry(content io.Reader, header *tar.Header, root *os.Root) error {
	mode := header.FileInfo().Mode()
	if mode.IsDir() {
		return root.Mkdir(header.Name, mode.Perm())
	}
	data, err := io.ReadAll(content)
	if header.Typeflag == tar.TypeLink { // The link only saves space. The file was a copy.
		data, err = root.ReadFile(header.Linkname)
	}
	if err != nil {
		return err
	}
	return root.WriteFile(header.Name, data, mode.Perm())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	must(t, err)
	return string(data)
}
