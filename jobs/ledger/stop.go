package ledger

import (
	"cmp"

	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
)

// StoppedFailure returns the failure of a stopped unit. It is a timeout, because released peers refuse a new failure kind.
func StoppedFailure() jobs.Failure {
	return jobs.Failure{Kind: jobs.FailureTimeout, Text: jobs.StoppedText}
}

// IsStopped reports whether a failure is that of a stopped unit.
func IsStopped(f jobs.Failure) bool { return f == StoppedFailure() }

// MakeStopsFinal uses up the retries of a report's stopped units, by repeating their failures under the other attempt numbers.
// Released peers then also count the units as failed. A unit for which the report has no more room keeps its retries.
func MakeStopsFinal(r *record.Report, m *manifest.Manifest) {
	if m.IsFinalFailure(jobs.FailureTimeout) {
		return
	}
	units := 0
	for _, b := range r.Bundles {
		units += len(b.Units)
	}
	room := min(record.MaxReportBundles-len(r.Bundles), record.MaxReportUnits-units)
	for _, b := range r.Bundles { // The range does not include the appended bundles.
		for _, u := range b.Units {
			for attempt := uint32(0); IsStopped(u.Failure) && attempt <= m.Retries && room > 0; attempt++ {
				if attempt != b.Attempt {
					r.Bundles = append(r.Bundles, StopWithoutRun(m, u.Unit, attempt))
					room--
				}
			}
		}
	}
}

// StopWithoutRun returns the part of a report that fails a stopped unit without an outcome.
func StopWithoutRun(m *manifest.Manifest, unit uint64, attempt uint32) record.BundleReport {
	return record.BundleReport{Bundle: m.BundleOf(unit), Attempt: attempt, Units: []record.UnitReport{{Unit: unit, Failure: StoppedFailure()}}}
}

// isRun reports whether a program ran for the entry.
func (e *entry) isRun() bool { return !e.stopped || !e.outcome.IsZero() }

// noteStops marks a unit without a success as stopped if any entry says so. Its failure is then the stopped run that has lasted
// longest. If no run was stopped, an earlier failure tells the user more than the stop.
func (v *verdict) noteStops(entries []entry) {
	var longest, earlier *entry
	for i := range entries {
		switch e := &entries[i]; {
		case e.failure == 0 || e.report.author.revoked:
		case !e.stopped:
			earlier = e
		default:
			v.stopped = true
			if e.isRun() && (longest == nil || e.times.Wall > longest.times.Wall) {
				longest = e
			}
		}
	}
	if v.stopped {
		v.from = cmp.Or(longest, earlier, v.from)
	}
}
