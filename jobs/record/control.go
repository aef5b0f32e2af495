package record

import (
	"bytes"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// TypeControl is the payload type of a Control record.
const TypeControl = "application/vnd.idlegrid.control.v1"

// maxControlSequence keeps the next sequence number from overflowing.
const maxControlSequence = 1 << 62

// Control holds the settings of a job that its submitter or an operator can change after submission.
type Control struct {
	Job            jobs.JobID
	Sequence       uint64 // from 1
	Held           bool   // no more units start
	IgnoreFailures bool   // lifts the manifest's MaxFailures
	Priority       int32
}

// Encode returns the record's payload.
func (c *Control) Encode() []byte {
	return marshal(&gridv1.JobControl{Job: c.Job[:], Sequence: c.Sequence, Held: c.Held, IgnoreFailures: c.IgnoreFailures, Priority: c.Priority})
}

// Replaces reports whether c counts instead of other. The order is total, so peers agree whichever record they receive first.
func (c *Control) Replaces(other *Control) bool {
	if c.Sequence != other.Sequence {
		return c.Sequence > other.Sequence
	}
	return bytes.Compare(c.Encode(), other.Encode()) > 0
}

// DecodeControl reads the payload of a Control record.
func DecodeControl(b []byte) (*Control, error) {
	const what = "job control"
	var p gridv1.JobControl
	job, err := unmarshalAboutJob(what, b, &p, MaxPayload)
	if err != nil {
		return nil, err
	}
	if n := p.GetSequence(); n == 0 || n > maxControlSequence {
		return nil, jobs.Errorf(jobs.Invalid, "%s: sequence %d is out of range", what, n)
	}
	return &Control{Job: job, Sequence: p.GetSequence(), Held: p.GetHeld(), IgnoreFailures: p.GetIgnoreFailures(), Priority: p.GetPriority()}, nil
}
