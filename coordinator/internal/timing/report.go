// Package timing decides what users are told about a job's long and restarted units. gridctl, the web UI and the Python package all
// use its notices. The stewards measure the times, and decide which units are runaways.
//
// # Notices
//
// Report.Notices gives an ordinary job no notice. The kinds and their thresholds are:
//
//   - Runaway: a unit has run for over 15 minutes, and four times as long as the slowest success (steward.RunawayAfter).
//   - Long: the same, while such units outnumber the successes. That is normal at the start of a job with long units.
//   - Restarts: restarts have lost 30 minutes and 5 % of the useful CPU time (minLostSeconds, minLostShare), or an open unit has
//     restarted three times (manyRestarts).
//   - Sleep: restarts have lost an hour (minLostToSuggestKeepAwake), and some of the job's PCs lack the policy key keep_awake.
//   - Memory: units that fit only the larger PCs have waited for two minutes (the steward's bundlesAwaitingMemory).
//
// A waiting command repeats a notice when its time or count has quadrupled (repeatFactor). It also names further runaways once the named
// ones have ended, at most five times (maxRenewals).
package timing

import (
	"cmp"
	"slices"

	"idlegrid/agent/peer/steward"
	gridv1 "idlegrid/proto/grid/v1"
)

// Report sums up the run times of a job's shards and retries. It is zero if units are short.
type Report struct {
	Longest               Unit   `json:"longest,omitzero"` // of the leased units
	LongestSuccessSeconds uint64 `json:"longest_success_seconds"`
	RunawayCount          uint64 `json:"runaway_count"`
	Runaways              []Unit `json:"runaways,omitempty"` // the first few
	Restarts              uint64 `json:"restarts"`
	LostSeconds           uint64 `json:"lost_seconds"`
	MostRestarted         Unit   `json:"most_restarted,omitzero"` // of the open units
	Checkpointed          bool   `json:"checkpointed"`
	AwaitingMemory        uint64 `json:"awaiting_memory,omitempty"` // at least so many units wait for a larger PC
}

// Unit is an open unit, with the number that the user knows.
type Unit struct {
	Number   uint64 `json:"unit"`
	Seconds  uint64 `json:"seconds"`
	Restarts uint64 `json:"restarts"`
}

// Add includes one shard, whose times may be nil. units is the size of its manifest, and number maps those units to the user's.
func (r *Report) Add(times *gridv1.RunTimes, units uint64, number func(unit uint64) uint64) {
	read := func(u *gridv1.UnitTime) Unit {
		if u == nil || u.GetUnit() >= units {
			return Unit{}
		}
		return Unit{Number: number(u.GetUnit()), Seconds: 60 * uint64(u.GetMinutes()), Restarts: uint64(u.GetRestarts())}
	}
	if u := read(times.GetLongest()); u.Seconds > r.Longest.Seconds {
		r.Longest = u
	}
	if u := read(times.GetMostRestarted()); u.Restarts > r.MostRestarted.Restarts {
		r.MostRestarted = u
	}
	for _, runaway := range times.GetRunaways() {
		if u := read(runaway); u.Seconds > 0 {
			r.Runaways = append(r.Runaways, u)
		}
	}
	slices.SortFunc(r.Runaways, func(a, b Unit) int { return cmp.Compare(a.Number, b.Number) })
	r.Runaways = r.Runaways[:min(len(r.Runaways), steward.MaxRunaways)]
	r.RunawayCount += uint64(times.GetRunawayCount())
	r.LongestSuccessSeconds = max(r.LongestSuccessSeconds, uint64(times.GetLongestSuccessSeconds()))
	r.AwaitingMemory += uint64(times.GetAwaitingMemory())
	r.Restarts += uint64(times.GetRestarts())
	r.LostSeconds += 60 * uint64(times.GetLostMinutes())
	r.Checkpointed = r.Checkpointed || times.GetCheckpointed()
}
