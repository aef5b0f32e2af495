package timing

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"idlegrid/agent/peer/steward"
	"idlegrid/agent/program"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

// Restarts get a notice if they have lost minLostSeconds and minLostShare of the useful time, or if one unit has had manyRestarts.
const (
	minLostSeconds = 30 * 60
	minLostShare   = 0.05
	manyRestarts   = 3
)

// minLostToSuggestKeepAwake is the loss, in seconds, from which a notice of the kind Sleep follows the one about restarts.
const minLostToSuggestKeepAwake = 60 * 60

// Kind is the topic of a notice.
type Kind string

// All kinds but Sleep are part of the protocol of gridctl serve.
const (
	Runaway  Kind = "runaway"
	Long     Kind = "long" // a unit is long, but too few have finished for a comparison
	Restarts Kind = "restarts"
	Memory   Kind = "memory" // units wait for a PC with more memory
	Sleep    Kind = "sleep"  // restarts are costly, and PCs lack the policy key keep_awake
)

// Job is what the notices need to know of a job.
type Job struct {
	ID        jobs.JobID
	Manifest  *manifest.Manifest
	Open      uint64
	UsefulCPU time.Duration
	// Collecting is set if the reader's command is waiting for the results.
	Collecting bool
	// Renumbered is set if the reader's gridctl may number the units differently, because it knows the job's reused results.
	Renumbered bool
	// WithoutKeepAwake is the number of the job's PCs that are known to sleep while they work.
	WithoutKeepAwake int
}

// Notice is a message about a job. Readers know units by different names, so they insert those themselves.
type Notice struct {
	Kind  Kind
	Units []uint64
	Text  string // has {units} in place of the list of Units, if there are any
	Hint  string

	size uint64 // see Filter
}

// Message returns the text with the units' numbers. values returns a unit's parameters or "", and may be nil.
func (n Notice) Message(values func(unit uint64) string) string {
	names := make([]string, len(n.Units))
	for i, unit := range n.Units {
		names[i] = UnitName(unit, values)
	}
	return strings.Replace(n.Text, "{units}", strings.Join(names, ", "), 1)
}

// UnitName returns such as "unit 3 (file=a.csv)". See Notice.Message for values.
func UnitName(unit uint64, values func(unit uint64) string) string {
	name := "unit " + strconv.FormatUint(unit, 10)
	if values != nil {
		if text := values(unit); text != "" {
			name += " (" + text + ")"
		}
	}
	return name
}

// Notices returns what a user should know about the job, which is nothing for an ordinary one.
func (r *Report) Notices(j Job) (all []Notice) {
	switch limit := steward.RunawayAfter(time.Duration(r.LongestSuccessSeconds) * time.Second); {
	case j.Open == 0:
	case len(r.Runaways) > 0:
		all = append(all, r.runawayNotice(j))
	case float64(r.Longest.Seconds) > limit.Seconds():
		all = append(all, r.longNotice(j))
	}
	lostCPU := float64(r.LostSeconds) * float64(j.Manifest.UnitCores())
	if r.LostSeconds >= minLostSeconds && lostCPU >= minLostShare*j.UsefulCPU.Seconds() || r.MostRestarted.Restarts >= manyRestarts {
		all = append(all, r.restartNotice(j))
		if r.LostSeconds >= minLostToSuggestKeepAwake && j.Open > 0 && j.WithoutKeepAwake > 0 {
			all = append(all, sleepNotice(j))
		}
	}
	if j.Open > 0 && r.AwaitingMemory > 0 {
		all = append(all, Notice{
			Kind: Memory, size: r.AwaitingMemory,
			Text: program.Count(r.AwaitingMemory, "unit") + " outgrew all the memory that a PC offers, and may wait up to a day for a larger PC",
			Hint: "if that is unexpected, look for a memory leak. " + listHint(j),
		})
	}
	return all
}

