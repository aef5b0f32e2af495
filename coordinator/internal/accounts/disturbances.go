package accounts

import (
	"slices"
	"time"

	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// maxNewDisturbances bounds the rise of one count, so that a PC with a damaged count cannot overflow the sums. An agent counts
// a kind at most twice a minute, so this is a whole day.
const maxNewDisturbances = 2 * 60 * day

// DisturbanceKinds returns the ways in which an owner may notice work. Other kinds in a check-in are ignored.
func DisturbanceKinds() []string { return []string{"late", "swapped", "stalled"} }

// MeasuredKinds returns the known kinds for which a check-in has a count.
func MeasuredKinds(counts []*gridv1.DisturbanceCount) []string {
	return slices.DeleteFunc(DisturbanceKinds(), func(kind string) bool { return findCount(counts, kind) == nil })
}

func findCount(counts []*gridv1.DisturbanceCount, kind string) *gridv1.DisturbanceCount {
	for _, count := range counts {
		if count.GetKind() == kind {
			return count
		}
	}
	return nil
}

// newDisturbanceSums gives each kind a bucket that maps hours to counts.
func newDisturbanceSums() map[string]*hourly {
	sums := map[string]*hourly{}
	for _, kind := range DisturbanceKinds() {
		sums[kind] = newHourly([]byte("disturbances "+kind), noCounter)
	}
	return sums
}

type disturbanceSource struct {
	agent jobs.AgentID
	kind  string
}

// AddDisturbances adds the new part of an agent's counts to the pool's sums. As in AddPoolAwake, the agent's last totals stay
// in memory only.
//
// The counts go to the next hour. The metrics therefore change on the hour, and not when one PC has just been switched on.
func (b *Book) AddDisturbances(agent jobs.AgentID, counts []*gridv1.DisturbanceCount, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, kind := range MeasuredKinds(counts) {
		count, source := findCount(counts, kind), disturbanceSource{agent, kind}
		if counted := max(count.GetAcknowledged(), b.disturbanceTotals[source]); count.GetTotal() > counted {
			b.disturbances[kind].add(now.Add(time.Hour), min(count.GetTotal()-counted, maxNewDisturbances))
		}
		b.disturbanceTotals[source] = count.GetTotal() // It falls if the agent has lost its statistics.
	}
}
