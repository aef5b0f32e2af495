package harvest

import "time"

// OfferEvery is how often the cores that an office PC or a laptop offers change at most: more often, whoever listens to
// gossip could tell when the owner came and went.
const OfferEvery = 10 * time.Minute

// AdvertisedCores is what others may know of decisions: so many cores, or none. In use, paused and switched off by the policy look
// the same. The zero value is that of an agent that has just started.
type AdvertisedCores struct {
	Cores int
	slot  time.Duration // the number of the period of the last look
}

// Next returns the advertised cores after a decision, some time after a moment that has nothing to do with the owner, by a clock that
// nobody sets. From then on it changes only where a period begins: what happens within one shows at its end, if it still
// holds. An agent without an owner has every 0 and changes at once.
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
