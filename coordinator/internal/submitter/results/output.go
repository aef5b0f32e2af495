package results

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"path"
	"slices"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// maxStderrTail is more than the lines that an agent appends: see jobs.RestartLine.
const maxStderrTail = jobs.MaxEffects + 3*jobs.MaxFailureText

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

// maxRestartNotices bounds the different messages about restart files, which may name each unit's own file.
const maxRestartNotices = 3

// Notice summarizes a message that agents have appended to the standard error of units.
type Notice struct {
	Units     int
	FirstUnit uint64
	Message   string // of that unit; untrusted
}

// Notices are the agents' messages about the units in a folder or spool.
type Notices struct {
	// Omissions covers the accepted units whose results lack files that the submitter probably expects.
	Omissions Notice
	// RestartFiles covers the units that resumed from their restart files, or could not use them.
	RestartFiles []Notice
}

// Notices reads the messages of the accepted and failed units.
func (f *Folder) Notices() (n Notices, err error) {
	for row := range f.Rows().All() {
		if row.Status != ledger.Accepted && row.Status != ledger.Failed {
			continue
		}
		tail, err := f.StderrTail(row.Unit)
		if err != nil {
			return n, err
		}
		if message := jobs.OmissionIn(tail); message != "" && row.Status == ledger.Accepted {
			if n.Omissions.Units++; n.Omissions.Units == 1 {
				n.Omissions.FirstUnit, n.Omissions.Message = row.Unit, message
			}
		}
		for _, message := range jobs.RestartMessagesIn(tail) {
			n.addRestartMessage(row.Unit, message)
		}
	}
	return n, nil
}

func (n *Notices) addRestartMessage(unit uint64, message string) {
	if i := slices.IndexFunc(n.RestartFiles, func(known Notice) bool { return known.Message == message }); i >= 0 {
		n.RestartFiles[i].Units++
	} else if len(n.RestartFiles) < maxRestartNotices {
		n.RestartFiles = append(n.RestartFiles, Notice{Units: 1, FirstUnit: unit, Message: message})
	}
}
