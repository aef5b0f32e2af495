package executor

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// checksumFile lists the digests of a compiled program's files. wazero's own checksum covers the machine code but not
// the table of functions, and damage there gives wrong results.
const checksumFile = "sha256sums"

func writeChecksums(dir string) error {
	sums, err := checksums(dir)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, checksumFile), sums, 0o600)
}

// matchesChecksums reports whether dir has exactly the files that writeChecksums saw. An unreadable file is a mismatch.
func matchesChecksums(dir string) bool {
	want, err := os.ReadFile(filepath.Join(dir, checksumFile))
	if err != nil {
		return false
	}
	got, err := checksums(dir)
	return err == nil && bytes.Equal(got, want)
}

func checksums(dir string) (list []byte, err error) {
	files := os.DirFS(dir)
	err = fs.WalkDir(files, ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || name == checksumFile {
			return err
		}
		f, err := files.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		sum := sha256.New()
		_, err = io.Copy(sum, f)
		list = fmt.Appendf(list, "%x  %s\n", sum.Sum(nil), name)
		return err
	})
	return list, err
}
