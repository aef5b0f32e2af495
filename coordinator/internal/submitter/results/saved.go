package results

import (
	"errors"
	"io/fs"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// SavedResult returns a unit's intact result if units.json lists it as accepted, or else nil. The unit's folder alone is not enough:
// it names no job, and may have been copied from another one.
//
// It does not touch the disk for a unit that has had no folder since Open, so it can be called for every open unit of a large job.
func (f *Folder) SavedResult(unit uint64) (*Result, error) {
	f.mu.Lock()
	mayHave := f.mayHave[unit]
	f.mu.Unlock()
	if !mayHave {
		return nil, nil
	}
	r, ok := f.readResult(unit)
	if !ok {
		return nil, nil
	}
	if listed, err := f.listedDigests(); err != nil || listed[unit] != r.Digest {
		return nil, err
	}
	return &r, nil
}

func (f *Folder) setMayHave(unit uint64, mayHave bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mayHave[unit] = mayHave
}

// listedDigests returns the digest of each unit that is accepted in units.json. It reads the file once after each Save. A missing file
// lists no unit, and a malformed one only those before the fault.
func (f *Folder) listedDigests() ([]jobs.Digest, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.listed != nil {
		return f.listed, nil
	}
	listed := make([]jobs.Digest, f.job.Units)
	err := f.eachIndexEntry(func(e indexEntry) (err error) {
		if e.Unit < f.job.Units && e.Status == ledger.Accepted.String() {
			listed[e.Unit], err = jobs.ParseDigest(e.Digest)
		}
		return err
	})
	if errors.As(ignoreMissing(err), new(*fs.PathError)) {
		return nil, err
	}
	f.listed = listed
	return listed, nil
}
