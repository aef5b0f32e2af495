package coordinator

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/browse"
	"idlegrid/coordinator/internal/costs"
	"idlegrid/coordinator/internal/groups"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/timing"
	"idlegrid/coordinator/internal/web"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	gridv1 "idlegrid/proto/grid/v1"
)

// maxShards bounds the shards of a job that the page shows one by one.
const maxShards = 64

// openPage opens the page for browsers, if there is to be one, and answers calls for links to it either way.
func (c *Coordinator) openPage(dial func(string, jobs.AgentID) (grpc.ClientConnInterface, error), prices costs.Settings, machineGroups *groups.Service) error {
	if c.o.Page.Address != "" {
		at, err := netip.ParseAddrPort(c.Address())
		if err != nil {
			return err
		}
		connect := func() (*gridclient.Client, error) { return gridclient.ForNode(c.node) }
		c.results = browse.New(connect, c.gather.Shards, c.log.With("component", "page"))
		c.page, err = web.New(web.Options{
			Settings: c.o.Page, State: c.dir, Own: at.Addr(), Log: c.o.Log, Audit: c.auditPage, Grid: web.Grid{
				ID: program.ShortJob(identity.GridID(c.node.Identity().Root)), Jobs: c.pageJobs, Find: c.findJobs, Details: c.details,
				Members: c.node.Members, Revoked: func(id jobs.KeyID) bool { return c.node.Revocations().Has(id) }, Harvest: c.book.Harvest, Costs: prices,
				Working: c.working, Problems: c.pageProblems, Results: c.results, Machines: c.inventory.Machines, Groups: machineGroups.ByMachine,
				Rollout: c.upgrades.Describe, IdleTime: c.book.IdleTime, Downloaded: c.onDownload,
				Inspect: func(ctx context.Context, m peer.Member, viewer string) (web.Machine, error) {
					conn, err := dial(m.Address, m.ID)
					if err != nil {
						return web.Machine{}, err
					}
					r, err := gridv1.NewMachineClient(conn).Inspect(ctx, &gridv1.InspectRequest{Viewer: viewer})
					return machineFromProto(r), err
				},
			},
		})
		if err != nil {
			return err
		}
	}
	enable := program.InstallationOf("gridcoordinator", c.o.State).HowToSet("page", "127.0.0.1:7746")
	gridv1.RegisterPageServer(c.node.Server, &web.Service{Page: c.page, HowToEnable: enable})
	return nil
}

func machineFromProto(r *gridv1.InspectReply) web.Machine {
	return web.Machine{
		Build: program.Brief(r.GetBuild(), maxText), CertificateEnds: program.Moment(r.GetCertificateEndsMs()),
		ClockAhead: time.Duration(r.GetClockAheadMs()) * time.Millisecond, ClockOff: r.GetClockOff(), Blobs: r.GetBlobs(), BlobBytes: r.GetBlobBytes(),
		Draining: program.Brief(r.GetDrainingWhy(), maxText), Unreachable: program.Brief(r.GetUnreachableWhy(), maxText),
	}
}

// working counts the agents that hold leases and offer cores. Agents do not report their load, so the cores are an
// estimate: those that these agents offer, up to what the leased units need.
func (c *Coordinator) working() (machines, cores int) {
	leases := c.gather.Leases()
	for _, m := range c.node.Members() {
		if m.Cores > 0 && len(leases[m.ID]) > 0 {
			machines, cores = machines+1, cores+m.Cores
		}
	}
	var needed uint64
	for _, j := range c.node.Store.RunnableJobs() {
		needed += c.gather.Polled(j).Lent * uint64(j.Manifest.UnitCores())
	}
	return machines, int(min(uint64(cores), needed))
}

// pageProblems returns the problems of gridcoordinator status, except those of single jobs.
func (c *Coordinator) pageProblems() []string { return problems(c.health(c.node.Status())) }

func (c *Coordinator) pageJobs() ([]web.Job, error) {
	live, err := c.listedJobs()
	if err != nil {
		return nil, err
	}
	f := familiesOf(live)
	out := make([]web.Job, len(live))
	for i, j := range live {
		if out[i], err = c.webJob(j, f); err != nil {
			return nil, err
		}
	}
	slices.Reverse(out)
	return out, nil
}

