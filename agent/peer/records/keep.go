package records

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"idlegrid/agent/peer/failpoint"
)

// keep writes verified records, then brings them into memory and tells of them.
func (s *Store) keep(ctx context.Context, add []accepted) error {
	err := ctx.Err()
	if err == nil {
		failpoint.Hit("records.writing")
		err = s.write(add)
	}
	if err == nil {
		failpoint.Hit("records.written")
	}
	changes := map[Change]struct{}{}
	var displaced []key
	s.mu.Lock()
	for _, a := range add {
		if err != nil {
			s.release(a)
			continue
		}
		s.applyWritten(a)
		changes[a.change()] = struct{}{}
	}
	for _, a := range add {
		var e error
		displaced, e = s.displace(a.account, displaced)
		err = errors.Join(err, e)
	}
	s.mu.Unlock()
	err = errors.Join(err, s.erase(displaced))
	if err != nil {
		return fmt.Errorf("write records: %w", err)
	}
	for c := range changes {
		s.changed(c)
	}
	if s.o.OnStatement != nil && slices.ContainsFunc(add, accepted.isStatement) {
		s.o.OnStatement()
	}
	return nil
}

// applyWritten brings a record that was just written into memory. Its job may have been archived or unloaded since the record was
// verified. The caller holds the lock.
func (s *Store) applyWritten(a accepted) {
	maps.Copy(s.authors, a.newAuthors)
	job := s.findJob(a.job)
	if job != nil && job.archived && a.isStatement() {
		s.relistArchive(job.Manifest.Submitter)
	}
	if job != nil && s.jobs[a.job] == nil {
		s.release(a)
		return
	}
	s.apply(a)
}
