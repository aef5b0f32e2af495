package job

import (
	"cmp"
	"context"
	"slices"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/gridclient/waiting"
	"idlegrid/coordinator/internal/timing"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs/ledger"
)

// Status is the state of a job. The embedded counts cover all selected runs and the reused results, and count each unit once.
type Status struct {
	progress.Status
	Of   *Job
	Runs progress.Poll // each selected run by itself
}

// Document is a Status in JSON. Its own fields count one manifest, as they always have, and Total counts the whole job.
type Document struct {
	progress.Status
	Total    Total         `json:"total"`
	RunTimes timing.Report `json:"run_times,omitzero"` // of the whole job
}

// Total counts the units of a job with its retries and reused results.
type Total struct {
	State    string `json:"state"`
	Units    uint64 `json:"units"`
	Open     uint64 `json:"open"`
	Accepted uint64 `json:"accepted"`
	Failed   uint64 `json:"failed"`
	Conflict uint64 `json:"conflict"` // always 0; scripts may read the key
	Reused   uint64 `json:"reused"`
	Retries  int    `json:"retries"`
	Partial  bool   `json:"partial"` // see Job.Partial
}

// Document returns the status for JSON.
func (s *Status) Document() Document {
	return Document{Status: s.Runs.Statuses[0], RunTimes: s.RunTimes(), Total: Total{
		State: s.State, Units: s.Units, Open: s.Open, Accepted: s.Accepted, Failed: s.Failed,
		Reused: s.Of.selectedReused(), Retries: len(s.Runs.Runs) - 1, Partial: s.Of.Partial(),
	}}
}

// Active returns the first run that still has units to run, or else the first run.
func (s *Status) Active() records.Job {
	return s.Runs.Runs[max(0, slices.IndexFunc(s.Runs.Statuses, func(run progress.Status) bool { return !run.Over() }))]
}

// Explanation asks the coordinator what keeps agents from the active run.
func (s *Status) Explanation(ctx context.Context) (why.Explanation, error) {
	all, err := waiting.Explanations(ctx, s.Of.client.Conn, []records.Job{s.Active()})
	if err != nil {
		return why.Explanation{}, err
	}
	return all[0], nil
}

func (j *Job) selectedReused() uint64 {
	if j.IsRetry() {
		return 0
	}
	return j.Reused()
}

// Merge returns the counts of an original together with its retries, which follow it in runs.
//
// It has only the runs' counts, and not their units. It therefore misses the results of a retry that has ended before its original.
func Merge(runs []progress.Status) progress.Status {
	s := runs[0]
	if len(runs) == 1 || s.Ended() || s.State == progress.StateUnknown {
		return s
	}
	held := s.Open == 0 || s.State == progress.StateHeld
	s.FailedRuns = runs[len(runs)-1].FailedRuns // Earlier failures have been dealt with.
	for _, retry := range runs[1:] {
		if retry.Ended() {
			continue
		}
		if retry.State == progress.StateUnknown {
			s.State = progress.StateUnknown
			return s
		}
		held = held && (retry.Open == 0 || retry.State == progress.StateHeld)
		addRetry(&s, retry)
	}
	s.Open = min(s.Open, s.Units)
	setCounts(&s, min(s.Accepted, s.Units-s.Open), s.Open, held)
	return s
}

func addRetry(s *progress.Status, retry progress.Status) {
	s.Accepted, s.Open, s.Lent = s.Accepted+retry.Accepted, s.Open+retry.Open, s.Lent+retry.Lent
	s.Differs, s.Offline = s.Differs+retry.Differs, s.Offline+retry.Offline
	s.CPU, s.Spent = s.CPU+retry.CPU, s.Spent+retry.Spent
	s.Agents, s.Lessees = max(s.Agents, retry.Agents), s.Lessees+retry.Lessees
	s.Waiting, s.Undecided = cmp.Or(s.Waiting, retry.Waiting), cmp.Or(s.Undecided, retry.Undecided)
	s.Confirmed, s.FailureLimit = s.Confirmed && retry.Confirmed, s.FailureLimit || retry.FailureLimit
	s.Stranded = s.Stranded || retry.Stranded
}

// setCounts derives the state from counts. The remaining units have failed.
func setCounts(s *progress.Status, accepted, open uint64, held bool) {
	s.Accepted, s.Open, s.Failed = accepted, open, s.Units-accepted-open
	s.State = progress.StateOf(s.Units, accepted, open, held)
}

// statusFrom returns the job's status after a poll of its selected runs.
func (j *Job) statusFrom(runs progress.Poll) Status {
	s := Status{Status: Merge(runs.Statuses), Of: j, Runs: runs}
	s.Units, s.Accepted = s.Units+j.selectedReused(), s.Accepted+j.selectedReused()
	return s
}

// needsRecount reports whether Merge may have miscounted a job that is over. A retry that was cancelled has no counts, and a
// revocation can make a unit succeed in two runs.
func (s *Status) needsRecount() bool {
	return len(s.Runs.Runs) > 1 && s.Over() && !s.Ended() && s.Offline == 0
}

// recount counts the units themselves. If their reports are unavailable, the counts of Merge stay.
func (s *Status) recount(ctx context.Context) {
	counts := map[ledger.Status]uint64{}
	if s.Of.EachUnit(ctx, func(_ uint64, u Unit) { counts[u.Status]++ }) == nil && counts[ledger.Open] == 0 {
		setCounts(&s.Status, counts[ledger.Accepted], 0, false)
	}
}

// Status asks the stewards for the job's state.
func (j *Job) Status(ctx context.Context) Status { return Statuses(ctx, []*Job{j})[0] }

// Statuses asks the stewards for the state of jobs of one client.
func Statuses(ctx context.Context, list []*Job) []Status {
	if len(list) == 0 {
		return nil
	}
	client := list[0].client
	m := Watch(client, list)
	poll := progress.Poll{Runs: m.runs()}
	poll.Statuses = client.Progress.Statuses(ctx, poll.Runs)
	for i, run := range poll.Runs {
		client.Progress.Settle(ctx, run, &poll.Statuses[i])
	}
	return m.statusesFrom(ctx, poll)
}

// Explain sets Waiting for the jobs that make no progress, and for their runs.
func Explain(ctx context.Context, all []Status) {
	if len(all) == 0 {
		return
	}
	var poll progress.Poll
	for _, s := range all {
		poll.Runs, poll.Statuses = append(poll.Runs, s.Runs.Runs...), append(poll.Statuses, s.Runs.Statuses...)
	}
	waiting.Explain(ctx, all[0].Of.client.Conn, all[0].Of.client.Files, poll.Runs, poll.Statuses)
	for i := range all {
		s := &all[i]
		s.Runs.Statuses, poll.Statuses = poll.Statuses[:len(s.Runs.Runs)], poll.Statuses[len(s.Runs.Runs):]
		for _, run := range s.Runs.Statuses {
			s.WithoutKeepAwake = max(s.WithoutKeepAwake, run.WithoutKeepAwake)
			if s.Waiting == "" {
				s.Waiting, s.CommandMissing, s.RegionMissing = run.Waiting, run.CommandMissing, run.RegionMissing
			}
		}
	}
}
