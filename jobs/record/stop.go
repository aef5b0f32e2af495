package record

import (
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// TypeStop is the payload type of a Stop record.
const TypeStop = "application/vnd.idlegrid.stop.v1"

// MaxStopUnits bounds the units of one Stop record. Agents that do not know the type still forward a record of this size.
const MaxStopUnits = 1000

// Stop is a request by a job's submitter or an operator to end some units. It changes no status by itself: agents report the
// units as failed.
type Stop struct {
	Job   jobs.JobID
	Units []uint64 // ascending
}

// Encode returns the record's payload.
func (s *Stop) Encode() []byte { return marshal(&gridv1.StopUnits{Job: s.Job[:], Units: s.Units}) }

// DecodeStop reads the payload of a Stop record.
func DecodeStop(b []byte) (*Stop, error) {
	const what = "list of stopped units"
	var p gridv1.StopUnits
	job, err := unmarshalAboutJob(what, b, &p, MaxPayload)
	if err != nil {
		return nil, err
	}
	units := p.GetUnits()
	if len(units) == 0 || len(units) > MaxStopUnits {
		return nil, jobs.Errorf(jobs.Invalid, "%s: %d units, expected 1 to %d", what, len(units), MaxStopUnits)
	}
	for i := 1; i < len(units); i++ {
		if units[i] <= units[i-1] {
			return nil, jobs.Errorf(jobs.Invalid, "%s: unit %d follows unit %d, expected ascending order", what, units[i], units[i-1])
		}
	}
	return &Stop{Job: job, Units: units}, nil
}
