package job

import (
	"time"

	"idlegrid/coordinator/internal/timing"
)

// RunTimes sums up the long and restarted units of the runs that are live.
func (s *Status) RunTimes() (report timing.Report) {
	for i, run := range s.Runs.Runs {
		for _, times := range s.Runs.Statuses[i].ShardTimes() {
			report.Add(times, run.Manifest.Units, func(unit uint64) uint64 { return s.Of.NumberOf(run, unit) })
		}
	}
	return report
}

// TimingNotices returns the notices about those units. See timing.Job for collecting. The notice about sleep needs Explain.
func (s *Status) TimingNotices(collecting bool) []timing.Notice {
	report := s.RunTimes()
	return report.Notices(timing.Job{
		ID: s.Of.ID(), Manifest: s.Of.Manifest(), Open: s.Open, UsefulCPU: time.Duration(s.CPU * float64(time.Second)), Collecting: collecting,
		WithoutKeepAwake: s.WithoutKeepAwake,
	})
}
