package record

import (
	"bytes"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// DecodeOutcome reads what Encode wrote, and nothing else: bytes that are not canonical would give one
// outcome two digests.
func DecodeOutcome(b []byte) (Outcome, error) {
	var p gridv1.Outcome
	if err := unmarshal("outcome", b, &p, MaxOutcome); err != nil {
		return Outcome{}, err
	}
	o := Outcome{ExitCode: p.GetExitCode(), Stdout: p.GetStdout(), Stderr: p.GetStderr()}
	for _, f := range p.GetFiles() {
		o.Files = append(o.Files, File{Path: f.GetPath(), Data: f.GetData()})
	}
	if err := o.Check(); err != nil {
		return Outcome{}, err
	}
	if !bytes.Equal(o.Encode(), b) {
		return Outcome{}, jobs.Errorf(jobs.Invalid, "outcome: its bytes are not in canonical form")
	}
	return o, nil
}
