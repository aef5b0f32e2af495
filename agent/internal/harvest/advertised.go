package harvest

import "time"

// OfferEvery is the shortest time between two changes of the cores that an office PC or a laptop advertises. With more frequent
// changes, the gossip would reveal when the owner came and went.
const OfferEvery = 10 * time.Minute

// AdvertisedCores is the only part of the harvest's decisions that peers see. A PC that is in use, paused or switched off by the
// policy advertises no cores. The zero value is that of an agent that has just started.
type AdvertisedCores struct {
	Cores int
	slot  time.Duration // the number of the period in which Cores was set
}

// Next returns the advertised cores after a decision. They change only at the first decision of each period of the length every.
// passed is the monotonic time since a random moment, so that the periods do not depend on the owner. For an agent without an
// owner, every is 0 and a change applies at once.
func (a AdvertisedCores) Next(cores int, passed, every time.Duration) AdvertisedCores {
	if every <= 0 {
		return AdvertisedCores{Cores: cores}
	}
	slot := passed / every
	if slot == a.slot {
		return a
	}
	return AdvertisedCores{Cores: cores, slot: slot}
}
