package panel

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"idlegrid/agent/internal/harvest/policy"
	"idlegrid/jobs"
)

// dayHours is the text field of one weekday.
type dayHours struct{ Name, Key, Hours string }

// week lists the days from Monday. refused is a form that was not saved, whose text is shown again; it may be nil.
func week(hours policy.Hours, refused url.Values) (days []dayHours) {
	for i := range 7 {
		d := (time.Monday + time.Weekday(i)) % 7
		key := strings.ToLower(d.String()[:3])
		days = append(days, dayHours{d.String(), key, cmp.Or(refused.Get(key), hours.On(d))})
	}
	return days
}

// valueOf returns a form's value as a policy file has it, or nil if the owner's value is to be removed.
func valueOf(form url.Values) *string {
	if form.Has("unset") {
		return nil
	}
	if form.Get("key") != "hours" {
		return new(form.Get("value"))
	}
	var limited []string
	for _, d := range week(policy.Hours{}, nil) {
		if hours := strings.ToLower(strings.TrimSpace(form.Get(d.Key))); hours != d.Hours {
			limited = append(limited, fmt.Sprintf("%s: %q", d.Key, hours))
		}
	}
	return new("{" + strings.Join(limited, ", ") + "}")
}

// set changes one key of the owner's policy.
func (p *Panel) set(r *http.Request) error {
	reply, err := p.o.Owner.SetPolicy(r.PostForm.Get("key"), valueOf(r.PostForm))
	if err != nil {
		return fmt.Errorf("not saved: %w", err)
	}
	if reply.GetWrong() != "" {
		return jobs.Errorf(jobs.Unavailable, "saved but not in effect, because the policy has errors; %s", reply.GetWrong())
	}
	return nil
}
