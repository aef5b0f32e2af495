package pace

import (
	"fmt"
	"math"
	"strconv"
	"time"
)

const (
	day     = 24 * time.Hour
	maxLeft = 30 * day
)

// Left formats a time left no more exactly than it can be known, such as "about 8 min". It returns "" for zero.
func Left(d time.Duration) string {
	switch {
	case d <= 0:
		return ""
	case d < time.Minute:
		return "under 1 min"
	case d < 20*time.Minute:
		return fmt.Sprintf("about %.0f min", d.Minutes())
	case d < 80*time.Minute:
		return fmt.Sprintf("about %.0f min", d.Round(5*time.Minute).Minutes())
	case d < 5*time.Hour:
		return fmt.Sprintf("about %g h", d.Round(30*time.Minute).Hours())
	case d < 2*day:
		return fmt.Sprintf("about %.0f h", d.Hours())
	case d < maxLeft:
		return fmt.Sprintf("about %d days", d.Round(day)/day)
	}
	return fmt.Sprintf("over %d days", maxLeft/day)
}

// Speed formats units per second for a period that avoids tiny numbers, such as "21 units/h". It returns "" for zero.
func Speed(rate float64) string {
	period, name := day, "day"
	switch {
	case rate <= 0:
		return ""
	case rate >= 1:
		period, name = time.Second, "s"
	case rate*60 >= 1:
		period, name = time.Minute, "min"
	case rate*3600 >= 1:
		period, name = time.Hour, "h"
	}
	n, noun := math.Round(rate*period.Seconds()*10)/10, " units/"
	if n >= 10 {
		n = math.Round(n)
	} else if n == 1 {
		noun = " unit/"
	}
	return strconv.FormatFloat(n, 'f', -1, 64) + noun + name
}
