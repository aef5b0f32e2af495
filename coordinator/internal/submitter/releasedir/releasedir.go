// Package releasedir writes and reads release keys, and the folder of an agent release: its packages, their list, and the list's
// signatures. It does not verify signatures, because only the machines know the pinned keys.
package releasedir

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"aead.dev/minisign"

	"idlegrid/agent/release"
	"idlegrid/jobs"
	"idlegrid/jobs/smallfile"
	"idlegrid/jobs/textfile"
)

// Folder is a signed release whose packages match its list.
type Folder struct {
	Dir     string
	Release release.Release
	Signed  release.Signed
	Signers []string // the IDs of the keys that the signatures name
}

// Open reads a release's folder, and checks each of its packages.
func Open(dir string) (*Folder, error) {
	names, err := signatureFiles(dir)
	if err != nil {
		return nil, err
	}
	f := &Folder{Dir: dir}
	if err := f.readList(); err != nil {
		return nil, err
	}
	for _, name := range names {
		path := filepath.Join(dir, name)
		text, err := readText(path, release.MaxSignatureBytes)
		if err != nil {
			return nil, err
		}
		if new(minisign.Signature).UnmarshalText(text) != nil {
			return nil, f.needsSigning("%s is not a minisign signature", path)
		}
		f.Signed.Signatures = append(f.Signed.Signatures, text)
	}
	if f.Signers, err = f.Signed.Signers(); err != nil {
		return nil, f.needsSigning("%s: %w", dir, err)
	}
	for _, p := range f.Release.Packages {
		if _, err := f.ReadPackage(p); err != nil {
			return nil, err
		}
	}
	return f, nil
}

func (f *Folder) readList() (err error) {
	path := filepath.Join(f.Dir, release.ListFile)
	if f.Signed.List, err = readFile(path, release.MaxListBytes); errors.Is(err, fs.ErrNotExist) {
		return f.needsSigning("%s has no %s, so it is not signed", f.Dir, release.ListFile)
	} else if err != nil {
		return err
	}
	if conversion := conversionOf(f.Signed.List); conversion != "" {
		return jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s has %s: git or an editor has converted it, which breaks its signatures", path, conversion),
			"copy the file unchanged (in .gitattributes: %s -text), or run: gridctl upgrade sign %s --key KEYFILE", release.ListFile, f.Dir)
	}
	if f.Release, err = release.Parse(f.Signed.List); err == nil {
		err = f.Release.CheckExpiry(time.Now())
	}
	if err != nil {
		return f.needsSigning("%s: %w", f.Dir, err)
	}
	return nil
}

// conversionOf names the sign that a list was saved again as text, or returns "".
func conversionOf(list []byte) string {
	switch {
	case bytes.Contains(list, []byte{0}):
		return "the encoding UTF-16"
	case bytes.HasPrefix(list, []byte("\uFEFF")):
		return "a byte-order mark"
	case bytes.Contains(list, []byte("\r")):
		return "Windows line endings (CRLF)"
	}
	return ""
}

func (f *Folder) needsSigning(format string, args ...any) error {
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, format, args...), "run: gridctl upgrade sign %s --key KEYFILE", f.Dir)
}

// ReadPackage returns the content of a package, if it matches the list.
func (f *Folder) ReadPackage(p release.Package) ([]byte, error) {
	const hint = "restore the package that was signed, or sign the folder again"
	path := filepath.Join(f.Dir, p.File)
	data, err := readFile(path, release.MaxPackageBytes)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s is missing, but %s lists it", path, release.ListFile), hint)
	case err == nil && !p.Matches(data):
		return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s was altered: it does not have the size and SHA-256 in %s", path, release.ListFile), hint)
	}
	return data, err
}

// Unlisted returns the names of the agent's packages that are in the folder, but not in its list.
func (f *Folder) Unlisted() (names []string, _ error) {
	entries, err := readDir(f.Dir)
	for _, e := range entries {
		listed := slices.ContainsFunc(f.Release.Packages, func(p release.Package) bool { return p.File == e.Name() })
		if !listed && packagePattern.MatchString(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// signatureFiles returns the names of the list's signatures. It skips hidden files, and the signature that minisign has named after
// another file in the folder.
func signatureFiles(dir string) (names []string, _ error) {
	entries, err := readDir(dir)
	for _, e := range entries {
		subject, isSignature := strings.CutSuffix(e.Name(), release.SignatureSuffix)
		ofOtherFile := subject != release.ListFile && slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == subject })
		if isSignature && !ofOtherFile && !strings.HasPrefix(e.Name(), ".") {
			names = append(names, e.Name())
		}
	}
	return names, err
}

func readDir(dir string) ([]fs.DirEntry, error) {
	if info, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) || err == nil && !info.IsDir() {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s is not a folder", dir), "name the folder that has the agent's packages")
	}
	return os.ReadDir(dir)
}

// readFile reads a file of at most limit bytes.
func readFile(path string, limit int64) ([]byte, error) {
	data, err := smallfile.Head(path, limit+1)
	if int64(len(data)) > limit {
		return nil, jobs.Errorf(jobs.Invalid, "%s is too large: the limit is %d bytes", path, limit)
	}
	return data, err
}

// readText reads a key or a signature, which stay valid with a byte-order mark, in UTF-16, and with other line endings.
func readText(path string, limit int64) ([]byte, error) {
	text, err := readFile(path, limit)
	if err != nil {
		return nil, err
	}
	lines := bytes.FieldsFunc(bytes.TrimSpace(textfile.Decode(text)), func(r rune) bool { return r == '\r' || r == '\n' })
	return bytes.Join(lines, []byte("\n")), nil
}
