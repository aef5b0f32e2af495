package timing

import "slices"

const (
	// repeatFactor is how much the time or count in a notice must grow before the notice is repeated.
	repeatFactor = 4
	// maxRenewals limits the further notices that only name other runaways.
	maxRenewals = 5
)

// Filter keeps a wait for one job from repeating its notices at each poll. The zero value is ready for use.
type Filter struct {
	last     map[Kind]Notice
	renewals int
}

// Fresh returns the notices that are new or have become much worse, and a notice of runaways if all that were named have ended.
func (f *Filter) Fresh(all []Notice) (fresh []Notice) {
	if f.last == nil {
		f.last = map[Kind]Notice{}
	}
	for _, n := range all {
		last, shown := f.last[n.Kind]
		named := func(unit uint64) bool { return slices.Contains(last.Units, unit) }
		switch {
		case !shown || n.size >= repeatFactor*max(1, last.size):
		case n.Kind == Runaway && f.renewals < maxRenewals && !slices.ContainsFunc(n.Units, named):
			f.renewals++
		default:
			continue
		}
		f.last[n.Kind], fresh = n, append(fresh, n)
	}
	return fresh
}
