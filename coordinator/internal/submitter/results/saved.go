package results

import (
	"errors"
	"fmt"
	"syscall"

	"idlegrid/agent/peer/durable"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// SavedResult returns a unit's intact result if units.json lists it as accepted, or else nil. The unit's folder alone is not enough:
// it names no job, and may have been copied from another one. A file that exists but cannot be read is an error.
//
// It does not touch the disk for a unit that has had no folder since Open, so it can be called for every open unit of a large job.
func (f *Folder) SavedResult(unit uint64) (*Result, error) {
	f.mu.Lock()
	mayHave := f.mayHave[unit]
	f.mu.Unlock()
	if !mayHave {
		return nil, nil
	}
	listed, err := f.listedDigests()
	if err != nil || listed[unit].IsZero() {
		return nil, err
	}
	r, err := f.IntactResult(unit)
	if r == nil || r.Digest != listed[unit] {
		return nil, err
	}
	return r, nil
}

// IntactResult returns the success in a unit's folder, or nil, regardless of units.json. A file that exists but cannot be read is an error.
func (f *Folder) IntactResult(unit uint64) (*Result, error) {
	r, err := f.readResult(unit)
	if err != nil {
		return nil, errorIfUnreadable(f.UnitDir(unit), err)
	}
	return &r, nil
}

// SaveUnfinished is Save for a download that was interrupted or has failed. A unit that units.json lists as accepted stays so,
// unless its files have changed or are gone. The folder's own rows do not change.
func (f *Folder) SaveUnfinished() error {
	listed, err := f.listedDigests()
	if err != nil {
		return err
	}
	rows := NewRows(f.job.Units)
	for row := range f.rows.All() {
		if row.Status != ledger.Accepted {
			if saved, unreadable := f.SavedResult(row.Unit); saved != nil || unreadable != nil {
				row = Row{Unit: row.Unit, Status: ledger.Accepted, Digest: listed[row.Unit]}
			}
		}
		rows.Set(row)
	}
	return f.saveIndex(rows)
}

// errorIfUnreadable returns nil if err only means that a file is missing or has the wrong type or content.
func errorIfUnreadable(name string, err error) error {
	if code, ok := errors.AsType[syscall.Errno](durable.IgnoreMissing(err)); !ok || code == syscall.ENOTDIR || code == syscall.ELOOP {
		return nil
	}
	return fmt.Errorf("cannot read %s: %w; close the programs that use it, and check its permissions", name, err)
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
	if err := errorIfUnreadable(indexFile, err); err != nil {
		return nil, err
	}
	f.listed = listed
	return listed, nil
}
