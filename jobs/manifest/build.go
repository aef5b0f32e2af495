package manifest

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"idlegrid/jobs"
)

// Build is a job that is ready to be signed and uploaded.
type Build struct {
	Manifest *Manifest
	// Payload is the manifest's canonical bytes: what is signed.
	Payload []byte
	// Inputs is the content of the blob Manifest.Inputs or, if the job has one, of its Index; sorted by path.
	Inputs []Input
	// Files are all blobs of the job, each once, the inputs too.
	Files []File
	// Packed are the inputs that travel as ranges of other blobs, and are therefore not in Files.
	Packed []File
}

// ID returns the job's ID.
func (b *Build) ID() jobs.JobID { return jobs.JobID(jobs.DigestOf(b.Payload)) }

// File is where the bytes of a blob are: in a file of the submitter or in memory.
type File struct {
	Blob jobs.Blob
	// Path is the local file, "" for what was made here. To read it, use Open, which notices changes.
	Path string

	dir              string // the job's folder, and
	name             string // the file in it
	allowed          []allowedFolder
	modified         time.Time
	data             []byte // of what was made here
	members          []File // of a pack: its bytes are theirs
	offset, fileSize int64  // of a part of a split file; otherwise fileSize is 0
}

// ReadBlob returns the bytes of one of the job's blobs.
func (b *Build) ReadBlob(blob jobs.Blob) ([]byte, error) {
	i := slices.IndexFunc(b.Files, func(f File) bool { return f.Blob == blob })
	if i < 0 {
		return nil, jobs.Errorf(jobs.NotFound, "the job has no blob %s", blob)
	}
	r, err := b.Files[i].Open()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

// Build hashes all files and makes the manifest. The job lives from now, cut to the second, for as long
// as the Spec says. Its error names a file that is gone, or a program that is not the one that was checked.
func (s *Spec) Build(submitter jobs.KeyID, now time.Time) (*Build, error) {
	dir, err := openFolder(s.Dir, s.allowed)
	if err != nil {
		return nil, err
	}
	defer dir.close()
	m := s.Job
	m.Submitter = submitter
	m.Created = time.Unix(now.Unix(), 0).UTC()
	m.Expires = m.Created.Add(s.Keep)
	b := builder{spec: s, dir: dir, build: &Build{Manifest: &m}, seen: make(map[jobs.Digest]bool)}
	if err := b.files(); err != nil {
		return nil, err
	}
	return b.finish(false)
}

// finish lists the inputs and encodes the manifest. It packs the inputs if that is wanted, or if a plain list cannot hold them.
func (b *builder) finish(pack bool) (_ *Build, err error) {
	m, inputs := b.build.Manifest, b.build.Inputs
	slices.SortFunc(inputs, func(x, y Input) int { return strings.Compare(x.Path, y.Path) })
	if pack || needsPacking(inputs) {
		if inputs, err = b.pack(); err != nil {
			return nil, err
		}
	}
	if len(inputs) > 0 {
		list, err := EncodeInputs(inputs)
		if err != nil {
			return nil, err
		}
		m.Inputs = b.generated(list)
	}
	m.nameFeatures(b.build.Inputs)
	if b.build.Payload, err = m.Encode(); err != nil {
		return nil, err
	}
	return b.build, nil
}

// derive starts a build of the same job with these inputs. It takes their files from b, unpacked.
func (b *Build) derive(inputs []Input) *builder {
	m := *b.Manifest
	m.Inputs, m.Features = jobs.Blob{}, slices.DeleteFunc(slices.Clone(m.Features), func(name string) bool { return name == featurePacked })
	derived := &builder{build: &Build{Manifest: &m, Inputs: inputs}, seen: map[jobs.Digest]bool{}}
	named := make(map[jobs.Blob]bool, len(inputs))
	for _, blob := range m.Blobs() {
		named[blob] = true
	}
	for _, in := range inputs {
		named[in.Blob] = true
	}
	for _, files := range [][]File{b.Packed, b.Files} {
		for _, f := range files {
			if named[f.Blob] {
				derived.add(f)
			}
		}
	}
	return derived
}

type builder struct {
	spec  *Spec
	dir   *folder
	build *Build
	seen  map[jobs.Digest]bool
}

func (b *builder) files() (err error) {
	m := b.build.Manifest
	if m.Program, err = b.program(b.spec.Program, m.Args); err != nil {
		return err
	}
	if m.Combine != nil {
		m.Combine = &Combine{Args: m.Combine.Args, Native: m.Combine.Native}
		if m.Combine.Program, err = b.program(b.spec.CombineProgram, m.Combine.Args); err != nil {
			return err
		}
	}
	if b.spec.Stdin != "" {
		if m.Stdin, err = b.file(b.spec.Stdin); err != nil {
			return err
		}
	}
	return b.inputs()
}

func (b *builder) inputs() error {
	for i, name := range slices.Concat(b.spec.Inputs, b.spec.UnitInputs) {
		blob, err := b.file(name)
		if err != nil {
			return err
		}
		in := Input{Path: name, Blob: blob, Executable: b.spec.executable[name], Imported: slices.Contains(b.spec.Imports, name)}
		if i >= len(b.spec.Inputs) {
			in.Role = RolePerUnit
		}
		b.build.Inputs = append(b.build.Inputs, in)
	}
	if b.spec.Table != nil {
		table, err := b.spec.Table.Encode()
		if err != nil {
			return err
		}
		b.addTable(table)
	}
	return b.packages()
}

func (b *builder) addTable(encoded []byte) {
	b.build.Inputs = append(b.build.Inputs, Input{Path: ".grid/units", Blob: b.generated(encoded), Role: RoleTable})
}

func (b *builder) packages() error {
	e := b.spec.environment
	if e == nil {
		return nil
	}
	if len(e.sets) == 0 {
		return jobs.Errorf(jobs.Invalid, "job %s has packages: call Spec.ResolvePackages before Build", b.spec.Job.Name)
	}
	for _, set := range e.sets {
		for i, p := range set.Packages {
			name := fmt.Sprintf("%s%05d/%s", PackageFolder(set.Platform), i, p.Name)
			b.build.Inputs = append(b.build.Inputs, Input{Path: name, Blob: p.Blob, Role: RolePackage})
			b.add(File{Blob: p.Blob, Path: p.Path, dir: filepath.Dir(p.Path), name: filepath.Base(p.Path)})
		}
	}
	return nil
}

func (b *builder) generated(data []byte) jobs.Blob {
	f := File{Blob: jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}, data: data}
	b.add(f)
	return f.Blob
}

