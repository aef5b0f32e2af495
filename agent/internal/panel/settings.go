package panel

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"idlegrid/agent/internal/harvest/policy"
	"idlegrid/jobs"
)

// dayHours is the text field of one weekday. Saved is the value in effect, and Text is the field's content.
type dayHours struct{ Name, Key, Saved, Text string }

// week lists the days from Monday, with the text of those that the owner has changed in a form. Another tab may have changed the
// other days since, so they get the hours in effect. form may be nil.
func week(hours policy.Hours, form url.Values) (days []dayHours) {
	for i := range 7 {
		weekday := (time.Monday + time.Weekday(i)) % 7
		d := dayHours{weekday.String(), strings.ToLower(weekday.String()[:3]), hours.On(weekday), hours.On(weekday)}
		if form.Get(d.Key) != form.Get("saved-"+d.Key) {
			d.Text = form.Get(d.Key)
		}
		days = append(days, d)
	}
	return days
}

var (
	spanSeparator = regexp.MustCompile(`\s*(?:,\s*and|,|;|and)\s*`)
	typedSpan     = regexp.MustCompile(`^(\d\d?)(?:[:.]([0-5]\d))?\s*[-–—]\s*(\d\d?)(?:[:.]([0-5]\d))?$`)
)

// spansOf turns a day's hours as people type them, such as "9–12, 13.30-0", into the policy's form.
func spansOf(typed string) (string, error) {
	typed = strings.ToLower(strings.TrimSpace(typed))
	if typed == "all" || typed == "none" {
		return typed, nil
	}
	spans := spanSeparator.Split(typed, -1)
	for i, span := range spans {
		m := typedSpan.FindStringSubmatch(span)
		if m == nil {
			return "", fmt.Errorf("%.40q is not understood; write all, none, or times such as 18:00-24:00", span)
		}
		from, to := fmt.Sprintf("%02s:%02s", m[1], m[2]), fmt.Sprintf("%02s:%02s", m[3], m[4])
		if to == "00:00" {
			to = "24:00"
		}
		if from >= to || to > "24:00" {
			return "", fmt.Errorf("%q is not within one day; use the 24-hour clock, and split a night as in 00:00-07:00 and 18:00-24:00", span)
		}
		spans[i] = from + "-" + to
	}
	return strings.Join(spans, " and "), nil
}

// hoursOf returns the policy's value for a week.
func hoursOf(days []dayHours) (string, error) {
	var limited []string
	for _, d := range days {
		spans, err := spansOf(d.Text)
		if err != nil {
			return "", fmt.Errorf("on %s, %w", d.Name, err)
		}
		if spans != "all" {
			limited = append(limited, d.Key+": "+spans)
		}
	}
	return "{" + strings.Join(limited, ", ") + "}", nil
}

// set changes one key of the owner's policy, or removes it.
func (p *Panel) set(r *http.Request) (err error) {
	key, value := r.PostForm.Get("key"), new(r.PostForm.Get("value"))
	if current := p.o.Owner.ValidPolicy(); r.PostForm.Has("unset") {
		value = nil
	} else if key == "hours" && current != nil {
		if *value, err = hoursOf(week(current.Hours, r.PostForm)); err != nil {
			return fmt.Errorf("not saved: %w", err)
		}
	}
	reply, err := p.o.Owner.SetPolicy(key, value)
	if err != nil {
		return fmt.Errorf("not saved: %w", err)
	}
	if reply.GetWrong() != "" {
		return jobs.Errorf(jobs.Unavailable, "saved but not in effect, because the policy has errors; %s", reply.GetWrong())
	}
	return nil
}
