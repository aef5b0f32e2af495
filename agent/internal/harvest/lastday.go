package harvest

import (
	"errors"
	"time"

	"idlegrid/agent/peer/durable"
)

// lastDayFile carries the decisions and samples over a clean restart. It shows when the PC was used, so it exists only while
// the agent is stopped.
const lastDayFile = "lastday.json"

// lastDay is the content of lastDayFile.
type lastDay struct {
	Stopped   time.Time `json:"stopped"`
	Decisions history   `json:"decisions"`
	Samples   []Sample  `json:"samples"`
}

func (h *Harvest) saveLastDay(now time.Time) error {
	h.mu.Lock()
	h.busy.end(now)
	day := lastDay{now, h.history.add(Decision{GiveBack: true, Reason: "the agent was stopped"}, now), h.busy.samples}
	h.mu.Unlock()
	return h.write(lastDayFile, day)
}

// restoreLastDay reads and deletes the file. It uses the content only if the stop was within the last day.
func (h *Harvest) restoreLastDay(now time.Time) error {
	var day lastDay
	readErr := durable.ReadJSON(h.o.State, lastDayFile, &day)
	if age := now.Sub(day.Stopped); readErr == nil && age >= 0 && age < historyAge {
		h.mu.Lock()
		h.history, h.busy = day.Decisions, busy{samples: day.Samples, from: now}
		h.mu.Unlock()
	}
	return errors.Join(durable.IgnoreMissing(readErr), durable.IgnoreMissing(h.o.State.Remove(lastDayFile)))
}
