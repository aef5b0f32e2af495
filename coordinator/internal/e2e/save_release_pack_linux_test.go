package e2e_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// unsavedPaths are the daemons' output, and the programs that agents have compiled for this machine's processor.
var unsavedPaths = regexp.MustCompile(`^[^/]+\.log$|^agent\d/cache$`)

// machineTraces returns a pattern for this machine's paths and names. Call it before hideMachine.
func machineTraces(t *testing.T) *regexp.Regexp {
	t.Helper()
	host, hostErr := os.Hostname()
	account, userErr := user.Current()
	cache, cacheErr := os.UserCacheDir()
	module, moduleErr := filepath.Abs("../../..")
	noError(t, errors.Join(hostErr, userErr, cacheErr, moduleErr))
	patterns := []string{`/(home|root|dev/shm|var/tmp)/`}
	for _, folder := range []string{account.HomeDir, cache, module, filepath.Dir(t.TempDir()), os.Getenv(binVariable)} {
		patterns = append(patterns, regexp.QuoteMeta(folder+"/"))
	}
	for _, name := range []string{host, account.Username} {
		// Shorter names, such as root, occur by chance. The namespaces hide those too, and package savedtest checks the stored names.
		if len(name) > 4 {
			patterns = append(patterns, `\b`+regexp.QuoteMeta(name)+`\b`)
		}
	}
	return regexp.MustCompile(strings.Join(patterns, "|"))
}

// packSavedFolder returns savedFolder as a compressed tar archive, with modes and modification times. It fails the test if a
// file has one of the traces.
func packSavedFolder(t *testing.T, traces *regexp.Regexp) []byte {
	t.Helper()
	var packed bytes.Buffer
	compressor, err := gzip.NewWriterLevel(&packed, gzip.BestCompression)
	noError(t, err)
	archive := &savedArchive{Writer: tar.NewWriter(compressor), traces: traces, firstNames: map[string]string{}}
	noError(t, fs.WalkDir(os.DirFS(savedFolder), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case !unsavedPaths.MatchString(name):
			archive.add(t, name)
		case entry.IsDir():
			return fs.SkipDir
		}
		return nil
	}))
	noError(t, errors.Join(archive.Close(), compressor.Close()))
	return packed.Bytes()
}

// savedArchive stores a file that equals an earlier one as a link to it. Each daemon has a replica of most blobs.
type savedArchive struct {
	*tar.Writer
	traces     *regexp.Regexp
	firstNames map[string]string // by content
}

func (a *savedArchive) add(t *testing.T, name string) {
	t.Helper()
	source := filepath.Join(savedFolder, name)
	info, err := os.Lstat(source)
	noError(t, err)
	header := &tar.Header{Typeflag: tar.TypeDir, Name: name, Mode: int64(info.Mode().Perm()), ModTime: info.ModTime(), Format: tar.FormatPAX}
	var data []byte
	if !info.IsDir() {
		if !info.Mode().IsRegular() {
			t.Fatalf("%s is not a regular file", name)
		}
		data, err = os.ReadFile(source)
		noError(t, err)
		header.Typeflag, header.Size = tar.TypeReg, int64(len(data))
	}
	if trace := a.traces.Find(slices.Concat([]byte(name+"\n"), decompressed(t, name, data))); trace != nil {
		t.Fatalf("%s has %q, which may describe this machine", name, trace)
	}
	const leastLinkedSize = 4096
	if first, found := a.firstNames[string(data)]; found {
		header.Typeflag, header.Linkname, header.Size, data = tar.TypeLink, first, 0, nil
	} else if len(data) >= leastLinkedSize {
		a.firstNames[string(data)] = name
	}
	noError(t, a.WriteHeader(header))
	_, err = a.Write(data)
	noError(t, err)
}

// decompressed returns a file's content in a form that can be searched. Databases and backups are not compressed.
func decompressed(t *testing.T, name string, data []byte) []byte {
	t.Helper()
	if path.Ext(name) != ".gz" {
		return data
	}
	reader, err := gzip.NewReader(bytes.NewReader(data))
	noError(t, err)
	data, err = io.ReadAll(reader)
	noError(t, err)
	return data
}
