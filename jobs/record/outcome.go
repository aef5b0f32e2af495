package record

import (
	"io/fs"
	"slices"
	"strings"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// Outcome is what a unit gave. What the unit cost is no part of it, so that two runs of a deterministic unit
// have one digest.
type Outcome struct {
	ExitCode uint32
	Stdout   []byte
	Stderr   []byte
	Files    []File // what the unit left in /out
}

// File is one file of an outcome.
type File struct {
	Path string // relative to /out; see CheckPath
	Data []byte
}

// CheckPath returns an error unless path may name a file of an outcome: relative, slash-separated, clean,
// without "..", at most MaxPath bytes. It promises nothing about names that only one operating system
// forbids or folds together: whoever writes files stays inside an os.Root and takes the error.
func CheckPath(path string) error {
	if len(path) > MaxPath || path == "." || !fs.ValidPath(path) || strings.ContainsAny(path, "\\\x00") {
		return jobs.Errorf(jobs.Invalid, "path %.80q: expected a clean relative path of at most %d bytes", path, MaxPath)
	}
	return nil
}

// Check returns an error if the outcome is beyond a bound, and thus would be refused by its readers.
func (o *Outcome) Check() error { return o.Stream().check(MaxOutcome) }

// maxFileOverhead is at least what a file adds to an encoded outcome beside its path and data: three tags and
// three lengths.
const maxFileOverhead = 3 + 3*5

// Encode returns the canonical bytes of an outcome that Check finds nothing wrong with: equal outcomes give
// equal bytes, in whatever order their files are.
func (o *Outcome) Encode() []byte {
	files := slices.Clone(o.Files)
	slices.SortFunc(files, func(a, b File) int { return strings.Compare(a.Path, b.Path) })
	p := &gridv1.Outcome{ExitCode: o.ExitCode, Stdout: o.Stdout, Stderr: o.Stderr, Files: make([]*gridv1.OutFile, len(files))}
	for i, f := range files {
		p.Files[i] = &gridv1.OutFile{Path: f.Path, Data: f.Data}
	}
	return marshal(p)
}

// Digest returns the digest of the canonical bytes.
func (o *Outcome) Digest() jobs.Digest { return jobs.DigestOf(o.Encode()) }
