package outbox

import "time"

const (
	// dailyReportHour is the local hour at which lost CPU time is reported even if it is withheld. Most office PCs are on then, and
	// a fixed time shows nothing about the owner.
	dailyReportHour = 11
	// dailyReportWindow is how late that report may be. A PC that slept through it waits for the next day, because a report on
	// resuming would record when the owner came.
	dailyReportWindow = 10 * time.Second
)

// markDailyCosts makes all lost CPU time due once a day. A PC whose units are always interrupted has no results to carry it.
func (o *Outbox) markDailyCosts(now time.Time) {
	if late := now.Sub(o.dailyReportAt); late >= 0 && late < dailyReportWindow {
		for s := range o.withCosts {
			s.costsDue = s.costs.hasLostWork()
		}
	}
	o.dailyReportAt = nextDailyReport(now)
}

// nextDailyReport returns a wall-clock time, so time asleep counts towards it.
func nextDailyReport(now time.Time) time.Time {
	year, month, day := now.Date()
	if now.Hour() >= dailyReportHour {
		day++
	}
	return time.Date(year, month, day, dailyReportHour, 0, 0, 0, now.Location())
}
