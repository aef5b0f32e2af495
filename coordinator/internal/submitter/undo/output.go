package undo

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
)

const (
	maxOutputBytes = 1 << 30
	maxOutputs     = 1000

	outputFile   = "stdout"
	deliveryFile = "delivery.json" // written last
	// supersededSuffix ends the name of an entry whose Delivery is Superseded.
	supersededSuffix = "-superseded"
)

// Delivery describes a command whose output is kept.
type Delivery struct {
	Job    jobs.Digest `json:"job"` // random for a command without a job
	Name   string      `json:"name"`
	Line   string      `json:"line"`
	Login  string      `json:"login"`
	Folder string      `json:"folder"`
	// Earlier lists the jobs whose commands had ended undelivered when this one started.
	Earlier []jobs.Digest `json:"earlier,omitempty"`
	Time    time.Time     `json:"time"`              // of the command's end
	Failure string        `json:"failure,omitempty"` // the command's error
	// Incomplete is set if Failure only means that some units did not succeed.
	Incomplete bool `json:"incomplete,omitempty"`
	// Options are the deliver.Options of a command that has failed, for a retry of its job.
	Options json.RawMessage `json:"options,omitempty"`

	// Output sets the fields below.
	Sequence uint64 `json:"sequence"` // orders the deliveries, whatever the clock says
	Size     int64  `json:"size"`
	// Superseded is set if a later command has started or ended in Folder.
	Superseded bool `json:"-"`
	dir        string
}

// Output saves the standard output of a delivery. The zero value is ready for use.
type Output struct {
	Delivery
	file *os.File
	err  error
}

// Write never fails, so that the delivery does not depend on the cache. Close reports any error.
func (o *Output) Write(p []byte) (int, error) {
	if o.file == nil && o.err == nil {
		var dir string
		if dir, o.err = newEntry(outputFolder); o.err == nil {
			o.file, o.err = os.OpenFile(filepath.Join(dir, outputFile), os.O_WRONLY|os.O_CREATE, 0o600)
		}
	}
	if o.Size += int64(len(p)); o.err == nil && o.Size <= maxOutputBytes {
		_, o.err = o.file.Write(p)
	}
	return len(p), nil
}

// Close records the delivery, and deletes the oldest ones that exceed the limits. It also records a delivery whose output it could
// not keep, so that Print can say so.
func (o *Output) Close() error { return errors.Join(Supersede(o.Folder), o.record()) }

func (o *Output) record() error {
	if _, _ = o.Write(nil); o.file == nil {
		return o.err
	}
	if o.Size > maxOutputBytes {
		o.err = errors.New("it is larger than 1 GiB")
	}
	dir, room := filepath.Dir(o.file.Name()), maxOutputBytes-o.Size
	err := cmp.Or(o.err, o.file.Close())
	if err != nil {
		err, room = errors.Join(err, os.Remove(o.file.Name())), maxOutputBytes
	}
	for i, earlier := range Deliveries() {
		o.Sequence = max(o.Sequence, earlier.Sequence+1)
		if info, statErr := os.Stat(filepath.Join(earlier.dir, outputFile)); statErr == nil {
			room -= info.Size()
		}
		if room < 0 || i+1 >= maxOutputs {
			err = errors.Join(err, os.RemoveAll(earlier.dir))
		}
	}
	text, encodeErr := json.Marshal(o.Delivery)
	return errors.Join(err, encodeErr, os.WriteFile(filepath.Join(dir, deliveryFile), text, 0o600))
}

// Supersede marks the deliveries of a folder as Superseded. It only renames their entries, so it works on a full disk.
func Supersede(folder string) (err error) {
	for _, d := range Deliveries() {
		if d.Folder == folder && !d.Superseded {
			err = errors.Join(err, durable.IgnoreMissing(durable.RetryWhileOpen(func() error { return os.Rename(d.dir, d.dir+supersededSuffix) })))
		}
	}
	return err
}

// Discard deletes the output, and records nothing.
func (o *Output) Discard() error {
	if o.file == nil {
		return nil
	}
	return errors.Join(o.file.Close(), os.RemoveAll(filepath.Dir(o.file.Name())))
}

// Deliveries returns the recorded deliveries, newest first. It skips the entries that are unfinished or damaged.
func Deliveries() (all []Delivery) {
	for _, dir := range entriesOf(outputFolder) {
		d := Delivery{dir: dir, Superseded: strings.HasSuffix(dir, supersededSuffix)}
		if text, err := os.ReadFile(filepath.Join(dir, deliveryFile)); err == nil && json.Unmarshal(text, &d) == nil {
			all = append(all, d)
		}
	}
	slices.SortFunc(all, func(a, b Delivery) int { return cmp.Compare(b.Sequence, a.Sequence) })
	return all
}

// Print writes the delivery's output again. It writes nothing unless all of that was kept.
func (d Delivery) Print(to io.Writer) error {
	name := filepath.Join(d.dir, outputFile)
	if info, err := os.Stat(name); err != nil || info.Size() != d.Size {
		return jobs.Errorf(jobs.NotFound, "its output was too large to keep, or is no longer in %s", d.dir)
	}
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, file)
	return errors.Join(err, file.Close())
}
