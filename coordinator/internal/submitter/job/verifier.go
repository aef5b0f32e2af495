package job

import (
	"context"
	crand "crypto/rand"
	"errors"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"slices"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/submitting"
	"idlegrid/coordinator/internal/submitter/gridclient/waiting"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/verify"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/record"
)

// enoughPCs is how many PCs it takes to tell a faulty one from a program that is not reproducible.
const enoughPCs = 3

// anySleepingPC is the ID of no real PC; see verifier.Available.
var anySleepingPC = jobs.AgentID(jobs.DigestOf([]byte("any sleeping PC")))

// verifier is one call of Verify. It implements verify.Grid. Its unit numbers are those of the original, which checks need.
type verifier struct {
	g        *gridclient.Client
	job      *Job // without reused results
	options  VerifyOptions
	comparer verify.Comparer
	files    map[jobs.Blob]submitting.Source

	workers  map[jobs.AgentID]bool // the PCs that computed the job's results
	wakeable bool                  // the grid can wake a PC for the job
}

// run verifies the job. It ends the checks that it submits even if ctx ends.
func (v *verifier) run(ctx context.Context) (report *verify.Report, err error) {
	sample, err := v.drawSample(ctx)
	if err != nil {
		return nil, err
	}
	if v.files, err = submitting.SourcesInPool(ctx, v.g.Files, v.job.original); err != nil {
		return nil, err
	}
	if v.comparer.Dir, err = os.MkdirTemp(v.g.Temp.Path, "verify-"); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(v.comparer.Dir)) }()
	if v.job.Manifest().IsNative() {
		v.comparer.InputAt = v.job.inputFinder(ctx)
	}
	v.updatePool(ctx)
	if report, err = verify.Verify(ctx, v, sample); err != nil || len(report.Faults) == 0 {
		return report, err
	}
	return report, v.eachAccepted(func(unit uint64, pcs []jobs.AgentID) {
		for i := range report.Faults {
			if f := &report.Faults[i]; pcs[0] == f.PC {
				f.Reported = append(f.Reported, unit)
			} else if slices.Contains(pcs, f.PC) {
				f.Resumed = append(f.Resumed, unit)
			}
		}
	})
}

// drawSample chooses units after their reports are signed, so that no PC can know which of its results are checked.
func (v *verifier) drawSample(ctx context.Context) (*verify.Sample, error) {
	counts := map[ledger.Status]uint64{}
	checked, doubted := v.countChecks(), map[uint64]int{}
	if err := v.job.EachUnit(ctx, func(unit uint64, u Unit) {
		// A new sample must not miss a known difference. A unit whose first check differed has had further ones.
		if counts[u.Status]++; u.Status == ledger.Accepted && (u.Differs || checked[unit] > 1) {
			if doubted[unit] = checked[unit]; u.Differs { // Repeated checks may also be chance.
				doubted[unit] = math.MaxInt32
			}
		}
	}); err != nil {
		return nil, err
	}
	accepted := counts[ledger.Accepted]
	if counts[ledger.Open] > 0 {
		return nil, ErrUnfinished
	} else if accepted == 0 {
		return nil, jobs.Errorf(jobs.NotFound, "job %s has no accepted unit to verify", v.job.ID().Short())
	}
	var seed [32]byte
	if _, err := crand.Read(seed[:]); err != nil {
		return nil, err
	}
	size := min(accepted, max(v.options.Units, uint64(math.Ceil(float64(accepted)*v.options.Percent/100))))
	sample := verify.NewSample(int(size), rand.New(rand.NewChaCha8(seed)))
	sample.Include(doubted)
	return sample, v.eachAccepted(func(unit uint64, pcs []jobs.AgentID) {
		v.workers[pcs[0]] = true
		sample.Offer(unit, pcs)
	})
}

// countChecks returns how many checks earlier verifications have requested of each unit.
func (v *verifier) countChecks() map[uint64]int {
	counts := map[uint64]int{}
	for _, check := range v.job.checks() {
		for _, unit := range check.Manifest.Rerun.Units {
			counts[unit]++
		}
	}
	return counts
}

// eachAccepted visits the accepted units, with the PCs that computed each.
func (v *verifier) eachAccepted(visit func(unit uint64, pcs []jobs.AgentID)) error {
	return v.job.EachWindow(func(w *Window) error {
		known := lineages{}
		for i := range w.Units {
			if w.Units[i].Status != ledger.Accepted {
				continue
			}
			pcs, err := v.job.computedBy(&w.Units[i], known)
			if err != nil {
				return err
			}
			visit(w.First+uint64(i), pcs)
		}
		return nil
	})
}

