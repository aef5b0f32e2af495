package gridclient

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/recordfetch"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// jobSources is how many peers are asked for manifests and statements, because one may be behind.
const jobSources = 2

// MaxListedJobs bounds LoadAllJobs. Peers leave out the oldest archived jobs.
const MaxListedJobs = records.MaxJobs

// LoadAllJobs fetches all of the user's live jobs, so its cost grows with their number. From then on, RefreshJobs also fetches new ones.
func (g *Client) LoadAllJobs(ctx context.Context) error {
	g.hasAllJobs.Store(true)
	if err := g.loadJobs(ctx, nil); err != nil {
		return err
	}
	g.refreshedJobs.add(g.Store.UnarchivedJobs()...)
	return nil
}

// LoadNamed fetches the jobs that some names or prefixes of IDs may mean, with their retries and verification jobs.
func (g *Client) LoadNamed(ctx context.Context, names ...string) error {
	return g.loadJobs(ctx, records.NameFilter(names...))
}

// RefreshJobs fetches what is new about some jobs: their retries, verification jobs, rulings, settings, cancels and seals.
func (g *Client) RefreshJobs(ctx context.Context, list ...records.Job) error {
	var filter *gridv1.JobFilter
	if !g.hasAllJobs.Load() {
		filter = familyFilter(list...)
	}
	if err := g.loadJobs(ctx, filter); err != nil {
		return err
	}
	g.refreshedJobs.add(list...)
	return nil
}

// RecentJobs returns at least the user's n newest jobs, and the newest of each of the last n names, oldest first. The client does
// not learn their state.
func (g *Client) RecentJobs(ctx context.Context, n uint32) ([]records.Job, error) {
	if err := g.loadJobs(ctx, &gridv1.JobFilter{Recent: n, ManifestsOnly: true}); err != nil {
		return nil, err
	}
	return g.Store.UnarchivedJobs(), nil
}

// familyFilter returns equal filters for the same jobs in any order, so that a cursor stays valid.
func familyFilter(list ...records.Job) *gridv1.JobFilter {
	var families [][]byte
	for _, job := range list {
		id := job.Family()
		families = append(families, id[:])
	}
	slices.SortFunc(families, bytes.Compare)
	return &gridv1.JobFilter{Families: slices.CompactFunc(families, bytes.Equal)}
}

// unreachableLast moves the agents that peers cannot reach to the end.
func unreachableLast(members []peer.Member) []peer.Member {
	var first, last []peer.Member
	for _, m := range members {
		if isAgent(m) && !m.Reachable {
			last = append(last, m)
		} else {
			first = append(first, m)
		}
	}
	return append(first, last...)
}

// loadJobs fetches the selected jobs from the first members of the pool that answer.
func (g *Client) loadJobs(ctx context.Context, filter *gridv1.JobFilter) error {
	return g.loadJobsFrom(ctx, unreachableLast(g.Members()), filter)
}

func (g *Client) loadJobsFrom(ctx context.Context, members []peer.Member, filter *gridv1.JobFilter) error {
	if err := g.pullFromFirst(ctx, members, jobSources, recordfetch.Query{Jobs: filter}); err != nil && ctx.Err() == nil {
		return fmt.Errorf("list the jobs: %w", err)
	}
	return context.Cause(ctx)
}

// loadAdmitted fetches the selected jobs from the coordinator, which alone is sure to know the newest ones.
func (g *Client) loadAdmitted(ctx context.Context, filter *gridv1.JobFilter) error {
	coordinator, err := g.coordinatorMember()
	if err == nil {
		err = g.pull(ctx, coordinator, recordfetch.Query{Jobs: filter})
	}
	return needsCoordinator("submit", err)
}

// refreshTimes remembers which jobs were fetched within RefreshEvery. The zero value is empty.
type refreshTimes struct {
	mu       sync.Mutex
	byFamily map[jobs.JobID]time.Time
}

func (r *refreshTimes) add(list ...records.Job) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byFamily == nil {
		r.byFamily = map[jobs.JobID]time.Time{}
	}
	maps.DeleteFunc(r.byFamily, func(_ jobs.JobID, at time.Time) bool { return time.Since(at) > RefreshEvery })
	for _, job := range list {
		r.byFamily[job.Family()] = time.Now()
	}
}

func (r *refreshTimes) isStale(job records.Job) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.byFamily[job.Family()]) > RefreshEvery
}
