// Package catalog finds a user's jobs, and keeps a temporary, verified copy of the records that it pulls from peers.
package catalog

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/recordfetch"
	"idlegrid/coordinator/internal/submitter/gridclient/connection"
	"idlegrid/jobs"
	"idlegrid/jobs/confidential"
	gridv1 "idlegrid/proto/grid/v1"
)

// jobSources is how many peers are asked for manifests and statements, because one may be behind.
const jobSources = 2

// MaxListedJobs bounds LoadAllJobs. Peers leave out the oldest archived jobs.
const MaxListedJobs = records.MaxJobs

// Catalog holds the records that a client has fetched.
type Catalog struct {
	Store *records.Store // the caller of Open closes it

	conn          *connection.Conn
	fetcher       *recordfetch.Fetcher // fills Store
	hasAllJobs    atomic.Bool          // LoadAllJobs was called
	refreshedJobs refreshTimes
}

// Open creates an empty catalog in a new file. Its store follows the connection's revocations.
func Open(conn *connection.Conn, file string) (*Catalog, error) {
	store, err := records.Open(records.Options{
		Path: file, Root: conn.Identity().Root, Self: conn.ID(), Reader: true,
		Members: conn.Members, Revoked: conn.Revoked(), Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return nil, err
	}
	conn.OnRevoked = store.Revoke
	return &Catalog{Store: store, conn: conn, fetcher: recordfetch.New(storeSink{store}, pullStallTimeout)}, nil
}

// LoadAllJobs fetches all of the user's live jobs, so its cost grows with their number. From then on, RefreshJobs also fetches new ones.
func (c *Catalog) LoadAllJobs(ctx context.Context) error {
	c.hasAllJobs.Store(true)
	if err := c.Load(ctx, nil); err != nil {
		return err
	}
	c.refreshedJobs.add(c.Store.UnarchivedJobs()...)
	return nil
}

// LoadNamed fetches the jobs that some names or prefixes of IDs may mean, with their retries and verification jobs.
func (c *Catalog) LoadNamed(ctx context.Context, names ...string) error {
	return c.Load(ctx, records.NameFilter(names...))
}

// RefreshJobs fetches what is new about some jobs: their retries, verification jobs, rulings, settings, cancels and seals.
func (c *Catalog) RefreshJobs(ctx context.Context, list ...records.Job) error {
	var filter *gridv1.JobFilter
	if !c.hasAllJobs.Load() {
		filter = familyFilter(list...)
	}
	if err := c.Load(ctx, filter); err != nil {
		return err
	}
	c.refreshedJobs.add(list...)
	return nil
}

// RecentJobs returns at least the user's n newest jobs, and the newest of each of the last n names, oldest first. The client does
// not learn their state.
func (c *Catalog) RecentJobs(ctx context.Context, n uint32) ([]records.Job, error) {
	if err := c.Load(ctx, &gridv1.JobFilter{Recent: n, ManifestsOnly: true}); err != nil {
		return nil, err
	}
	return c.Store.UnarchivedJobs(), nil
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

// Load fetches the selected jobs from the first members of the pool that answer.
func (c *Catalog) Load(ctx context.Context, filter *gridv1.JobFilter) error {
	return c.loadJobsFrom(ctx, connection.UnreachableLast(c.conn.Members()), filter)
}

// ReloadFrom fetches what is new about a job from the first of some members that answer.
func (c *Catalog) ReloadFrom(ctx context.Context, members []peer.Member, job records.Job) error {
	return c.loadJobsFrom(ctx, members, familyFilter(job))
}

func (c *Catalog) loadJobsFrom(ctx context.Context, members []peer.Member, filter *gridv1.JobFilter) error {
	if err := c.PullFromFirst(ctx, members, jobSources, recordfetch.Query{Jobs: filter}); err != nil && ctx.Err() == nil {
		return fmt.Errorf("list the jobs: %w", err)
	}
	return context.Cause(ctx)
}

// LoadAdmitted fetches the selected jobs from the coordinator, which alone is sure to know the newest ones.
func (c *Catalog) LoadAdmitted(ctx context.Context, filter *gridv1.JobFilter) error {
	coordinator, err := c.conn.CoordinatorMember()
	if err == nil {
		err = c.Pull(ctx, coordinator, recordfetch.Query{Jobs: filter})
	}
	return connection.NeedsCoordinator("submit", err)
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
	maps.DeleteFunc(r.byFamily, func(_ jobs.JobID, at time.Time) bool { return time.Since(at) > connection.RefreshEvery })
	for _, job := range list {
		r.byFamily[job.Family()] = time.Now()
	}
}

// IsStale reports whether a job was not fetched within connection.RefreshEvery.
func (c *Catalog) IsStale(job records.Job) bool {
	r := &c.refreshedJobs
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.byFamily[job.Family()]) > connection.RefreshEvery
}

// LoadNewest fetches the manifest of the user's newest job with a name, for submitting.Submitter.CreationTime.
func (c *Catalog) LoadNewest(ctx context.Context, name string) error {
	filter := records.NameFilter(name)
	filter.IdPrefixes, filter.ManifestsOnly = nil, true
	return c.LoadAdmitted(ctx, filter)
}

// LoadSubmitted fetches the countersigned manifest of a job that the coordinator has just admitted.
func (c *Catalog) LoadSubmitted(ctx context.Context, coordinator grpc.ClientConnInterface, id jobs.JobID) error {
	if err := c.Store.Pull(ctx, coordinator, records.Scope{}, jobs.Digest(id)); err != nil {
		return err
	}
	if job, err := c.Store.Job(id); err == nil { // Otherwise the caller does not find it either.
		c.refreshedJobs.add(job)
	}
	return nil
}

// KeyOf returns the key of a confidential job, or nil for another job. The error is confidential.ErrNoKey unless this login has
// submitted the job.
func (c *Catalog) KeyOf(job records.Job) (key *confidential.Key, _ error) {
	if !job.Manifest.IsEncrypted() {
		return key, nil
	}
	return confidential.SubmitterKey(job.Manifest, c.conn.Identity().Key)
}

// CheckReadable returns confidential.ErrNoKey for a confidential job of another login.
func (c *Catalog) CheckReadable(job records.Job) error {
	_, err := c.KeyOf(job)
	return err
}
