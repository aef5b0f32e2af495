package control

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/jobview"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/timing"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

// stopTimeout limits how long cancel waits for stopped units to end. A lessee that obeys needs a few seconds.
const stopTimeout = 15 * time.Second

// parseUnitNumbers reads lists such as 3,7-9, and returns their numbers in ascending order. Spaces also separate numbers, because
// PowerShell may pass a list that way.
func parseUnitNumbers(lists []string) ([]uint64, error) {
	numbers := map[uint64]bool{}
	for item := range strings.FieldsSeq(strings.ReplaceAll(strings.Join(lists, " "), ",", " ")) {
		from, to, isRange := strings.Cut(item, "-")
		if !isRange {
			to = from
		}
		first, firstErr := strconv.ParseUint(from, 10, 63)
		last, lastErr := strconv.ParseUint(to, 10, 63)
		if firstErr != nil || lastErr != nil || first > last {
			return nil, jobs.Errorf(jobs.Invalid, "--unit %.40q: expected unit numbers, such as 3 or 3,7-9", item)
		}
		for unit := first; unit <= last; unit++ {
			if numbers[unit] = true; len(numbers) > record.MaxStopUnits {
				return nil, jobs.Errorf(jobs.Invalid, "--unit: one command stops at most %d units", record.MaxStopUnits)
			}
		}
	}
	if len(numbers) == 0 {
		return nil, jobs.Errorf(jobs.Invalid, "--unit is empty: expected unit numbers, such as 3 or 3,7-9")
	}
	return slices.Sorted(maps.Keys(numbers)), nil
}

// unitCancellation is one command that stops units.
type unitCancellation struct {
	con     *console.Console
	job     *job.Job
	numbers []uint64
	values  func(unit uint64) string
	units   map[uint64]job.Unit // their latest states
}

func cancelUnits(ctx context.Context, con *console.Console, j *job.Job, numbers []uint64, yes bool) (err error) {
	if state := j.Ended(); state != "" {
		con.Infof("job %s is %s, so none of its units runs", j.ID().Short(), state)
		return nil
	}
	c := unitCancellation{con: con, job: j, numbers: numbers, values: jobview.UnitValues(ctx, j)}
	if c.units, err = c.job.CurrentUnits(ctx, c.numbers); err != nil {
		return err
	}
	if len(c.matching(isOpen)) == 0 {
		c.showOutcome(false)
		return nil
	}
	if confirmed, err := c.confirm(ctx, yes); err != nil || !confirmed {
		return err
	}
	waitsForPC, err := c.job.StopUnits(ctx, c.units)
	if err != nil {
		return err
	}
	if !waitsForPC {
		if err := c.awaitEnd(ctx); err != nil {
			return fmt.Errorf("the grid has the request, but its effect is unknown: %w", err)
		}
	}
	c.showOutcome(waitsForPC)
	return nil
}

// confirm asks on a terminal. Without one it goes ahead, unless the numbers may mean other units than the user thinks.
func (c *unitCancellation) confirm(ctx context.Context, yes bool) (bool, error) {
	id := c.job.ID().Short()
	switch {
	case yes:
		return true, nil
	case c.job.Partial() && !c.con.MayAsk():
		return false, jobs.WithHint(jobs.Errorf(jobs.Invalid, jobview.PartialNumbersText), "take the numbers from gridctl status %s --units, and add --yes", id)
	case c.job.Partial():
		c.con.Warn(jobview.PartialNumbersText)
	}
	confirmed, err := c.con.Ask(ctx, fmt.Sprintf("stop %s of job %s?", c.describe(c.matching(isOpen)), id), true)
	if err == nil && !confirmed {
		c.con.Infof("no unit was stopped")
	}
	return confirmed, err
}

func (c *unitCancellation) awaitEnd(ctx context.Context) (err error) {
	for deadline := time.Now().Add(stopTimeout); err == nil && len(c.matching(isOpen)) > 0 && time.Now().Before(deadline); {
		if !await.Sleep(ctx, progress.PollEvery) {
			return context.Cause(ctx)
		}
		c.units, err = c.job.CurrentUnits(ctx, c.numbers)
	}
	return err
}

func (c *unitCancellation) showOutcome(waitsForPC bool) {
	if accepted := c.matching(func(u job.Unit) bool { return u.Status == ledger.Accepted }); len(accepted) > 0 {
		c.con.Infof("%s had already succeeded", c.describe(accepted))
	}
	if failed := c.matching(func(u job.Unit) bool { return !isOpen(u) && u.Status != ledger.Accepted && !u.Stopped }); len(failed) > 0 {
		c.con.Infof("%s had already failed", c.describe(failed))
	}
	if stopped := c.matching(func(u job.Unit) bool { return !isOpen(u) && u.Stopped }); len(stopped) > 0 {
		c.con.Infof("stopped %s", c.describe(stopped))
	}
	if ran := c.matching(func(u job.Unit) bool { return u.Stopped && !u.Outcome.IsZero() }); len(ran) > 0 && c.job.CheckReadable() == nil {
		c.con.Hint(fmt.Sprintf("gridctl logs %s %d shows the output so far", c.job.ID().Short(), ran[0]))
	}
	switch open := c.matching(isOpen); {
	case len(open) == 0:
	case waitsForPC:
		c.con.Infof("%s will be stopped when a PC of the job is online", c.describe(open))
	default:
		c.con.Infof("%s will be stopped in about two minutes", c.describe(open))
	}
}

func isOpen(u job.Unit) bool { return u.Status == ledger.Open }

func (c *unitCancellation) matching(matches func(job.Unit) bool) []uint64 {
	return slices.DeleteFunc(slices.Clone(c.numbers), func(number uint64) bool { return !matches(c.units[number]) })
}

// describe names some units, and a single one with its values.
func (c *unitCancellation) describe(numbers []uint64) string {
	if len(numbers) > 1 {
		return "units " + jobview.UnitRanges(numbers, "")
	}
	return console.Clean(timing.UnitName(numbers[0], c.values))
}
