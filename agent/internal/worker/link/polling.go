package link

import (
	"math/rand/v2"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/steward"
	"idlegrid/jobs/backoff"
	"idlegrid/jobs/when"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// PollInterval spaces requests to a steward that has open units but grants none.
	PollInterval = 15 * time.Second
	// maxPollInterval spaces requests to a steward that has no open units. Stewards wake agents when units reopen.
	maxPollInterval = 2 * time.Minute
	// wakeInterval spaces the requests that follow wake-ups. The first one is sent at once.
	wakeInterval = 500 * time.Millisecond

	// repliesPerSteward is how often in a row a steward may report no open units before the next one is asked.
	repliesPerSteward = 3
	// repliesUntilDone is the number of such replies after which every steward has been asked.
	repliesUntilDone = repliesPerSteward * peer.Copies

	// Thousands of jobs may be live, and an idle agent must not spend its time polling them. So it sends one request per
	// doneInterval for all finished shards together, and one per leasedOutInterval for all shards whose units other agents have.
	doneInterval      = 5 * time.Second
	leasedOutInterval = time.Second
)

// census counts the shards that have no work for this agent.
type census struct {
	done      int // every steward reported no open units; the job waits for its submitter
	leasedOut int // the other shards whose last request got nothing
}

// polling decides when to request work from a shard that had none.
type polling struct {
	census  *census
	nextAt  time.Time // no request before this time, unless a wake-up comes
	wokenAt time.Time // when the last wake-up allowed a request, or will

	noneOpenReplies int // replies in a row that reported no open units
	emptyReplies    int // replies in a row that granted nothing while nothing was held
}

// setCounts is the only place that changes the counts of replies, so that the census stays right.
func (p *polling) setCounts(noneOpen, empty int) {
	p.addToCensus(-1)
	p.noneOpenReplies, p.emptyReplies = noneOpen, empty
	p.addToCensus(+1)
}

func (p *polling) addToCensus(n int) {
	if p.noneOpenReplies > repliesUntilDone {
		p.census.done += n
	} else if p.emptyReplies > 0 {
		p.census.leasedOut += n
	}
}

func (p *polling) exhausted() bool { return p.noneOpenReplies > 0 || p.emptyReplies > 0 }

func (p *polling) needsSecondOpinion() bool {
	return p.noneOpenReplies > 0 && p.noneOpenReplies%repliesPerSteward == 0
}

// backOff schedules the next request after one that was sent at sentAt and got no work.
func (p *polling) backOff(r *gridv1.ExchangeReply, held int, sentAt, now time.Time) {
	noneOpen, empty := p.noneOpenReplies, p.emptyReplies
	if held == 0 {
		empty++
	}
	delay := max(time.Second, min(PollInterval, time.Duration(r.GetAgainMs())*time.Millisecond))
	if r.GetOpen() == 0 {
		delay = backoff.Doubling{First: PollInterval, Max: maxPollInterval}.After(noneOpen)
		noneOpen++
	} else if held >= steward.MaxLease/2 {
		delay = changeDelay // The steward's limit for one agent is the cause, and it lifts as soon as results are reported.
	}
	p.setCounts(noneOpen, empty)
	p.nextAt = now.Add(max(delay, p.delayAmongMany()))
	if p.wokenAt.After(sentAt) {
		p.nextAt = when.Earlier(p.nextAt, p.wokenAt) // The reply may be older than the wake-up.
	}
}

// delayAmongMany returns the least delay that keeps the total rate of requests low.
func (p *polling) delayAmongMany() time.Duration {
	delay := time.Duration(p.census.leasedOut) * leasedOutInterval
	switch {
	case p.noneOpenReplies > repliesUntilDone:
		return time.Duration(p.census.done) * doneInterval
	case p.emptyReplies == 0 || delay <= PollInterval:
		return 0
	case p.emptyReplies <= repliesPerSteward:
		return min(delay, maxPollInterval) // A new steward grants nothing at first, so it is asked a few more times.
	}
	return delay/2 + rand.N(delay) // Without jitter, all shards would fall due together again.
}

// Wake allows a request soon, because the shard may have new open units.
func (l *Link) Wake(now time.Time) {
	p := &l.polling
	p.setCounts(0, 0)
	at := when.Later(now, p.wokenAt.Add(wakeInterval))
	if at.Before(p.nextAt) || l.inFlight && !p.wokenAt.After(l.sentAt) {
		p.nextAt, p.wokenAt = at, at
	}
}

// SlotsAdded allows a request now, unless the shard has long had no work. Stewards do not wake an agent that offers no slots,
// so it may have missed a wake-up.
func (l *Link) SlotsAdded(now time.Time) {
	if p := &l.polling; p.noneOpenReplies <= repliesPerSteward && p.emptyReplies <= repliesPerSteward {
		p.nextAt = when.Earlier(p.nextAt, now)
	}
}