func (r *Report) runawayNotice(j Job) Notice {
	n := Notice{Kind: Runaway, Text: "{units} has run for ", size: r.RunawayCount}
	var longest uint64
	for _, u := range r.Runaways {
		n.Units, longest = append(n.Units, u.Number), max(longest, u.Seconds)
	}
	if listed := uint64(len(n.Units)); r.RunawayCount > listed {
		n.Text = fmt.Sprintf("{units} and %d more have run for as long as ", r.RunawayCount-listed)
	} else if listed > 1 {
		n.Text = "{units} have run for as long as "
	}
	n.Text += Duration(longest) + ", but the slowest finished one took " + Duration(r.LongestSuccessSeconds)
	n.Hint = stopHint(j, n.Units[0])
	return n
}

func (r *Report) longNotice(j Job) Notice {
	u := r.Longest
	n := Notice{Kind: Long, Units: []uint64{u.Number}, Text: "{units} has run for " + Duration(u.Seconds), Hint: stopHint(j, u.Number), size: u.Seconds}
	if j.Open > 1 {
		n.Text += ", and too few others have finished to tell whether that is normal"
	}
	return n
}

func stopHint(j Job, unit uint64) string {
	if j.Renumbered {
		return listHint(j)
	}
	return fmt.Sprintf("gridctl logs %[1]s %[2]d shows its output, and gridctl cancel %[1]s --unit %[2]d stops it", j.ID.Short(), unit) + j.terminalHint()
}

func listHint(j Job) string {
	return fmt.Sprintf("gridctl status %[1]s --units lists the units, and gridctl cancel %[1]s --unit N stops one", j.ID.Short()) + j.terminalHint()
}

func (j Job) terminalHint() string {
	if j.Collecting {
		return " (use another terminal)"
	}
	return ""
}

// restartNotice names no cause: stewards do not know it, and it could reveal that an owner has returned.
func (r *Report) restartNotice(j Job) Notice {
	n := Notice{Kind: Restarts, Hint: r.checkpointHint(j.Manifest), size: r.LostSeconds}
	n.Text = fmt.Sprintf("interruptions caused %s, which lost about %s of work", program.Count(r.Restarts, "restart"), Duration(r.LostSeconds))
	if u := r.MostRestarted; u.Restarts > 1 {
		n.Units, n.Text = []uint64{u.Number}, fmt.Sprintf("%s; {units} restarted %d times", n.Text, u.Restarts)
	}
	return n
}

// KeepAwakeRemedy is the operator's remedy for a notice of the kind Sleep.
const KeepAwakeRemedy = "turn on the policy key keep_awake, for example with gridagent join --keep-awake on each office PC"

// sleepNotice describes only the administrator's settings, so it reveals nothing about owners.
func sleepNotice(j Job) Notice {
	return Notice{
		Kind: Sleep, Text: program.Count(j.WithoutKeepAwake, "office PC") + " may go to sleep in the middle of a unit, which causes restarts",
		Hint: "ask the operator to " + KeepAwakeRemedy,
	}
}

func (r *Report) checkpointHint(m *manifest.Manifest) string {
	switch {
	case m.CheckpointEvery() == 0:
		return "checkpoints would keep that work, but job.yaml turns them off with checkpoint: 0"
	case r.Checkpointed:
		return "a unit resumes from its latest checkpoint, so saving more often would lose less"
	case len(m.RestartFiles) > 0:
		return "no unit has saved a checkpoint yet; check that restart_files names the files that the program writes"
	case m.IsNative():
		return "checkpoints would keep that work: name the program's own restart files with restart_files in job.yaml, " +
			"or see Checkpoints in the manual's programs.md"
	}
	return "checkpoints would keep that work: see WebAssembly in the manual's programs.md"
}

// Duration returns such as "12s", "16m" or "30h05m".
func Duration(seconds uint64) string {
	switch {
	case seconds == 0:
		return "less than 1s"
	case seconds < 60:
		return fmt.Sprintf("%ds", seconds)
	case seconds < 3600:
		return fmt.Sprintf("%dm", seconds/60)
	}
	return fmt.Sprintf("%dh%02dm", seconds/3600, seconds/60%60)
}
