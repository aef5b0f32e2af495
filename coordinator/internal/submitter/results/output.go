package results

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"path"
	"slices"

	"idlegrid/coordinator/internal/submitter/rlibrary"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// maxStderrTail is more than the lines that an agent appends: see jobs.RestartLine.
const maxStderrTail = jobs.MaxEffects + 3*jobs.MaxFailureText

// maxStderr is more than agents keep of a unit's standard error.
const maxStderr = 2 << 20

func tailOf(stderr []byte) []byte { return stderr[max(0, len(stderr)-maxStderrTail):] }

// StderrTail returns the end of a unit's standard error, or nothing if the folder does not have the unit.
func (f *Folder) StderrTail(unit uint64) ([]byte, error) { return f.readStderr(unit, maxStderrTail) }

// readStderr returns the last limit bytes of a unit's standard error, or nothing if the folder does not have the unit.
func (f *Folder) readStderr(unit uint64, limit int64) ([]byte, error) {
	name := path.Join(unitFolder(unit), stderrFile)
	info, err := f.root.Stat(name)
	if err != nil || info.Size() == 0 {
		return nil, ignoreMissing(err)
	}
	r, err := f.root.Open(name)
	if err != nil {
		return nil, err
	}
	tail, err := io.ReadAll(io.NewSectionReader(r, max(0, info.Size()-limit), limit))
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

// Notice summarizes a message in the standard error of units.
type Notice struct {
	Units     int
	FirstUnit uint64
	Message   string // of that unit; untrusted
}

// Notices are the messages about the units in a folder or spool.
type Notices struct {
	// Omissions covers the accepted units whose results lack files that the submitter probably expects.
	Omissions Notice
	// RestartFiles covers the units that resumed from their restart files, or could not use them.
	RestartFiles []Notice
	// MissingPrograms covers the units that called a program which their PC lacks. Each Message is a program's name.
	MissingPrograms []Notice
	// MissingRPackages is the same for the packages that R could not load.
	MissingRPackages []Notice
}

// Notices reads the messages of the accepted and failed units.
func (f *Folder) Notices() (n Notices, err error) {
	for row := range f.Rows().All() {
		if row.Status != ledger.Accepted && row.Status != ledger.Failed {
			continue
		}
		stderr, err := f.readStderr(row.Unit, maxStderr)
		if err != nil {
			return n, err
		}
		if message := jobs.OmissionIn(tailOf(stderr)); message != "" && row.Status == ledger.Accepted {
			if n.Omissions.Units++; n.Omissions.Units == 1 {
				n.Omissions.FirstUnit, n.Omissions.Message = row.Unit, message
			}
		}
		n.add(row.Unit, messagesIn(stderr))
	}
	return n, nil
}

// unitMessages are one unit's contribution to Notices.
type unitMessages struct{ restartFiles, missingPrograms, missingRPackages []string }

func messagesIn(stderr []byte) unitMessages {
	return unitMessages{jobs.RestartMessagesIn(tailOf(stderr)), MissingPrograms(stderr), rlibrary.MissingIn(stderr)}
}

func (m unitMessages) isEmpty() bool {
	return len(m.restartFiles)+len(m.missingPrograms)+len(m.missingRPackages) == 0
}

func (n *Notices) add(unit uint64, m unitMessages) {
	n.RestartFiles = countMessages(n.RestartFiles, unit, m.restartFiles, maxRestartNotices)
	n.MissingPrograms = countMessages(n.MissingPrograms, unit, m.missingPrograms, maxMissingPrograms)
	n.MissingRPackages = countMessages(n.MissingRPackages, unit, m.missingRPackages, maxMissingPrograms)
}

// countMessages adds a unit's messages to a list of at most limit notices.
func countMessages(notices []Notice, unit uint64, messages []string, limit int) []Notice {
	for _, message := range messages {
		if i := slices.IndexFunc(notices, func(known Notice) bool { return known.Message == message }); i >= 0 {
			notices[i].Units++
		} else if len(notices) < limit {
			notices = append(notices, Notice{Units: 1, FirstUnit: unit, Message: message})
		}
	}
	return notices
}
