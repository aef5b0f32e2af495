package web

import (
	"slices"
	"time"

	"idlegrid/coordinator/internal/accounts"
)

// hourlyUntil is the age of a grid up to which its chart has a bar for each hour instead of each day.
const hourlyUntil = 48 * time.Hour

// bar is one bar of the chart.
type bar struct {
	Name string // a weekday, a space, and the label on the axis
	period
}

// chartOf returns the bars from the first accounted hour until now, and whether each is an "hour" or a "day".
func chartOf(hours []accounts.Hour, days []harvestDay, now time.Time) (bars []bar, unit string) {
	if len(hours) == 0 || now.Sub(hours[0].Begin) > hourlyUntil {
		for _, d := range slices.Backward(days) {
			bars = append(bars, bar{d.Begin.Format("Mon 2 Jan"), d.period})
		}
		return bars, "day"
	}
	for at := hours[0].Begin; !at.After(now); at = at.Add(time.Hour) {
		b := bar{Name: at.In(now.Location()).Format("Mon 15:04")}
		if len(hours) > 0 && hours[0].Begin.Equal(at) {
			b.period, hours = period{hours[0].Spend, hours[0].CoreMic}, hours[1:]
		}
		bars = append(bars, b)
	}
	return bars, "hour"
}
