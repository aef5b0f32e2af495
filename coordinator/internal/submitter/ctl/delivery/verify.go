package delivery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/pace"
	"idlegrid/coordinator/internal/submitter/ctl/cmdline"
	"idlegrid/coordinator/internal/submitter/ctl/console"
	"idlegrid/coordinator/internal/submitter/ctl/jobview"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/submitter/verify"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

// Verify verifies a job without delivering it, and prints the report as data.
func Verify(ctx context.Context, con *console.Console, j *job.Job, options job.VerifyOptions) error {
	progress := checkProgress{con: con}
	options.Progress = progress.update
	result, err := j.Verify(ctx, options)
	if progress.close(); errors.Is(err, job.ErrUnfinished) {
		return cmdline.Incomplete(jobs.WithHint(fmt.Errorf("job %s is not finished: %w", j.ID().Short(), err), "gridctl wait %s", j.ID().Short()))
	} else if err != nil {
		return err
	}
	v := newVerifyView(j, result)
	if err := con.Show(v.data()); err != nil {
		return err
	}
	return v.failure("gridctl results " + j.ID().Short() + " --wait")
}

// checkProgress shows each round of check jobs as a progress bar of its own.
type checkProgress struct {
	con    *console.Console
	first  jobs.JobID // of the round that is shown
	bar    *console.Progress
	outage progress.OutageNotice

	waitExplained bool // the user knows that this round waits for other PCs
}

func (p *checkProgress) update(poll progress.Poll) {
	if text := p.outage.Next(poll); text != "" {
		p.close()
		p.con.Infof("%s", text)
	}
	all := poll.Statuses
	state := jobview.GridProgress(all...)
	state.Failed = 0 // The report explains failed checks.
	if all[0].Job != p.first {
		p.close()
		p.con.Infof("verifying: running %s again on other PCs", program.Count(state.Total, "unit"))
		p.first, p.waitExplained = all[0].Job, false
	}
	if i := slices.IndexFunc(all, func(s progress.Status) bool { return s.Undecided.Waits }); i >= 0 && !p.waitExplained {
		p.close()
		p.con.Infof("%s", all[i].Undecided.Summary())
		p.waitExplained = true
	}
	if p.bar == nil {
		p.bar = p.con.StartProgress("agent", &pace.Pace{})
	}
	p.bar.Update(state)
}

func (p *checkProgress) close() {
	if p.bar != nil {
		p.bar.Close()
		p.bar = nil
	}
}

// noteUnverified keeps a job's verify key from being ignored silently.
func noteUnverified(con *console.Console, j *job.Job) {
	percent := j.Manifest().VerifyPercent
	switch state := j.Ended(); {
	case percent == 0 || state == progress.StateSealed: // It has passed, or its submitter chose to skip that.
	case state != "":
		con.Notef(notice.Unverified, "these results may not have been verified, and a job that is %s cannot be", state)
	default:
		con.Notef(notice.Unverified, "this command did not verify the results, although the job has verify: %s%%, which its submitter runs with: gridctl verify %s",
			strconv.FormatFloat(percent, 'f', -1, 64), j.ID().Short())
	}
}

// verifyView is a verification, as -o json has it. Units have their numbers in the results folder.
type verifyView struct {
	ID        string          `json:"id"`
	Name      string          `json:"name"`
	Verdict   verify.Verdict  `json:"verdict"`
	Units     uint64          `json:"units"`  // that ran in this job
	Reused    uint64          `json:"reused"` // further units, which are not verified
	Machines  int             `json:"machines"`
	Sampled   int             `json:"sampled"`
	Confirmed int             `json:"confirmed"`
	ExtraRuns int             `json:"extra_runs"`
	Faulty    []faultyPCView  `json:"faulty"`
	Differing []disputeView   `json:"differing"`
	Unchecked []uncheckedView `json:"unchecked"`

	job        jobs.JobID
	unreported error
}

type faultyPCView struct {
	Key      string   `json:"key"`
	Wrong    int      `json:"wrong_runs"`
	Compared int      `json:"compared_runs"`
	Reported []uint64 `json:"reported_units"`
	Resumed  []uint64 `json:"resumed_units"`
	Command  string   `json:"operator_command"`
}

type disputeView struct {
	Unit    uint64     `json:"unit"`
	Results [][]string `json:"results"` // the keys of the PCs that gave each result; the first is the job's
}

type uncheckedView struct {
	Unit   uint64 `json:"unit"`
	Reason string `json:"reason"`
}

func newVerifyView(j *job.Job, r *job.Verification) *verifyView {
	v := &verifyView{
		ID: j.ID().String(), Name: j.Manifest().Name, Verdict: r.Verdict, Units: j.Manifest().Units, Reused: j.Reused(), Machines: r.PCs,
		Sampled: r.Sampled, Confirmed: r.Confirmed, ExtraRuns: r.Checks, job: j.ID(), unreported: r.Unreported,
		Faulty: []faultyPCView{}, Differing: []disputeView{}, Unchecked: []uncheckedView{},
	}
	for _, f := range r.Faults {
		v.Faulty = append(v.Faulty, faultyPCView{
			Key: f.PC.String(), Wrong: f.Wrong, Compared: f.Compared, Reported: append([]uint64{}, f.Reported...), Resumed: append([]uint64{}, f.Resumed...),
			Command: "gridcoordinator revoke " + f.PC.Short(),
		})
	}
	for _, d := range r.Disputes {
		results := make([][]string, len(d.Answers))
		for i, pcs := range d.Answers {
			for _, pc := range pcs {
				results[i] = append(results[i], pc.String())
			}
		}
		v.Differing = append(v.Differing, disputeView{Unit: d.Unit, Results: results})
	}
	for _, u := range r.Unchecked {
		v.Unchecked = append(v.Unchecked, uncheckedView{Unit: u.Unit, Reason: u.Reason})
	}
	return v
}

