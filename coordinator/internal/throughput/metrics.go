package throughput

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	gridv1 "idlegrid/proto/grid/v1"
)

// metrics are gauges over the live jobs: they go down when a job is forgotten.
type metrics struct {
	jobs, cores, lent prometheus.Gauge
	offlinePCs        prometheus.Gauge
	offlineCores      prometheus.Gauge
	awaitingPCs       prometheus.Gauge
	silentShards      prometheus.Gauge
	enrolled          *prometheus.GaugeVec
	agents, reachable *prometheus.GaugeVec
	units             *prometheus.GaugeVec
	blobs             *prometheus.GaugeVec
	rounds            prometheus.Histogram
	silent            prometheus.Counter
}

func newMetrics(r prometheus.Registerer) metrics {
	f := promauto.With(r)
	gauge := func(name, help string) prometheus.Gauge {
		return f.NewGauge(prometheus.GaugeOpts{Namespace: "idlegrid", Name: name, Help: help})
	}
	vec := func(name, help, label string) *prometheus.GaugeVec {
		return f.NewGaugeVec(prometheus.GaugeOpts{Namespace: "idlegrid", Name: name, Help: help}, []string{label})
	}
	m := metrics{
		jobs:      gauge("live_jobs", "Jobs that have not expired."),
		cores:     gauge("offered_cores", "Cores that agents offer now."),
		lent:      gauge("live_job_lent_units", "Units of live jobs that are leased to agents."),
		agents:    vec("agents", "Agents in the pool.", "class"),
		reachable: vec("reachable_agents", "Agents that can store data: reachable and not draining.", "class"),
		units:     vec("live_job_units", "Units of live jobs.", "status"),
		blobs:     vec("live_job_blobs", "Programs, inputs and results of live jobs, by their number of reachable replicas.", "copies"),
		rounds: f.NewHistogram(prometheus.HistogramOpts{
			Namespace: "idlegrid", Name: "gather_duration_seconds", Help: "Time to poll the stewards of all live jobs.",
			Buckets: []float64{.01, .05, .1, .5, 1, 5, 10, 30, 60},
		}),
		silent: f.NewCounter(prometheus.CounterOpts{
			Namespace: "idlegrid", Name: "gather_failures_total", Help: "Polls of a shard that no steward answered.",
		}),
		offlinePCs:   gauge("offline_pcs", "Office PCs and laptops that are asleep or off, were in the pool in the last seven days, and are not drained."),
		offlineCores: gauge("offline_cores", "Estimated cores of the offline office PCs: the most that each has offered since the coordinator started."),
		awaitingPCs:  gauge("live_job_units_awaiting_pcs", "Open units that wait for PCs that are asleep or off."),
		silentShards: gauge("silent_shards", "Shards whose stewards are in the pool, but did not answer the last poll."),
		enrolled:     vec("enrolled_agents", "Agents that have joined and have neither left nor been revoked, whether on or off.", "class"),
	}
	m.show(records.Totals{}, nil, pool{}, nil)
	return m
}

// show sets the gauges. live and shards leave out the archived jobs.
func (m metrics) show(totals records.Totals, live []records.Job, p pool, shards map[jobs.ShardID]*gridv1.SummaryReply) {
	m.jobs.Set(float64(totals.Jobs))
	m.awaitingPCs.Set(float64(p.unitsAwaitingPCs(live, shards)))
	enrolled, agents, reachable := map[peer.Class]int{}, map[peer.Class]int{}, map[peer.Class]int{}
	for _, machine := range p.enrolled {
		enrolled[peer.Class(machine.GetClass())]++
	}
	for _, a := range p.members {
		if a.Role == peer.Agent {
			agents[a.Class]++
		}
		if a.Eligible() {
			reachable[a.Class]++
		}
	}
	m.cores.Set(float64(offered(p.members)))
	m.offlinePCs.Set(float64(len(p.offline)))
	m.offlineCores.Set(float64(p.offlineCores()))
	for class := peer.AlwaysOn; class <= peer.Laptop; class++ {
		m.enrolled.WithLabelValues(class.String()).Set(float64(enrolled[class]))
		m.agents.WithLabelValues(class.String()).Set(float64(agents[class]))
		m.reachable.WithLabelValues(class.String()).Set(float64(reachable[class]))
	}
	units := map[ledger.Status]uint64{ledger.Sealed: totals.SealedUnits, ledger.Dead: totals.CancelledUnits}
	var blobs peer.BlobCounts
	var lent uint64
	for _, s := range shards {
		units[ledger.Open] += s.GetOpen()
		units[ledger.Accepted] += s.GetAccepted()
		units[ledger.Failed] += s.GetFailed()
		units[ledger.Sealed] += s.GetSealed()
		units[ledger.Dead] += s.GetDead()
		lent += s.GetLent()
		blobs.Enough += s.GetBlobs().GetEnough()
		blobs.Few += s.GetBlobs().GetFew()
		blobs.None += s.GetBlobs().GetNone()
	}
	for _, status := range []ledger.Status{ledger.Open, ledger.Accepted, ledger.Failed, ledger.Sealed, ledger.Dead} {
		m.units.WithLabelValues(status.String()).Set(float64(units[status]))
	}
	m.units.WithLabelValues("conflict").Set(0) // No unit has this status, but queries may name the series.
	if !p.hasStewards() {
		lent = 0 // The summaries are old, and their leases have ended.
	}
	m.lent.Set(float64(lent))
	for copies, n := range map[string]uint64{"enough": blobs.Enough, "few": blobs.Few, "none": blobs.None} {
		m.blobs.WithLabelValues(copies).Set(float64(n))
	}
}

// offered returns how many cores agents offer.
func offered(members []peer.Member) (cores int) {
	for _, m := range members {
		if m.Role == peer.Agent {
			cores += m.Cores
		}
	}
	return cores
}