// updatePool learns which PCs can run checks now. If that fails, submitting the checks reports the cause.
func (v *verifier) updatePool(ctx context.Context) {
	if v.g.RefreshPool(ctx) == nil && len(v.offering()) < enoughPCs {
		all, err := waiting.Explanations(ctx, v.g.Conn, []records.Job{v.job.original})
		v.wakeable = err == nil && all[0].Offline.Wakeable()
	}
}

func (v *verifier) offering() (pcs []jobs.AgentID) {
	for _, m := range v.g.Members() {
		if m.Role == peer.Agent && m.Cores > 0 && !m.Draining && v.job.Manifest().Group.Admits(m.ID) {
			pcs = append(pcs, m.ID)
		}
	}
	return pcs
}

// Available implements verify.Grid. If few PCs offer cores, it adds those that probably will: the job's own office PCs, whose offers
// appear late in gossip, and sleeping ones. A submitter does not learn which PCs sleep, so anySleepingPC stands for the unknown ones.
func (v *verifier) Available() []jobs.AgentID {
	pcs := v.offering()
	if len(pcs) >= enoughPCs {
		return pcs
	}
	members := v.g.Members()
	for _, pc := range slices.SortedFunc(maps.Keys(v.workers), jobs.AgentID.Compare) {
		i := slices.IndexFunc(members, func(m peer.Member) bool { return m.ID == pc })
		if i < 0 && v.wakeable || i >= 0 && members[i].Cores == 0 && members[i].Class == peer.Office && !members[i].Draining {
			pcs = append(pcs, pc)
		}
	}
	if v.wakeable {
		pcs = append(pcs, anySleepingPC)
	}
	return pcs
}

// Originals implements verify.Grid.
func (v *verifier) Originals(ctx context.Context, units []uint64) (runs []verify.Run, err error) {
	err = v.job.EachWindow(func(w *Window) error {
		for i := range w.Units {
			if _, wanted := slices.BinarySearch(units, w.First+uint64(i)); !wanted {
				w.Units[i].Unit = ledger.Unit{}
			}
		}
		found, err := v.fetchRuns(ctx, v.job, w, "its result is no longer accepted")
		runs = append(runs, found...)
		return err
	})
	return runs, err
}

// isOwnExit reports whether a failing exit code is the program's answer, as with grep or cmp. A program that reports an error, was
// not started or was killed may have failed because of its PC, and two broken PCs must not outvote a healthy one.
func isOwnExit(o *record.OutcomeStream) bool {
	const firstCodeOfShells = 126
	return o.Stderr.Size == 0 && o.ExitCode < firstCodeOfShells
}

// fetchRuns fetches the outcomes of a window of the job or of a check. It skips units without a status, and gives those that have
// not ended the problem whyOpen.
func (v *verifier) fetchRuns(ctx context.Context, of *Job, w *Window, whyOpen string) (runs []verify.Run, err error) {
	m, answers := of.Manifest(), make([]jobs.Digest, len(w.Units))
	exited := func(unit uint64, _ ledger.Status) bool { // A PC that is too slow or too small says nothing about the result.
		return w.Units[unit-w.First].Failure.Kind == jobs.FailureExit
	}
	rows, err := of.Fetch(ctx, w, Receiver{WantsFailure: exited, Put: func(unit uint64, r *results.Result) (err error) {
		if r.Failure.Failed() && !isOwnExit(r.Data()) {
			return nil
		}
		answers[unit-w.First], err = v.comparer.Answer(m.Original(unit), r.Data())
		return err
	}})
	if err != nil {
		return nil, err
	}
	known := lineages{}
	for i, u := range w.Units {
		run := verify.Run{Unit: m.Original(w.First + uint64(i)), Answer: answers[i]}
		switch {
		case u.Status == 0:
			continue
		case u.From.ID.IsZero():
			run.Problem = whyOpen
		case u.Failure.Failed():
			run.Problem = "it failed when it ran again: " + u.Failure.String()
		case run.Answer.IsZero():
			run.Problem = rows[i].Reason
		}
		if !u.From.ID.IsZero() {
			if run.PCs, err = of.computedBy(&u, known); err != nil {
				return nil, err
			}
			run.Restarted = m.HasRestartFiles() && len(known[u.From.ID][u.Index]) > 0
		}
		if m.IsNative() && len(m.Platforms) > 1 { // Their packages and line endings differ.
			run.Platform = u.From.Platform
		}
		runs = append(runs, run)
	}
	return runs, nil
}
