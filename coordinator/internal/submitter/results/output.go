package results

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
)

// maxStderrTail is more than the lines that an agent appends: see jobs.RestartLine.
const maxStderrTail = jobs.MaxEffects + 4*jobs.MaxFailureText

// maxStderr is more than agents keep of a unit's standard error.
const maxStderr = 2 << 20

func tailOf(stderr []byte) []byte { return stderr[max(0, len(stderr)-maxStderrTail):] }

// StderrTail returns the end of a unit's standard error, or nothing if the folder does not have the unit.
func (f *Folder) StderrTail(unit uint64) ([]byte, error) { return f.readStderr(unit, maxStderrTail) }

// Stderr returns a unit's standard error.
func (f *Folder) Stderr(unit uint64) ([]byte, error) { return f.readStderr(unit, maxStderr) }

// readStderr returns the last limit bytes of a unit's standard error, or nothing if the folder does not have the unit.
func (f *Folder) readStderr(unit uint64, limit int64) ([]byte, error) {
	name := path.Join(unitFolder(unit), stderrFile)
	info, err := f.root.Stat(name)
	if err != nil || info.Size() == 0 {
		return nil, durable.IgnoreMissing(err)
	}
	r, err := f.root.Open(name)
	if err != nil {
		return nil, err
	}
	tail, err := io.ReadAll(io.NewSectionReader(r, max(0, info.Size()-limit), limit))
	return tail, errors.Join(err, r.Close())
}

// CopyOutput writes a unit's standard output, and its standard error without its jobs.Effects and jobs.KilledProcesses, if the
// folder has the unit.
func (f *Folder) CopyOutput(unit uint64, stdout, stderr io.Writer) error {
	copyFile := func(name string, w io.Writer) error {
		r, err := f.root.Open(path.Join(unitFolder(unit), name))
		if err != nil {
			return durable.IgnoreMissing(err)
		}
		_, err = io.Copy(w, r)
		return errors.Join(err, r.Close())
	}
	var messages bytes.Buffer // Agents keep only about 1 MiB of them.
	if err := errors.Join(copyFile(stdoutFile, stdout), copyFile(stderrFile, &messages)); err != nil || messages.Len() == 0 {
		return err
	}
	_, text := jobs.CutEffects(messages.Bytes())
	if message := jobs.OmissionIn(text); strings.HasPrefix(message, jobs.KilledProcesses) { // One warning covers all units.
		text = text[:len(text)-len(jobs.OmissionLine(message))]
	}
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

// IsClosedOutput reports whether an error means only that the reader of standard output has exited.
func IsClosedOutput(err error) bool {
	var joined interface{ Unwrap() []error }
	if errors.As(err, &joined) {
		return !slices.ContainsFunc(joined.Unwrap(), func(part error) bool { return !IsClosedOutput(part) })
	}
	write, ok := errors.AsType[*fs.PathError](err)
	return ok && write.Path == os.Stdout.Name() && errors.Is(write, syscall.EPIPE)
}
