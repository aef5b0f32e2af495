package admission

import (
	"idlegrid/coordinator/internal/terms"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// checkLifetime applies max_keep_days.
func (s *Service) checkLifetime(m *manifest.Manifest) error {
	keep, limit := m.Expires.Sub(m.Created), s.o.Config.maxKeep()
	if keep <= limit {
		return nil
	}
	if exempt, err := s.expiresWithOriginal(m); err != nil || exempt {
		return err
	}
	err := jobs.Errorf(jobs.Denied, "keep: %s, this grid admits at most %s", terms.Keep(keep), terms.Keep(limit))
	return jobs.WithHint(err, "choose %s or less, or ask the operator to raise max_keep_days in %s", terms.Keep(limit), ConfigFile)
}

// expiresWithOriginal reports whether m retries or verifies a job of the same submitter, and does not outlive it. That job may have
// been admitted under a higher maximum, and it would lose results if its retries expired first.
func (s *Service) expiresWithOriginal(m *manifest.Manifest) (bool, error) {
	original, ok, err := s.o.Store.Query().Original(m)
	if err != nil {
		return false, err
	}
	return ok && original.Manifest.Submitter == m.Submitter && !m.Expires.After(original.Manifest.Expires), nil
}
