package results

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"path"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// maxStderrTail is more than the longest jobs.EffectsLine and jobs.OmissionLine together.
const maxStderrTail = jobs.MaxEffects + 2*jobs.MaxFailureText

// StderrTail returns the end of a unit's standard error, or nothing if the folder does not have the unit.
func (f *Folder) StderrTail(unit uint64) (tail []byte, err error) {
	name := path.Join(unitFolder(unit), stderrFile)
	info, err := f.root.Stat(name)
	if err != nil || info.Size() == 0 {
		return nil, ignoreMissing(err)
	}
	r, err := f.root.Open(name)
	if err != nil {
		return nil, err
	}
	tail, err = io.ReadAll(io.NewSectionReader(r, max(0, info.Size()-maxStderrTail), maxStderrTail))
	return tail, errors.Join(err, r.Close())
}

// CopyOutput writes a unit's standard output, and its standard error without its jobs.Effects, if the folder has the unit.
func (f *Folder) CopyOutput(unit uint64, stdout, stderr io.Writer) error {
	copyFile := func(name string, w io.Writer) error {
		r, err := f.root.Open(path.Join(unitFolder(unit), name))
		if err != nil {
			return ignoreMissing(err)
		}
		_, err = io.Copy(w, r)
		return errors.Join(err, r.Close())
	}
	var messages bytes.Buffer // Agents keep only about 1 MiB of them.
	if err := errors.Join(copyFile(stdoutFile, stdout), copyFile(stderrFile, &messages)); err != nil || messages.Len() == 0 {
		return err
	}
	_, text := jobs.CutEffects(messages.Bytes())
	_, err := stderr.Write(text)
	return err
}

// ReadMeta returns the content of a unit's meta.json. Its error is fs.ErrNotExist if the folder does not have the unit.
func (f *Folder) ReadMeta(unit uint64) (meta Meta, err error) {
	text, err := readFile(f.root, path.Join(unitFolder(unit), metaFile), maxMeta)
	if err != nil {
		return meta, err
	}
	return meta, json.Unmarshal(text, &meta)
}

// Omissions describes the accepted units whose results lack files that the submitter probably expects.
type Omissions struct {
	Units     int
	FirstUnit uint64
	Message   string // of that unit; untrusted
}

// Omissions finds the accepted units that report missing files.
func (f *Folder) Omissions() (o Omissions, err error) {
	for row := range f.Rows().All() {
		if row.Status != ledger.Accepted {
			continue
		}
		tail, err := f.StderrTail(row.Unit)
		if err != nil {
			return o, err
		}
		if message := jobs.OmissionIn(tail); message != "" {
			if o.Units++; o.Units == 1 {
				o.FirstUnit, o.Message = row.Unit, message
			}
		}
	}
	return o, nil
}
