package harvest

import "time"

// awakeGrace bridges the gap between two units. The PC's idle timer may have expired long ago, so it could sleep at once.
const awakeGrace = 15 * time.Second

// keepsAwake reports whether the PC must not sleep. An owner who is present can always put it to sleep.
func (h *Harvest) keepsAwake(in Input, d Decision, working bool) bool {
	power := in.Seen.Power
	onMains := power.Known(in.Now) && !power.Value.Battery
	switch {
	case in.Policy == nil || !in.Policy.KeepAwake || !onMains || !h.state.away || d.Cores == 0:
		h.worked = time.Time{}
	case working:
		h.worked = in.Now
	}
	return in.Now.Sub(h.worked).Abs() < awakeGrace
}