func (c *Coordinator) findJobs(prefix string) ([]web.Job, error) {
	list, err := c.node.Store.Query().WithIDPrefix(prefix)
	if err != nil {
		return nil, err
	}
	found := make([]web.Job, len(list))
	for i, j := range list {
		if found[i], _, err = c.webJobWithFamily(j); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// webJobWithFamily looks up a job's family, and returns it with the result of webJob.
func (c *Coordinator) webJobWithFamily(j records.Job) (web.Job, families, error) {
	family, err := c.node.Store.Query().FamilyOf(j.Family())
	if err != nil {
		return web.Job{}, families{}, err
	}
	f := familiesOf(family)
	row, err := c.webJob(j, f)
	return row, f, err
}

// webJob returns a job with the counts of its retries, or a retry with its own counts.
func (c *Coordinator) webJob(j records.Job, f families) (web.Job, error) {
	rows, err := lists.TryMap(append([]records.Job{j}, f.retries[j.ID]...), c.webRun)
	if err != nil {
		return web.Job{}, err
	}
	out := withRetries(rows[0], rows[1:])
	out.Command = commandOf(j.Manifest)
	if original, ok := f.originals[j.ID]; ok {
		out.Original = &web.Original{ID: original.ID, Name: original.Manifest.Name, Units: j.Manifest.Rerun.Units}
	}
	return out, nil
}

// webRun returns the counts of one manifest.
func (c *Coordinator) webRun(j records.Job) (web.Job, error) {
	if row, cached := c.archivedRuns.row(j.ID); cached {
		return row, nil
	}
	return c.describeRun(j)
}

func (c *Coordinator) describeRun(j records.Job) (web.Job, error) {
	n, err := c.gather.Job(j)
	if err != nil {
		return web.Job{}, err
	}
	cancelled, sealed, err := c.node.Store.Query().Over(j.ID)
	if err != nil {
		return web.Job{}, err
	}
	m := j.Manifest
	out := web.Job{
		ID: j.ID, Name: m.Name, Submitter: m.Submitter, Owner: c.node.Store.Owner(m.Submitter), Reused: uint64(m.Reused),
		Units: m.Units, Open: n.Open, Accepted: n.Accepted, Failed: n.Failed, Lent: n.Lent, Agents: n.Agents,
		CPU: n.CPU, Rate: n.Rate, TimeLeft: n.Left, Created: m.Created, Expires: m.Expires, FailureLimit: n.FailureLimit, Subset: m.IsSubset(),
		Stranded: n.Open > 0 && why.IsStranded(m, c.node.Revocations()),
	}
	switch {
	case cancelled:
		out.State = web.Cancelled
	case sealed:
		out.State = web.Sealed
	case !n.Known:
		out.State = web.Unknown
	default:
		out.State = progress.StateOf(m.Units, n.Accepted, n.Open, n.Held || out.Stranded)
	}
	if s := c.seeder.Progress(j.ID); s.Agents == 0 && s.Why != nil {
		out.Waits = program.Brief(s.Why.Error(), maxText)
	}
	return out, nil
}

func (c *Coordinator) details(ctx context.Context, id jobs.JobID) (*web.Details, error) {
	j, err := c.node.Store.Job(id)
	if err != nil {
		return nil, err
	}
	row, f, err := c.webJobWithFamily(j)
	if err != nil {
		return nil, err
	}
	d := &web.Details{Job: row, Whole: row, Manifest: j.Manifest}
	var explanation why.Explanation
	if d.State == web.Running || d.State == web.Unknown {
		active, err := c.activeRun(j, f)
		if err != nil {
			return nil, err
		}
		counts, err := c.why.Count(ctx, []records.Job{active})
		if err != nil {
			return nil, err
		}
		explanation = why.Explain(active.Manifest, counts[0])
		d.Reasons, d.Offline = explanation.Reasons, explanation.Offline
	}
	shards, err := c.gather.Shards(j)
	if err != nil {
		return nil, err
	}
	for n, s := range shards[:min(len(shards), maxShards)] {
		d.Shards = append(d.Shards, web.Shard{
			Number: uint32(n), Stewards: s.GetStewards(), Open: s.GetOpen(), Accepted: s.GetAccepted() + s.GetSealed(), Failed: s.GetFailed(),
		})
	}
	if original, ok := f.originals[id]; ok {
		j = original
		if d.Whole, err = c.webJob(original, f); err != nil {
			return nil, err
		}
	}
	d.Timing = c.timingNotices(j, f.retries[j.ID], d.Whole, explanation.WithoutKeepAwake)
	if err := c.addUnits(ctx, d, j); err != nil {
		return nil, err
	}
	return d, nil
}

// addUnits adds the inputs and the unfinished and failed units of an original job, whose counts are in d.Whole.
func (c *Coordinator) addUnits(ctx context.Context, d *web.Details, j records.Job) (err error) {
	if d.Whole.Open > 0 {
		if d.Unfinished, err = c.results.Unfinished(ctx, j.ID); err != nil {
			return err
		}
	}
	found, err := c.results.Find(ctx, browse.Counts{Job: j, Retries: d.Whole.Retries, Failing: d.Whole.Failed, Settled: d.Whole.CanBeRetried()})
	if err != nil {
		return err
	}
	d.Inputs, d.Failures, d.Problems = found.Inputs, found.Failures, found.Problems
	d.Retry, d.OnHold = found.Retry, j.Control().Held
	return nil
}

// timingNotices returns the notices about the long and restarted units of a job and its retries. whole has their counts.
func (c *Coordinator) timingNotices(j records.Job, retries []records.Job, whole web.Job, withoutKeepAwake int) []timing.Notice {
	var report timing.Report
	for _, run := range append([]records.Job{j}, retries...) {
		if !c.node.Store.IsRunnable(run.ID) {
			continue
		}
		number := run.Manifest.Original
		if run.ID == j.ID {
			number = func(unit uint64) uint64 { return unit }
		}
		for _, s := range c.gather.PolledShards(run) {
			report.Add(s.GetRunTimes(), run.Manifest.Units, number)
		}
	}
	return report.Notices(timing.Job{
		ID: j.ID, Manifest: j.Manifest, Open: whole.Open, UsefulCPU: whole.CPU, WithoutKeepAwake: withoutKeepAwake, Renumbered: whole.Subset,
	})
}

// activeRun returns the first of a job and its retries that agents should be running, or else the job.
func (c *Coordinator) activeRun(j records.Job, f families) (records.Job, error) {
	for _, run := range append([]records.Job{j}, f.retries[j.ID]...) {
		if row, err := c.webRun(run); err != nil || row.State == web.Running || row.State == web.Unknown {
			return run, err
		}
	}
	return j, nil
}
