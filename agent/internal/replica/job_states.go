package replica

import (
	"log/slog"
	"sync/atomic"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
)

// StatesIn returns the states of the jobs in a store. A read error is logged, and releases no blob.
func StatesIn(store *records.Store, log *slog.Logger) JobStates {
	return &storedStates{Store: store, log: log}
}

type storedStates struct {
	*records.Store
	log          *slog.Logger
	loggedMinute atomic.Int64 // of the last logged error, since the Unix epoch
}

// Over implements JobStates.
func (s *storedStates) Over(id jobs.JobID) (cancelled, sealed bool) {
	cancelled, sealed, err := s.Query().Over(id)
	if err != nil {
		s.logError(id, err)
	}
	return cancelled, sealed
}

// Fetched implements JobStates.
func (s *storedStates) Fetched(id jobs.JobID, pack jobs.Digest) bool {
	fetched, err := s.Query().Fetched(id, pack)
	if err != nil {
		s.logError(id, err)
	}
	return fetched
}

// logError logs one error a minute, because an eviction asks about every blob.
func (s *storedStates) logError(id jobs.JobID, err error) {
	if minute := time.Now().Unix() / 60; s.loggedMinute.Swap(minute) != minute {
		s.log.Warn("cannot read whether a job has released its blobs", "job", id, "err", err)
	}
}
