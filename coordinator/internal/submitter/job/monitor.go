package job

import (
	"context"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/jobs"
)

// Monitor follows the status of several jobs. Use one goroutine for it.
type Monitor struct {
	client   *gridclient.Client
	all      bool // it follows all of the user's jobs, and wakes no PC
	follower *progress.Follower
	recounts map[jobs.JobID]recount

	mu   sync.Mutex // guards list, which the poll loop extends
	list []*Job
}

// recount is the exact status of a job that is over, and the number of runs that it had then.
type recount struct {
	status progress.Status
	runs   int
}

// Watch returns a monitor of some jobs of a client.
func Watch(client *gridclient.Client, list []*Job) *Monitor {
	return &Monitor{client: client, list: list, follower: client.Progress.NewFollower(), recounts: map[jobs.JobID]recount{}}
}

// WatchAll returns a monitor of all of the user's jobs, including those that are submitted later. It lists each retry separately
// as well.
func WatchAll(ctx context.Context, client *gridclient.Client) (*Monitor, error) {
	if err := client.Jobs.LoadAllJobs(ctx); err != nil {
		return nil, err
	}
	m := Watch(client, nil)
	m.all = true
	return m, nil
}

// Jobs returns the monitored jobs.
func (m *Monitor) Jobs() []*Job {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.all {
		return m.list
	}
	opened := make(map[jobs.JobID]*Job, len(m.list))
	for _, j := range m.list {
		opened[j.selected.ID] = j
	}
	m.list = nil
	for _, run := range m.client.Jobs.Store.UnarchivedJobs() {
		if opened[run.ID] == nil {
			opened[run.ID] = Of(m.client, run, Options{KeepRetry: true})
		}
		m.list = append(m.list, opened[run.ID])
	}
	return m.list
}

// runs returns the manifests to poll, each once.
func (m *Monitor) runs() (runs []records.Job) {
	retries, seen := onlyReruns(m.client.Jobs.Store.UnarchivedJobs()), map[jobs.JobID]bool{}
	for _, j := range m.Jobs() {
		for _, run := range j.selectedAmong(retries) {
			if !seen[run.ID] {
				runs, seen[run.ID] = append(runs, run), true
			}
		}
	}
	return runs
}

func onlyReruns(runs []records.Job) []records.Job {
	return slices.DeleteFunc(slices.Clone(runs), func(run records.Job) bool { return run.Manifest.Rerun == nil })
}

// statusesFrom divides a poll among the jobs. A job that was submitted after the poll is left out.
func (m *Monitor) statusesFrom(ctx context.Context, poll progress.Poll) (all []Status) {
	polled := make(map[jobs.JobID]progress.Status, len(poll.Runs))
	for _, s := range poll.Statuses {
		polled[s.Job] = s
	}
	retries := onlyReruns(poll.Runs)
	for _, j := range m.Jobs() {
		if _, ok := polled[j.selected.ID]; !ok {
			continue
		}
		own := progress.Poll{At: poll.At, Runs: j.selectedAmong(retries), Unreachable: poll.Unreachable}
		for _, run := range own.Runs {
			own.Statuses = append(own.Statuses, polled[run.ID])
		}
		all = append(all, m.exact(ctx, j.statusFrom(own)))
	}
	return all
}

// exact recounts a job once after each retry.
func (m *Monitor) exact(ctx context.Context, s Status) Status {
	switch known := m.recounts[s.Job]; {
	case !s.needsRecount():
		delete(m.recounts, s.Job)
	case known.runs == len(s.Runs.Runs):
		s.Status = known.status
	default:
		s.recount(ctx)
		m.recounts[s.Job] = recount{s.Status, len(s.Runs.Runs)}
	}
	return s
}

// Poll returns the current status of the jobs.
func (m *Monitor) Poll(ctx context.Context) []Status {
	poll := progress.Poll{At: time.Now()}
	statuses := m.follower.Poll(ctx, func() []records.Job {
		poll.Runs = m.runs()
		return poll.Runs
	}, !m.all)
	for _, run := range poll.Runs {
		poll.Statuses = append(poll.Statuses, statuses[run.ID])
	}
	return m.statusesFrom(ctx, poll)
}

// Refusal returns progress.Poll.Refusal as of the last call of Poll.
func (m *Monitor) Refusal() error { return m.follower.Refusal() }

// Await calls show after each poll, until no more units of the jobs will run. It returns their last status. show may be nil.
func (m *Monitor) Await(ctx context.Context, show func([]Status) error) (all []Status, err error) {
	err = m.client.Progress.Await(ctx, progress.WatchOptions{Runs: m.runs, Passive: m.all}, func(poll progress.Poll) (over bool, err error) {
		if all = m.statusesFrom(ctx, poll); ctx.Err() != nil {
			return false, context.Cause(ctx)
		}
		if show != nil {
			err = show(all)
		}
		return poll.Over(), err
	})
	return all, err
}

// Await waits until no more units of the job will run.
func (j *Job) Await(ctx context.Context) error {
	return j.client.Progress.Await(ctx, progress.WatchOptions{Runs: j.Runs}, func(poll progress.Poll) (bool, error) { return poll.Over(), nil })
}

// Subscription receives the polls of one job. The caller closes it.
type Subscription struct {
	*progress.Watch
	job *Job
}

// Subscribe subscribes to the polls of all runs. See progress.WatchOptions for prompt.
func (j *Job) Subscribe(prompt bool) Subscription {
	return Subscription{j.client.Progress.Watch(progress.WatchOptions{Runs: j.Runs, Prompt: prompt}), j}
}

// Status returns the job's status according to one of the polls.
func (s Subscription) Status(poll progress.Poll) Status { return s.job.statusFrom(poll) }
