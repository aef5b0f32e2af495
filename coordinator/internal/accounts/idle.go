package accounts

import (
	"fmt"
	"time"

	"idlegrid/jobs/ledger"
)

// Office hours are from Monday to Friday. They count as day, and all other hours as night.
const officeOpens, officeCloses = 8, 18

func describeOfficeHours(now time.Time) string {
	zone := now.Format("MST")
	if zone[0] == '+' || zone[0] == '-' { // The zone has no abbreviation.
		zone = "UTC" + zone
	}
	// The accounts have whole hours of UTC, which begin at half past in some zones.
	if minute := now.Truncate(time.Hour).Minute(); minute != 0 {
		return fmt.Sprintf("Mon-Fri %d:%02d-%d:%02d %s", officeOpens, minute, officeCloses, minute, zone)
	}
	return fmt.Sprintf("Mon-Fri %d-%d %s", officeOpens, officeCloses, zone)
}

// idleTime divides the pool's idle time into day and night.
type idleTime struct {
	zone       *time.Location
	day, night idlePeriod
}

// at returns the period in which an hour of the accounts begins.
func (t *idleTime) at(hour uint32) *idlePeriod {
	begin := momentOf(hour).In(t.zone)
	if weekend := begin.Weekday() == time.Saturday || begin.Weekday() == time.Sunday; weekend || begin.Hour() < officeOpens || begin.Hour() >= officeCloses {
		return &t.night
	}
	return &t.day
}

// idlePeriod is the core time of a period, in microseconds.
type idlePeriod struct {
	spent            ledger.Spend
	offered, offline uint64
}

// byState divides the period's idle time without overlap. Agents also work while the coordinator is off and cannot see their
// offers, so used time counts as idle time even if it exceeds the offered time.
func (p idlePeriod) byState() map[string]uint64 {
	useful, used := p.spent.CPU[ledger.UsefulCPU], p.spent.Total()
	return map[string]uint64{"harvested": useful, "wasted": used - useful, "unused": max(p.offered, used) - used, "offline": p.offline}
}
