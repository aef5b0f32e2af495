package delivery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
)

// tally counts the units that are not accepted.
type tally struct {
	units, failed, open int
	// Of the open units, unwritten have a result that is not here. Of those, evicted are in an earlier download, and stale need
	// another submission. The stewards were told to recompute those that are lost. The offline ones are on absent PCs.
	unwritten, evicted, stale, lost, offline int
	firstMissing                             uint64

	failures, unavailable unitGroups
}

func (t tally) accepted() int { return t.units - t.failed - t.open }

// listMissing counts and groups the units that are not accepted.
func listMissing(rows *results.Rows, p results.Parameters) tally {
	t := tally{units: int(rows.Len()), failures: unitGroups{parameters: p}}
	for row := range rows.All() {
		if row.Status == ledger.Accepted {
			continue
		}
		if t.failed+t.open == 0 {
			t.firstMissing = row.Unit
		}
		if row.Status == ledger.Sealed { // Its report is missing, which is not a failure.
			t.open++
			t.unavailable.add(row.Unit, "not written", row.Reason)
			continue
		}
		if row.Status != ledger.Open {
			t.failed++
			t.failures.add(row.Unit, row.Status.String(), row.Reason)
			continue
		}
		if t.open++; !row.Unavailable() {
			continue
		}
		switch row.Absence {
		case results.Evicted, results.MaybeEvicted:
			t.evicted++
		case results.Stale:
			t.stale++
		case results.Lost:
			t.lost++
		case results.Offline:
			t.offline++
		}
		t.unwritten++
		t.unavailable.add(row.Unit, "not written", row.Reason)
	}
	return t
}

// showUnits prints the outcome of the units, and returns the error of a job that is not complete.
func (d *delivery) showUnits(ctx context.Context) error {
	place, index := ", results in "+d.Dir, d.Dir+"/units.json"
	if d.Options.NoFolder {
		place, index = "", "gridctl logs "+d.job.ID().Short()+" --failed"
		if d.TableChanges != nil || d.Options.Concat && d.Stage > deliver.Verifying {
			place = ", results in " + cmp.Or(d.Options.Table, "standard output")
		}
	}
	switch {
	case d.Staged && !d.Complete():
		d.con.Infof("the old results stay in %s until the new ones are complete", d.Options.Dir)
	case d.Replaced && d.job == nil:
		d.con.Infof("the job has changed: its old results in %s are replaced", d.Dir)
	}
	switch t := listMissing(d.Rows, d.Parameters); {
	case t.failed == t.units && len(t.failures.listed) == 1 && (d.Options.Temporary || d.job != nil && d.job.Ended() == ""):
		return cmdline.Incomplete(jobs.Errorf(jobs.Internal, "%d of %s failed (%s)%s", t.failed, program.Count(t.units, "unit"), console.Brief(t.failures.listed[0].reason), place))
	case t.accepted()+t.unwritten == 0 && t.failed > 0 && d.Options.Temporary && d.isHeld():
		cause := " (" + console.Brief(t.failures.listed[0].reason) + ")"
		if len(t.failures.listed) > 1 {
			showGroups(d.con, t.failures, index)
			cause = ""
		}
		return cmdline.Incomplete(jobs.Errorf(jobs.Internal, "the job is held after %d of %s failed%s%s", t.failed, program.Count(t.units, "unit"), cause, place))
	case t.accepted() < t.units:
		showGroups(d.con, t.failures, index)
		showGroups(d.con, t.unavailable, index)
		return cmdline.Incomplete(d.explainMissing(ctx, t, place))
	case d.Options.Temporary:
		place = d.exportsText()
	case d.RerunHint != nil: // A local run has named its folder at the start.
		place = ""
	}
	d.con.Infof("%s accepted%s", program.Count(d.Rows.Len(), "unit"), place)
	return nil
}

func (d *delivery) explainMissing(ctx context.Context, t tally, place string) error {
	const resubmit = "submit the job again to run the units whose reused results cannot be used"
	units := program.Count(t.units, "unit")
	if d.job == nil {
		if !d.Options.Temporary { // The user knows any other folder.
			place = ""
		}
		err := jobs.Errorf(jobs.Internal, "%d of %s failed%s", t.failed+t.open, units, place)
		if t.stale > 0 || d.RerunHint == nil {
			return jobs.WithHint(err, resubmit)
		}
		return jobs.WithHint(err, "%s", d.RerunHint(t.firstMissing))
	}
	d.con.Infof("%d of %s accepted%s", t.accepted(), units, place)
	id, ended := d.job.ID().Short(), d.job.Ended()
	if unreported := t.open - t.unwritten; unreported > 0 && ended == "" { // Their reports may be on absent PCs too.
		t.offline += min(unreported, int(d.job.Status(ctx).Offline))
	}
	err := jobs.Errorf(jobs.Internal, "job %s is not complete: %d of %s failed, %d open", id, t.failed, units, t.open)
	switch {
	case t.evicted > 0:
		return jobs.WithHint(jobs.Errorf(jobs.Internal, "job %s is not complete here: an earlier download has %s, which no agent supplies; %d failed, %d open",
			id, program.Count(t.evicted, "unit"), t.failed, t.open-t.evicted),
			"name the folder of that download, by default %s: gridctl results %s -d FOLDER%s", deliver.DefaultDir(d.job.Manifest()), id, ExportArguments(d.Options.exportsFromShell()))
	case t.stale > 0:
		return jobs.WithHint(err, resubmit)
	case ended != "" && t.unwritten > 0:
		return jobs.Errorf(jobs.Internal, "job %s is %s, and agents delete its results an hour later: %s cannot be fetched", id, ended, program.Count(t.unwritten, "unit"))
	case ended != "":
		return jobs.Errorf(jobs.Internal, "job %s is %s: %d of %s accepted", id, ended, t.accepted(), units)
	case t.lost > 0 && d.Options.Wait:
		return jobs.WithHint(err, "the grid has not recomputed %s whose result is lost, so submit the job again", program.Count(t.lost, "unit"))
	case t.offline > 0:
		return jobs.WithHint(jobs.Errorf(jobs.Internal, "job %s is not complete here: the results of %s are on PCs that are asleep, off or out of reach; %d failed, %d open",
			id, program.Count(t.offline, "finished unit"), t.failed, t.open-t.offline),
			"fetch the missing results when those PCs are on: %s", d.continueCommand())
	case t.unwritten > 0:
		return jobs.WithHint(err, "fetch the missing results with: %s", d.continueCommand())
	case t.open > 0 && !d.job.IsStranded():
		return jobs.WithHint(err, "%s", d.unlessHeld(ctx, d.Options.FetchCommand(d.job)))
	}
	return err
}

