package harvest

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"runtime"
	"time"

	"idlegrid/agent/internal/harvest/signals"
	"idlegrid/agent/peer/durable"
)

const (
	figuresFile = "harvest.json"
	pauseFile   = "pause.json"
	// saveEvery is how often figures are written at most, if nobody says.
	saveEvery = time.Hour
	// keepDays is how many days have a figure of their own: this month's and the last one's.
	keepDays = 62
)

// Files are what is kept in the state folder, for who removes it.
func Files() []string { return []string{figuresFile, pauseFile, lastDayFile} }

// Disturbance is a way in which the owner may have noticed us.
type Disturbance string

// The kinds of disturbances.
const (
	Late    Disturbance = "late"    // work stopped more than lateAfter after an input
	Swapped Disturbance = "swapped" // others waited for memory, as after theirs was pushed out, while units ran or stood frozen
	Stalled Disturbance = "stalled" // others waited for the disk while blobs were written
)

// Disturbances returns all kinds.
func Disturbances() []Disturbance { return []Disturbance{Late, Swapped, Stalled} }

// lateAfter returns the reaction time above which a stop counts as Late on an operating system: the delay that a person notices,
// plus the polling interval on macOS.
func lateAfter(goos string) time.Duration {
	const noticeable = 250 * time.Millisecond
	if goos == "darwin" {
		return noticeable + signals.MacInputInterval
	}
	return noticeable
}

// LateAfterText returns this system's lateAfter for display.
func LateAfterText() string { return fmt.Sprintf("%d ms", lateAfter(runtime.GOOS).Milliseconds()) }

// Figures are what is kept of how this agent behaved.
type Figures struct {
	Detect    Histogram                `json:"detect"` // from the owner's input to the decision
	Stop      Histogram                `json:"stop"`   // from a decision for fewer cores until that was so
	Sum       Histogram                `json:"sum"`    // both, where an input was the reason
	Disturbed map[Disturbance]uint64   `json:"disturbed,omitempty"`
	CPU       time.Duration            `json:"cpu_ns"`                // of useful work, of all days
	Days      map[string]time.Duration `json:"days_cpu_ns,omitempty"` // the same by the PC's days such as 2026-11-26
	Units     uint64                   `json:"units"`                 // that ended well
	Failed    uint64                   `json:"failed_units"`
	KeptCPU   time.Duration            `json:"kept_cpu_ns,omitempty"` // that kept units did not have to repeat
	CopyCPU   time.Duration            `json:"copy_cpu_ns,omitempty"` // of copies of other agents' runs

	Reported map[Disturbance]ReportMark `json:"reported,omitempty"`

	Day    string   `json:"day,omitempty"`    // when these were written, by the PC's clock, such as 2026-11-26
	Before *Figures `json:"before,omitempty"` // those that were written last before that day
}

// Harvest returns the CPU time of a time's day and month.
func (f *Figures) Harvest(at time.Time) (today, month time.Duration) {
	for name, cpu := range f.Days {
		if len(name) >= 7 && name[:7] == at.Format("2006-01") {
			month += cpu
		}
	}
	return f.Days[at.Format(time.DateOnly)], month
}

// addUseful counts the CPU time of useful work.
func (f *Figures) addUseful(cpu time.Duration, at time.Time) {
	if cpu <= 0 {
		return
	}
	f.CPU += cpu
	if f.Days == nil {
		f.Days = map[string]time.Duration{}
	}
	f.Days[at.Format(time.DateOnly)] += cpu
	oldest := at.AddDate(0, 0, -keepDays).Format(time.DateOnly)
	maps.DeleteFunc(f.Days, func(name string, _ time.Duration) bool { return name < oldest })
}

func (f *Figures) disturbed(kind Disturbance) {
	if f.Disturbed == nil {
		f.Disturbed = map[Disturbance]uint64{}
	}
	f.Disturbed[kind]++
}

// clone returns a copy that shares nothing that changes.
func (f *Figures) clone() Figures {
	out := *f
	out.Disturbed, out.Reported, out.Days = maps.Clone(f.Disturbed), maps.Clone(f.Reported), maps.Clone(f.Days)
	return out
}

// dated returns what to write at a time, after what was written last.
func (f *Figures) dated(at time.Time, last *Figures) Figures {
	out := f.clone()
	out.Day, out.Before = at.Format(time.DateOnly), last.Before
	if last.Day != out.Day {
		before := last.clone()
		before.Before = nil
		out.Before = &before
	}
	return out
}

func save(dir *os.Root, name string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return durable.WriteFile(dir, name, append(text, '\n'), 0o600)
}

// SaveFigures writes the figures if they changed. Call it after Run for units that ended later.
func (h *Harvest) SaveFigures(now time.Time) error {
	h.mu.Lock()
	if !h.changed {
		h.mu.Unlock()
		return nil
	}
	figures := h.figures.dated(now, &h.kept)
	h.changed, h.saved = false, now
	h.mu.Unlock()
	err := h.write(figuresFile, figures)
	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil {
		h.changed = true
		return err
	}
	h.kept = figures
	return nil
}

// Ended counts a unit that ended here, after so much CPU time. That of one that failed was of no use.
func (h *Harvest) Ended(cpu time.Duration, failed bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if failed {
		h.figures.Failed++
	} else {
		h.figures.Units++
		h.figures.addUseful(cpu, time.Now())
	}
	h.changed = true
}

// Checkpointed counts the CPU time that an interrupted unit has left in a checkpoint, from which any PC can resume.
func (h *Harvest) Checkpointed(cpu time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.figures.addUseful(cpu, time.Now())
	h.changed = true
}

// CountExtra adds to the CPU time that kept units have saved, and to that which copies have used.
func (h *Harvest) CountExtra(saved, copied time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.figures.KeptCPU += saved
	h.figures.CopyCPU += copied
	h.changed = true
}