// shortKey cuts a key's ID as jobs.KeyID.Short does.
func shortKey(id string) string { return fmt.Sprintf("%.8s", id) }

func (v *verifyView) data() console.Data {
	d := console.Data{Value: v}
	for _, line := range v.lines() {
		d.Rows = append(d.Rows, []string{line})
	}
	for _, f := range v.Faulty {
		d.Names = append(d.Names, f.Key)
	}
	return d
}

func (v *verifyView) lines() []string {
	lines := []string{fmt.Sprintf("%d of %s confirmed by other PCs, with %s; the job ran %s on %s",
		v.Confirmed, program.Count(v.Sampled, "sampled unit"), program.Count(v.ExtraRuns, "extra run"), program.Count(v.Units, "unit"), program.Count(v.Machines, "PC"))}
	if v.Reused > 0 {
		lines = append(lines, "not covered: "+program.Count(v.Reused, "reused result"))
	}
	for _, f := range v.Faulty {
		lines = append(lines, f.lines()...)
	}
	if v.unreported != nil {
		lines = append(lines, "send this report to the operator, because the coordinator has not recorded it: "+console.Brief(v.unreported.Error()))
	} else if len(v.Faulty) > 0 {
		lines = append(lines, "the operator sees this finding in gridctl nodes --all")
	}
	for _, d := range v.Differing[:min(len(v.Differing), console.MaxListed)] {
		lines = append(lines, d.line())
	}
	for _, u := range v.Unchecked[:min(len(v.Unchecked), console.MaxListed)] {
		lines = append(lines, fmt.Sprintf("unit %d not checked: %s", u.Unit, console.Brief(u.Reason)))
	}
	if more := max(0, len(v.Differing)-console.MaxListed) + max(0, len(v.Unchecked)-console.MaxListed); more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}
	return lines
}

func (f *faultyPCView) lines() []string {
	const fullList = " (gridctl verify --json lists all)"
	lines := []string{fmt.Sprintf("PC %s is faulty: it was wrong in %d of %s", shortKey(f.Key), f.Wrong, program.Count(f.Compared, "compared run"))}
	if len(f.Reported) > 0 {
		lines = append(lines, fmt.Sprintf("  %s came from it: %s", program.Count(len(f.Reported), "unit"), jobview.UnitRanges(f.Reported, fullList)))
	}
	if len(f.Resumed) > 0 {
		lines = append(lines, fmt.Sprintf("  %s resumed from its checkpoints: %s", program.Count(len(f.Resumed), "unit"), jobview.UnitRanges(f.Resumed, fullList)))
	}
	return append(lines, "  the operator removes it with: "+f.Command)
}

func (d *disputeView) line() string {
	groups := make([]string, len(d.Results))
	for i, keys := range d.Results {
		for _, key := range keys {
			groups[i] += " " + shortKey(key)
		}
	}
	return fmt.Sprintf("unit %d has %d different results, from PCs%s", d.Unit, len(groups), strings.Join(groups, " /"))
}

// failure returns the error of a verification that did not confirm the results. fetchAgain is the command that downloads them.
func (v *verifyView) failure(fetchAgain string) error {
	fail := func(hint, format string, args ...any) error {
		return cmdline.Incomplete(jobs.WithHint(jobs.Errorf(jobs.Internal, "job %s is not verified: %s", v.job.Short(), fmt.Sprintf(format, args...)), "%s", hint))
	}
	switch v.Verdict {
	case verify.Faulty:
		hint := "once the operator has revoked a PC, its units run again; then get their results with: " + fetchAgain
		if slices.ContainsFunc(v.Faulty, func(f faultyPCView) bool { return len(f.Resumed) > 0 }) {
			hint = "once the operator has revoked the PCs, submit the job again: units that resumed from their checkpoints do not run again in this one"
		}
		return fail(hint, "%s gave wrong results", program.Count(len(v.Faulty), "PC"))
	case verify.NotReproducible:
		return fail("print times and host names to standard error, and seed random numbers from the unit; "+
			"for rounding differences, use --tolerance, or compare in job.yaml",
			"this program is not reproducible: its results differ between runs, and no PC stands out")
	case verify.Undecided:
		return fail("verify again with a larger --sample, when at least three PCs offer cores; if the job has too few units for that, compare them with gridctl run",
			"the results of %s differ, and too few units or PCs show whether a PC or the program is the cause", program.Count(len(v.Differing), "unit"))
	case verify.Incomplete:
		return fail("each unit needs a second PC that can run it; verify again when more PCs offer cores",
			"%s could not be checked on another PC", program.Count(len(v.Unchecked), "sampled unit"))
	case verify.Verified:
	}
	return nil
}
