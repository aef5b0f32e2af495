package jobview

import (
	"context"
	"fmt"
	"strings"
	"time"

	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/gridclient/sleepers"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/warnings"
	"idlegrid/coordinator/internal/timing"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/notice"
)

// DoneText returns such as "37/200". The first count is unknown for a job that has ended early.
func DoneText(s progress.Status) string {
	done := fmt.Sprint(s.Accepted)
	switch {
	case s.State == progress.StateUnknown, s.State == progress.StateCancelled, s.State == progress.StateExpired,
		s.State == progress.StateSealed && s.Accepted < s.Units: // no steward answers
		done = "-"
	}
	return fmt.Sprintf("%s/%d", done, s.Units)
}

// WaitReason explains a job that is held or waiting. It is empty for any other.
func WaitReason(s progress.Status) notice.Notice {
	id := s.Job.Short()
	subject := fmt.Sprintf("job %s (%s)", id, s.Name)
	waiting := notice.Infof("%s is waiting: %s", subject, s.Waiting)
	switch {
	case s.State == progress.StateHeld && s.Stranded:
		return StrandedNotice(s.Job, s.Name)
	case s.State == progress.StateHeld && s.FailureLimit:
		return notice.Infof("%s is held because too many units failed", subject).
			WithHint(fmt.Sprintf("gridctl logs %s --failed lists them, gridctl release %[1]s runs the rest anyway, gridctl cancel %[1]s ends the job", id))
	case s.State == progress.StateHeld:
		return notice.Infof("%s is held", subject).WithHint("gridctl release " + id)
	case s.Waiting == "":
		return notice.Notice{}
	case s.Undecided.Waits:
		return waiting.WithHint("gridctl why " + id + " prints the error and the unit's output")
	case s.CommandMissing:
		return waiting.WithHint(draft.FileForm.SupplyCommand)
	case s.FinishedOffline():
		return notice.Infof("%s: %s", subject, s.Waiting).WithHint(sleepers.OfflineRemedy)
	case s.Preparing:
		return notice.Progressf("%s", waiting.Text)
	}
	return waiting.WithHint("gridctl why " + id)
}

// StrandedNotice explains a confidential job that no machine can finish.
func StrandedNotice(id jobs.JobID, name string) notice.Notice {
	return notice.Infof("job %s (%s) cannot finish: %s", id.Short(), name, why.StrandedReason).WithHint(why.StrandedRemedy)
}

// NoteOffline prints how many PCs are asleep or off.
func NoteOffline(con *console.Console, offline why.Offline) {
	for _, note := range offline.Notes() {
		con.Infof("%s", note)
	}
}

// valuesTimeout limits how long a notice waits for the job's parameters.
const valuesTimeout = 10 * time.Second

// NoteTiming prints the notices about a job's long and restarted units. values may be nil.
func NoteTiming(con *console.Console, s job.Status, values func(unit uint64) string) {
	for _, n := range s.TimingNotices(false) {
		con.Notify(timingNotice(s, n, values))
	}
}

func timingNotice(s job.Status, n timing.Notice, values func(unit uint64) string) notice.Notice {
	return notice.Infof("job %s (%s): %s", s.Job.Short(), s.Name, n.Message(values)).WithHint(n.Hint)
}

// UnitValues returns a function that describes a unit's parameters, and fetches them when it is first called.
func UnitValues(ctx context.Context, j *job.Job) func(unit uint64) string {
	var parameters results.Parameters
	return func(unit uint64) string {
		if parameters == nil {
			parameters, _ = FetchParameters(ctx, j) // If they are confidential or offline, the number still names the unit.
		}
		return results.DescribeParameters(parameters, unit)
	}
}

// FetchParameters returns the units' parameters, or results.NoParameters with an error.
func FetchParameters(ctx context.Context, j *job.Job) (results.Parameters, error) {
	ctx, cancel := context.WithTimeout(sleepers.WithoutWaking(ctx), valuesTimeout)
	defer cancel()
	parameters, err := j.Parameters(ctx)
	if err != nil {
		return results.NoParameters{}, err
	}
	return parameters, nil
}

// PartialNumbersText is the warning for a job.Job that is Partial.
const PartialNumbersText = "the job reuses results, so its units have other numbers here than on the PC that submitted it"

// UnitRanges lists ascending units such as "3-5, 9", up to a limit. A shortened list ends with the hint.
func UnitRanges(units []uint64, hint string) string {
	const maxRanges = 20
	var ranges []string
	for len(units) > 0 && len(ranges) < maxRanges {
		n := 1
		for n < len(units) && units[n] == units[0]+uint64(n) {
			n++
		}
		text := fmt.Sprint(units[0])
		if n > 1 {
			text += fmt.Sprintf("-%d", units[n-1])
		}
		ranges, units = append(ranges, text), units[n:]
	}
	if len(units) > 0 {
		ranges = append(ranges, fmt.Sprintf("and %d more%s", len(units), hint))
	}
	return strings.Join(ranges, ", ")
}

// MemoryLimitText names a unit's memory limit within a sentence.
func MemoryLimitText(m *manifest.Manifest) string {
	if m.MemoryGrows() {
		return console.Bytes(m.Memory) + " (more if needed)"
	}
	return console.Bytes(m.Memory)
}

// ShowWarnings prints warnings about results.
func ShowWarnings(con *console.Console, all []warnings.Warning) {
	for _, w := range all {
		con.Notify(w.Notice)
	}
}
