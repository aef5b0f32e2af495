package audit

import (
	"slices"
	"strings"
	"time"
)

// MinPrefix is how many characters of an ID select it.
const MinPrefix = 6

// Filter selects the events that meet all of its conditions. A zero field is no condition.
type Filter struct {
	Since, Until time.Time // Until is excluded
	Kinds        []Kind
	// Who is an owner, a host name, an administrator's account or the start of a key's ID, anywhere in the event.
	Who string
	// Job is a job's name or the start of its ID. It also selects the job's retries and verification jobs.
	Job string
	// Token is the start of a token's ID.
	Token string
}

// matcher returns a function that must see all events in order, to learn which IDs a job's name stands for.
func (f Filter) matcher() func(*Event) bool {
	named := map[string]bool{}
	return func(e *Event) bool {
		if f.Job != "" && e.Job.Name == f.Job {
			named[e.Job.ID] = true
		}
		isJob := func(id string) bool { return named[id] || hasPrefix(id, f.Job) }
		return !e.Time.Before(f.Since) && (f.Until.IsZero() || e.Time.Before(f.Until)) &&
			(len(f.Kinds) == 0 || slices.Contains(f.Kinds, e.Kind)) &&
			(f.Job == "" || isJob(e.Job.ID) || isJob(e.Job.RerunOf)) &&
			(f.Token == "" || hasPrefix(e.Token, f.Token)) &&
			(f.Who == "" || e.involves(f.Who))
	}
}

func (e *Event) involves(who string) bool {
	return e.By.is(who) || e.Target.is(who) || slices.ContainsFunc(e.Members, func(p Party) bool { return p.is(who) }) ||
		slices.ContainsFunc(e.Machines, func(m Machine) bool { return Party{Key: m.Key, Host: m.Host}.is(who) })
}

func (p Party) is(who string) bool {
	return hasPrefix(p.Key, who) || strings.EqualFold(p.Owner, who) || strings.EqualFold(p.Host, who) || strings.EqualFold(p.User, who)
}

func hasPrefix(id, prefix string) bool {
	return len(prefix) >= MinPrefix && len(id) >= len(prefix) && strings.EqualFold(id[:len(prefix)], prefix)
}
