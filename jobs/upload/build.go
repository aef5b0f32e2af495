package upload

import (
	"crypto/sha256"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/jobdir"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/manifest"
)

// Build is a job that is ready to be signed and uploaded.
type Build struct {
	Manifest *manifest.Manifest
	// Payload is the manifest's canonical bytes: what is signed.
	Payload []byte
	// Inputs is the content of the blob Manifest.Inputs or, if the job has one, of its Index; sorted by path.
	Inputs []manifest.Input
	// Files are all blobs of the job, each once, the inputs too.
	Files []File
	// Packed are the inputs that travel as ranges of other blobs, and are therefore not in Files.
	Packed []File

	progress Progress
	packs    packDigests
}

// ID returns the job's ID.
func (b *Build) ID() jobs.JobID { return jobs.JobID(jobs.DigestOf(b.Payload)) }

// ReadBlob returns the bytes of one of the job's blobs. The caller must not change them.
func (b *Build) ReadBlob(blob jobs.Blob) ([]byte, error) {
	i := slices.IndexFunc(b.Files, func(f File) bool { return f.Blob == blob })
	if i < 0 {
		return nil, jobs.Errorf(jobs.NotFound, "the job has no blob %s", blob)
	}
	if f := b.Files[i]; f.name == "" && f.source().data != nil {
		return f.source().data, nil
	}
	r, err := b.Files[i].Open()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

// Build hashes all files and makes the manifest. The job lives from now, cut to the second, for as long
// as Keep says. Its error names a file that is gone, or a program that is not the one that was checked.
func (r *Recipe) Build(submitter jobs.KeyID, now time.Time) (*Build, error) {
	dir, err := jobdir.Open(r.Dir, r.Allowed)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	m := r.Job
	m.Submitter, m.Unobserved = submitter, m.IsNative()
	m.Created = time.Unix(now.Unix(), 0).UTC()
	m.Expires = m.Created.Add(r.Keep)
	b := builder{recipe: r, dir: dir, build: &Build{Manifest: &m, progress: r.Progress}, userFolder: &fileSource{dir: dir.Path, allowed: r.Allowed}}
	if err := b.files(); err != nil {
		return nil, err
	}
	return b.finish(false)
}

// finish lists the inputs and encodes the manifest. It packs the inputs if that is wanted, or if a plain list cannot hold them.
func (b *builder) finish(pack bool) (_ *Build, err error) {
	m, inputs := b.build.Manifest, b.build.Inputs
	slices.SortFunc(inputs, func(x, y manifest.Input) int { return strings.Compare(x.Path, y.Path) })
	if pack || manifest.NeedsIndex(inputs) {
		if inputs, err = b.pack(); err != nil {
			return nil, err
		}
	}
	if len(inputs) > 0 {
		list, err := manifest.EncodeInputs(inputs)
		if err != nil {
			return nil, err
		}
		m.Inputs = b.generated(list)
	}
	m.NameFeatures(b.build.Inputs)
	if b.build.Payload, err = m.Encode(); err != nil {
		return nil, err
	}
	return b.build, nil
}

// derive starts a build of the same job with these inputs. It takes their files from b, unpacked.
func (b *Build) derive(inputs []manifest.Input) *builder {
	m := *b.Manifest
	m.Inputs, m.Features = jobs.Blob{}, slices.DeleteFunc(slices.Clone(m.Features), func(name string) bool { return name == manifest.FeaturePacked })
	derived := &builder{build: &Build{Manifest: &m, Inputs: inputs, progress: b.progress, packs: b.packs}}
	named := lists.Set(m.Blobs())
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
	recipe *Recipe
	dir    *jobdir.Dir
	build  *Build

	userFolder *fileSource   // of the files in dir
	positions  filePositions // of build.Files
}

func (b *builder) files() (err error) {
	b.build.progress.expect(b.recipe.Size())
	m := b.build.Manifest
	if m.Program, err = b.program(b.recipe.Program, m.Args); err != nil {
		return err
	}
	if m.Combine != nil {
		m.Combine = &manifest.Combine{Args: m.Combine.Args, Native: m.Combine.Native}
		if m.Combine.Program, err = b.program(b.recipe.CombineProgram, m.Combine.Args); err != nil {
			return err
		}
	}
	if b.recipe.Stdin != "" {
		if m.Stdin, err = b.file(b.recipe.Stdin); err != nil {
			return err
		}
	}
	return b.inputs()
}

func (b *builder) inputs() error {
	names := slices.Concat(b.recipe.Inputs, b.recipe.UnitInputs)
	b.build.Files, b.build.Inputs = slices.Grow(b.build.Files, len(names)+1), slices.Grow(b.build.Inputs, len(names)+1)
	files := b.build.Files[len(b.build.Files):][:len(names)] // add moves the distinct ones to the front, which saves a copy.
	if err := b.hashAll(names, files); err != nil {
		return err
	}
	for i, f := range files {
		name := names[i]
		in := manifest.Input{Path: name, Blob: f.Blob, Executable: b.recipe.Executable[name], Imported: b.recipe.Implicit[name], CompanionOf: b.recipe.CompanionOf[name]}
		if i >= len(b.recipe.Inputs) {
			in.Role = manifest.RolePerUnit
		}
		b.add(f)
		b.build.Inputs = append(b.build.Inputs, in)
	}
	if b.recipe.Table != nil {
		table, err := b.recipe.Table.Encode()
		if err != nil {
			return err
		}
		b.addTable(table)
	}
	for _, p := range b.recipe.PackageFiles {
		b.build.Inputs = append(b.build.Inputs, manifest.Input{Path: p.Path, Blob: p.File.Blob, Role: manifest.RolePackage})
		b.add(p.File)
	}
	return nil
}

func (b *builder) addTable(encoded []byte) {
	b.build.Inputs = append(b.build.Inputs, manifest.Input{Path: ".grid/units", Blob: b.generated(encoded), Role: manifest.RoleTable})
}

func (b *builder) generated(data []byte) jobs.Blob {
	f := File{Blob: jobs.Blob{Digest: jobs.DigestOf(data), Size: int64(len(data))}, from: &fileSource{data: data}}
	b.add(f)
	return f.Blob
}

// program returns the blob of a WebAssembly module. A native command has no module, but version 1 peers require a blob, so
// its command line stands in.
func (b *builder) program(name string, command []string) (jobs.Blob, error) {
	if name == "" {
		return b.generated([]byte(manifest.JoinWords(command) + "\n")), nil
	}
	blob, err := b.file(name)
	if err == nil && blob.Digest != b.recipe.Checked[name] {
		err = changed(b.path(name))
	}
	return blob, err
}

// file adds a file as it is now.
func (b *builder) file(name string) (jobs.Blob, error) {
	f, err := b.hash(b.dir, name, io.Discard)
	if err == nil {
		b.add(f)
	}
	return f.Blob, err
}

// hashAll fills files. It also hashes the packs that they will probably form.
func (b *builder) hashAll(names []string, files []File) error {
	groups := b.recipe.expectedPacks(names)
	packs := make([]hashedPack, len(groups))
	err := hashConcurrently(len(groups), func(i int) (err error) {
		if group := groups[i]; len(group) == 1 {
			files[group[0]], err = b.hash(b.dir, names[group[0]], io.Discard)
		} else {
			packs[i], err = b.hashPack(names, files, group)
		}
		return err
	})
	b.build.packs = packDigests{}
	for _, p := range packs {
		if !p.digest.IsZero() {
			b.build.packs[p.members] = p.digest
		}
	}
	return err
}

// hashPack is hashAll for the files at some positions.
func (b *builder) hashPack(names []string, files []File, positions []int) (hashedPack, error) {
	dir, err := jobdir.Open(b.recipe.Dir, b.recipe.Allowed) // Other goroutines read other subfolders.
	if err != nil {
		return hashedPack{}, err
	}
	defer dir.Close()
	content, members := sha256.New(), newMemberList()
	for _, i := range positions {
		if files[i], err = b.hash(dir, names[i], content); err != nil {
			return hashedPack{}, err
		}
		members.add(&files[i].Blob)
	}
	return hashedPack{members.digest(), jobs.Digest(content.Sum(nil))}, nil
}

// hash reads a file and copies its bytes to pack, unless it is a block.
func (b *builder) hash(dir *jobdir.Dir, name string, pack io.Writer) (_ File, err error) {
	if b.recipe.Split.Has(name) {
		f := b.block(name)
		f.Blob, err = f.hashPackOrPart(b.build.progress)
		return f, err
	}
	r, info, err := dir.Reopen(name)
	if err == nil {
		defer r.Close()
		err = manifest.CheckSize(info.Size(), manifest.MaxSplitFile)
	}
	if err != nil {
		return File{}, jobs.WithHint(jobs.Errorf(jobs.Invalid, "%s: %w", b.path(name), err), "%s", jobs.HintOf(err))
	}
	blob, err := blobOf(io.TeeReader(r, pack), b.build.progress)
	if err != nil {
		return File{}, jobs.Errorf(jobs.Invalid, "read %s: %w", b.path(name), err)
	}
	return File{Blob: blob, Path: b.path(name), name: name, from: b.userFolder, isUserFile: true, modified: info.ModTime().UnixNano()}, nil
}

func (b *builder) path(name string) string {
	if path := filepath.Join(b.dir.Path, filepath.FromSlash(name)); path != name {
		return path
	}
	return name // This saves a copy for each file of a job in the working folder.
}

func (b *builder) add(f File) { b.build.Files = b.positions.add(b.build.Files, f) }

// block returns the source of a block, without its digest.
func (b *builder) block(name string) File {
	s := b.recipe.Split
	at := s.Blocks[name]
	return File{
		Blob: jobs.Blob{Size: int64(len(s.Header)) + at.Size}, Path: b.path(s.Name), name: s.Name,
		isUserFile: true, modified: s.Info.ModTime().UnixNano(),
		from: &fileSource{dir: b.dir.Path, allowed: b.recipe.Allowed, data: s.Header, offset: at.Offset, fileSize: s.Info.Size()},
	}
}
