package record

import (
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	gridv1 "idlegrid/proto/grid/v1"
)

// TypeFetched is the payload type of a Fetched record.
const TypeFetched = "application/vnd.idlegrid.fetched.v1"

// MaxFetchedPacks bounds the packs of one Fetched record. Agents that do not know the type still forward a record of this size.
const MaxFetchedPacks = 400

// Fetched is the submitter's statement that it has the results in some packs. Agents may evict those packs, and neither
// replicate nor recompute them.
type Fetched struct {
	Job   jobs.JobID
	Packs []jobs.Digest
}

// Encode returns the record's payload.
func (f *Fetched) Encode() []byte {
	return marshal(&gridv1.Fetched{Job: f.Job[:], Packs: jobs.IDsToProto(f.Packs)})
}

// DecodeFetched reads the payload of a Fetched record.
func DecodeFetched(b []byte) (*Fetched, error) {
	const what = "list of fetched packs"
	var p gridv1.Fetched
	job, err := unmarshalAboutJob(what, b, &p, MaxPayload)
	if err != nil {
		return nil, err
	}
	if n := len(p.GetPacks()); n == 0 || n > MaxFetchedPacks {
		return nil, jobs.Errorf(jobs.Invalid, "%s: %d packs, expected 1 to %d", what, n, MaxFetchedPacks)
	}
	packs, err := lists.TryMap(p.GetPacks(), jobs.DigestFromBytes)
	if err != nil {
		return nil, jobs.Errorf(jobs.Invalid, "%s: %w", what, err)
	}
	return &Fetched{Job: job, Packs: packs}, nil
}
