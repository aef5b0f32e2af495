package harvest

import "time"

// ReportMark records how far one kind of disturbance has been reported to the coordinator.
type ReportMark struct {
	// Start is the count when reporting began. Earlier releases promised that their counts stay on the PC, so reports omit them.
	Start uint64 `json:"start"`
	// Acknowledged is the Total of the last report that the coordinator answered.
	Acknowledged uint64 `json:"acknowledged"`
}

// DisturbanceCount is the part of a check-in for one kind of disturbance.
type DisturbanceCount struct {
	Kind                Disturbance
	Total, Acknowledged uint64
}

// startReporting sets the marks of figures that have none.
func (f *Figures) startReporting() {
	if f.Reported != nil {
		return
	}
	f.Reported = map[Disturbance]ReportMark{}
	for _, kind := range Disturbances() {
		f.Reported[kind] = ReportMark{Start: f.Disturbed[kind]}
	}
}

// DisturbanceReport returns a count for each kind that this PC can measure. Like Shown, it ends at the last midnight.
func (h *Harvest) DisturbanceReport(now time.Time) (report []DisturbanceCount) {
	if !h.HasOwner() {
		return nil
	}
	shown := h.Shown(now)
	h.mu.Lock()
	defer h.mu.Unlock()
	status := Status{Figures: shown, Unseen: h.unseen}
	for _, kind := range Disturbances() {
		if mark := h.figures.Reported[kind]; !status.Unknown(kind) {
			total := max(shown.Disturbed[kind], mark.Start+mark.Acknowledged) - mark.Start // Shown falls if the clock is set back.
			report = append(report, DisturbanceCount{kind, total, mark.Acknowledged})
		}
	}
	return report
}

// Acknowledge records that the coordinator has received a report.
func (h *Harvest) Acknowledge(report []DisturbanceCount) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, count := range report {
		if mark := h.figures.Reported[count.Kind]; count.Total > mark.Acknowledged {
			mark.Acknowledged = count.Total
			h.figures.Reported[count.Kind], h.changed = mark, true
		}
	}
}