// unitGroup is the units that are missing for the same reason.
type unitGroup struct {
	status, reason string
	first          []string // at most console.MaxListed units
	units          int
}

func (g unitGroup) String() string {
	subject := "unit " + g.first[0]
	if g.units > 1 {
		subject = "units " + program.ListSome(g.first, g.units)
	}
	return fmt.Sprintf("%s %s: %s", subject, g.status, console.Brief(g.reason))
}

// unitGroups keeps the first console.MaxListed groups, and counts the units of the others.
type unitGroups struct {
	listed     []unitGroup
	unlisted   int
	parameters results.Parameters // optional
}

func (all *unitGroups) add(unit uint64, status, reason string) {
	i := slices.IndexFunc(all.listed, func(g unitGroup) bool { return g.status == status && g.reason == reason })
	if i < 0 && len(all.listed) == console.MaxListed {
		all.unlisted++
		return
	}
	if i < 0 {
		i, all.listed = len(all.listed), append(all.listed, unitGroup{status: status, reason: reason})
	}
	g := &all.listed[i]
	if g.units++; g.units <= console.MaxListed {
		name := fmt.Sprint(unit)
		if p := all.parameters; p != nil && len(p.Columns()) > 0 {
			name += " (" + results.DescribeParameters(p, unit) + ")"
		}
		g.first = append(g.first, name)
	}
}

// showGroups prints one line for each group. index is where the user finds the unlisted units.
func showGroups(con *console.Console, all unitGroups, index string) {
	for _, g := range all.listed {
		con.Infof("%s", g)
	}
	if all.unlisted > 0 {
		con.Infof("and %d more: see %s", all.unlisted, index)
	}
}

// hintAtSuccessCodes prints a hint if units have failed with a quiet exit, as grep does without a match. It reports whether that is
// true of all failed units, so that a retry would be useless.
func (d *delivery) hintAtSuccessCodes() (allQuiet bool) {
	marked := jobs.Failure{Kind: jobs.FailureExit, Text: ledger.QuietExitText}
	unmarked := jobs.Failure{Kind: jobs.FailureExit, Text: "exit code 1"}
	// Local runs and the stored reports of early releases do not mark quiet exits, so the first failed unit's standard error stands for all.
	firstIsQuiet := !d.Options.NoFolder && len(d.FailureTail) == 0
	quiet, others := 0, 0
	for row := range d.Rows.All() {
		switch {
		case row.Status != ledger.Failed:
		case row.Failure == marked, row.Failure == unmarked && firstIsQuiet:
			quiet++
		default:
			firstIsQuiet = firstIsQuiet && quiet > 0
			others++
		}
	}
	if quiet == 0 {
		return false
	}
	d.con.Hint("grep, diff and similar programs answer \"no\" with exit code 1 and no error message: to accept that, " + d.Adviser.WithFileName(d.Adviser.AcceptExitCode1))
	return others == 0
}

// missingCommandError ends the wait for a job whose command, time zone or locale no PC has.
type missingCommandError struct {
	reason    string
	hasRemedy bool // in the reason
}

func (e *missingCommandError) Error() string { return e.reason }

// cancelForMissingCommand ends a job whose command no PC has, and deletes its temporary folder.
func (d *delivery) cancelForMissingCommand(ctx context.Context, missing *missingCommandError) error {
	id := d.job.ID().Short()
	if !d.Options.Temporary {
		return jobs.WithHint(missing, "the job keeps waiting for such a PC: gridctl cancel %s ends it", id)
	}
	if _, err := d.job.Cancel(ctx); err != nil {
		return jobs.WithHint(fmt.Errorf("%w; cancel job %s: %w", missing, id, err), "try again: gridctl cancel %s", id)
	}
	d.con.Infof("cancelled job %s", id)
	if d.Claim != nil {
		d.Claim.Concluded = true
	}
	err := results.SaveChanges(d.Options.Dir, &undo.Backups{Notify: d.con.Notify})
	if err == nil {
		err = os.RemoveAll(d.Options.Dir)
	}
	if missing.hasRemedy {
		return errors.Join(missing, err)
	}
	return jobs.WithHint(errors.Join(missing, err), "%s", cmp.Or(d.Draft.SoftwareRemedy(ctx, nil), d.Adviser.SupplyCommand))
}
