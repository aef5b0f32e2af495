package blobs

import (
	"errors"

	"idlegrid/jobs"
)

// KeepAll is Store.Keep for many blobs, with a single disk sync. It keeps as many as it can, and returns the errors of the others.
func KeepAll(s Store, c Claim, list []jobs.Blob) (err error) {
	if dir, ok := s.(*Dir); ok {
		return dir.keepAll(c, list)
	}
	for _, b := range list {
		err = errors.Join(err, s.Keep(c, b))
	}
	return err
}

func (s *Dir) keepAll(c Claim, list []jobs.Blob) (errs error) {
	var marked []jobs.Blob
	for _, b := range list {
		arrived, err := s.beginKeep(c, b)
		if errs = errors.Join(errs, err); arrived != nil {
			defer arrived()
			marked = append(marked, b)
		}
	}
	if len(marked) == 0 {
		return errs
	}
	if err := s.Disk.Do(s.sync.join); err != nil {
		return errors.Join(errs, err)
	}
	for _, b := range marked {
		_, err := s.addSynced(c, b)
		errs = errors.Join(errs, err)
	}
	return errs
}
