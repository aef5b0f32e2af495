package harvest

import (
	"slices"
	"time"
)

const (
	// sampleEvery is how long a Sample is. A restart splits one in two.
	sampleEvery = 10 * time.Minute
	// maxGap is the longest time between two looks that counts: in a longer one the PC slept.
	maxGap = 5 * time.Second
)

// Sample is what a part of the last day's processor time was used for, in cores on average.
type Sample struct {
	From   time.Time `json:"from"`
	Ours   float64   `json:"ours"`
	Others float64   `json:"others"`
}

// busy averages what is seen of the processor.
type busy struct {
	samples []Sample
	from    time.Time // of the sample that is being made
	last    time.Time // look
	seen    time.Duration
	others  float64 // core seconds
	ours    time.Duration
	own     time.Duration // CPU time of the agent and its units at the last look
}

// look takes what others use now, and the CPU time that we used so far.
func (b *busy) look(now time.Time, others float64, own time.Duration) {
	gap, used := now.Sub(b.last), own-b.own
	first := b.last.IsZero()
	b.last, b.own = now, own
	if from := now.Truncate(sampleEvery); !from.Equal(b.from.Truncate(sampleEvery)) {
		b.end(now)
		b.from = from
	}
	if first || gap <= 0 || gap > maxGap || !(others >= 0) {
		return
	}
	b.seen += gap
	b.others += others * gap.Seconds()
	b.ours += max(0, used)
}

// end makes a sample of what was seen since the last, and keeps only the samples of the day before now.
func (b *busy) end(now time.Time) {
	if b.seen > 0 {
		s := Sample{From: b.from, Others: b.others / b.seen.Seconds(), Ours: b.ours.Seconds() / b.seen.Seconds()}
		b.samples = append(b.samples, s)
	}
	b.samples = slices.DeleteFunc(b.samples, func(s Sample) bool {
		return s.From.After(now) || s.From.Before(now.Truncate(sampleEvery).Add(-historyAge))
	})
	b.seen, b.others, b.ours = 0, 0, 0
}
