package results

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

var errMismatch = errors.New("the folder does not hold the expected result")

// Verified returns the digest of a successful unit whose folder is there and holds exactly what the digest
// says. It is false for anything else, unreadable or not: such a unit is to be fetched or run again.
func (f *Folder) Verified(unit uint64) (jobs.Digest, bool) {
	_, digest, ok := f.ReadUnit(unit)
	return digest, ok
}

// NoteVerified marks as accepted all units for which Verified holds.
func (f *Folder) NoteVerified() {
	for unit := range f.job.Units {
		if digest, ok := f.Verified(unit); ok {
			f.Note(Row{Unit: unit, Status: ledger.Accepted, Digest: digest})
		}
	}
}

// ReadUnit is Verified, and also returns the outcome. Its data can be read until the folder is closed.
func (f *Folder) ReadUnit(unit uint64) (*record.OutcomeStream, jobs.Digest, bool) {
	r, err := f.readResult(unit)
	return r.Stream, r.Digest, err == nil
}

func (f *Folder) readResult(unit uint64) (Result, error) {
	o, meta, err := f.read(unitFolder(unit))
	if err != nil || meta.Failure != nil || meta.Unit == nil || *meta.Unit != unit {
		return Result{}, cmp.Or(err, errMismatch)
	}
	digest, err := jobs.ParseDigest(meta.Digest)
	r := Result{Status: ledger.Accepted, Stream: o, Digest: digest}
	if err == nil && meta.Agent != "" {
		r.Agent, err = jobs.ParseKeyID(meta.Agent)
	}
	return r, err
}

// ReadCombined returns what is in combined/, if it is whole and did not fail.
func (f *Folder) ReadCombined() (*Result, bool) {
	s, meta, err := f.read(combinedFolder)
	if err != nil || meta.Failure != nil {
		return nil, false
	}
	o, err := s.Load()
	return &Result{Status: ledger.Accepted, Outcome: o}, err == nil
}

// read opens a folder that write made. It fails if the folder does not match its digest.
func (f *Folder) read(name string) (o *record.OutcomeStream, meta Meta, err error) {
	folder, err := f.root.OpenRoot(name)
	if err != nil {
		return nil, meta, err
	}
	defer folder.Close() // It was only read.
	text, err := readFile(folder, metaFile, maxMeta)
	if err != nil || json.Unmarshal(text, &meta) != nil {
		return nil, meta, cmp.Or(err, errMismatch)
	}
	content := func(file string, size int64) record.Content {
		return record.Content{Size: size, Open: func() (io.ReadCloser, error) { return f.root.Open(path.Join(name, file)) }}
	}
	o = &record.OutcomeStream{ExitCode: meta.ExitCode}
	for file, c := range map[string]*record.Content{stdoutFile: &o.Stdout, stderrFile: &o.Stderr} {
		info, err := folder.Lstat(file)
		if err != nil || !info.Mode().IsRegular() {
			return nil, meta, cmp.Or(err, errMismatch)
		}
		*c = content(file, info.Size())
	}
	renamed, err := f.readRenames(name)
	if err != nil {
		return nil, meta, err
	}
	originals := renamed.inverse(outFolder)
	files, err := list(folder, outFolder)
	for _, file := range files {
		original := strings.TrimPrefix(originals.apply(file.Path), outFolder+"/")
		o.Files = append(o.Files, record.StreamFile{Path: original, Content: content(file.Path, file.Size)})
	}
	if err != nil || o.Check() != nil {
		return nil, meta, cmp.Or(err, errMismatch)
	}
	digest, err := o.Digest()
	if err == nil && digest.String() != meta.Digest {
		err = errMismatch
	}
	return o, meta, err
}

// readFile reads a regular file of at most limit bytes.
func readFile(folder *os.Root, name string, limit int64) ([]byte, error) {
	info, err := folder.Lstat(name)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > limit {
		return nil, jobs.Errorf(jobs.Corrupt, "%s is not a file of at most %d bytes", name, limit)
	}
	r, err := folder.Open(name)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(io.LimitReader(r, limit))
	return data, errors.Join(err, r.Close())
}

// list returns the files at a path of a folder and below; none where there is no such folder. What is neither file nor folder
// is an error: this package never made it. The paths are relative to folder, and no Unit is set.
func list(folder *os.Root, at string) (files []File, err error) {
	if _, err := folder.Lstat(at); err != nil {
		return nil, durable.IgnoreMissing(err)
	}
	err = fs.WalkDir(folder.FS(), at, func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		if !info.Mode().IsRegular() {
			return jobs.Errorf(jobs.Corrupt, "%s is neither a file nor a folder", name)
		}
		files = append(files, File{Path: name, Size: info.Size(), Executable: IsExecutable(info.Mode())})
		return nil
	})
	return files, err
}