// program returns the blob of a WebAssembly module. A native command has no module, but version 1 peers require a blob, so
// its command line stands in.
func (b *builder) program(name string, command []string) (jobs.Blob, error) {
	if name == "" {
		return b.generated([]byte(JoinWords(command) + "\n")), nil
	}
	blob, err := b.file(name)
	if err == nil && blob.Digest != b.spec.checked[name] {
		err = changed(b.path(name))
	}
	return blob, err
}

// file hashes a file as it is now.
func (b *builder) file(name string) (jobs.Blob, error) {
	r, err := b.dir.open(name)
	if err != nil {
		return jobs.Blob{}, jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s: %w", b.path(name), err), "%s", jobs.HintOf(err))
	}
	defer r.Close()
	info, err := r.Stat()
	if err != nil {
		return jobs.Blob{}, jobs.Errorf(jobs.Invalid, "%s: %w", b.path(name), err)
	}
	h := sha256.New()
	size, err := io.Copy(h, r)
	if err != nil {
		return jobs.Blob{}, jobs.Errorf(jobs.Invalid, "read %s: %w", b.path(name), err)
	}
	blob := jobs.Blob{Digest: jobs.Digest(h.Sum(nil)), Size: size}
	b.add(File{Blob: blob, Path: b.path(name), dir: b.dir.dir, name: name, allowed: b.spec.allowed, modified: info.ModTime()})
	return blob, nil
}

func (b *builder) path(name string) string {
	return filepath.Join(b.dir.dir, filepath.FromSlash(name))
}

func (b *builder) add(f File) {
	if !b.seen[f.Blob.Digest] {
		b.seen[f.Blob.Digest] = true
		b.build.Files = append(b.build.Files, f)
	}
}

// Open returns the blob's bytes. When they are no longer those that were hashed, reading ends in an error
// of kind jobs.Invalid instead of io.EOF; never trust what was read before io.EOF.
func (f File) Open() (io.ReadCloser, error) {
	if f.members != nil {
		return &chainReader{files: f.members, open: File.Open}, nil
	}
	if f.name == "" {
		return io.NopCloser(bytes.NewReader(f.data)), nil
	}
	r, err := f.openUnverified()
	if err != nil {
		return nil, err
	}
	return &verifier{ReadCloser: r, file: f, hash: sha256.New()}, nil
}

// openUnverified opens a file of the submitter, or a part of one.
func (f File) openUnverified() (io.ReadCloser, error) {
	dir, err := openFolder(f.dir, f.allowed)
	if err != nil {
		return nil, err
	}
	defer dir.close() // An open file outlives its root.
	r, err := dir.open(f.name)
	if err != nil {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s: %w", f.Path, err), "%s", jobs.HintOf(err))
	}
	if f.fileSize == 0 {
		return r, nil
	}
	return struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(r, f.offset, f.Blob.Size), r}, nil
}

// Unchanged returns an error, of kind jobs.Invalid, if the file was written to since it was hashed, as far as its size and time
// tell.
func (f File) Unchanged() error {
	if f.modified.IsZero() { // generated, or a cached package
		return nil
	}
	info, err := os.Stat(f.Path)
	if err != nil || info.Size() != cmp.Or(f.fileSize, f.Blob.Size) || !info.ModTime().Equal(f.modified) {
		return changed(f.Path)
	}
	return nil
}

// verifier passes a file on and compares it at its end with what was hashed before.
type verifier struct {
	io.ReadCloser
	file File
	hash hash.Hash
	size int64
}

func (v *verifier) Read(p []byte) (int, error) {
	n, err := v.ReadCloser.Read(p)
	v.hash.Write(p[:n]) // A hash's Write never fails.
	v.size += int64(n)
	grown := v.size > v.file.Blob.Size
	ended := err == io.EOF
	if grown || ended && jobs.Digest(v.hash.Sum(nil)) != v.file.Blob.Digest {
		return 0, changed(v.file.Path)
	}
	return n, err
}

func changed(path string) error {
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s changed since it was checked", path), "submit again")
}
