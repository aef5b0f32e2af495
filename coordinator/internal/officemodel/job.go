package officemodel

import (
	"slices"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/record"
)

// jobLife is the time after which a job expires.
const jobLife = 7 * day

// departments are the submitters. A unit takes one core for one Step, and units is the average size of a job.
var departments = []struct {
	name, job string
	units     float64
}{
	{"risk", "credit-scenarios", 50_000},
	{"research", "model-search", 30_000},
	{"logistics", "route-planning", 18_000},
	{"finance", "cash-forecast", 9_000},
	{"marketing", "churn-bootstrap", 4_000},
}

// Job is a live job.
type Job struct {
	ID              jobs.JobID
	Submitter       jobs.KeyID
	Name, Owner     string
	Created         time.Time
	Units, Accepted uint64
	PCs, Cores      int // that work on it in this step

	failureRate float64
	account     []ledger.HourSpend
}

// updateQueue removes expired jobs, and submits about six new ones on a workday, most of them in the late afternoon.
func (o *Office) updateQueue(now time.Time) {
	o.Jobs = slices.DeleteFunc(o.Jobs, func(j *Job) bool { return now.Sub(j.Created) > jobLife })
	for _, j := range o.Jobs {
		j.PCs, j.Cores = 0, 0
	}
	jobsPerHour := 0.4
	if now.Hour() >= 16 {
		jobsPerHour = 1.6
	}
	if !isWorkday(now) || now.Hour() < 9 || now.Hour() >= 18 || o.random.Float64() >= jobsPerHour*Step.Hours() {
		return
	}
	o.submitted++
	n := o.random.IntN(len(departments))
	o.Jobs = append(o.Jobs, &Job{
		ID: jobs.JobID(jobs.DigestOf([]byte(now.String()))), Submitter: jobs.KeyID{byte(n), 2}, Name: departments[n].job, Owner: departments[n].name,
		Created: now, Units: uint64(departments[n].units*(0.5+o.random.Float64())) / 500 * 500, failureRate: min(0.2, 0.012*o.random.ExpFloat64()),
	})
}

// jobFor shares the PCs equally among the unfinished jobs. It returns nil if there are none.
func (o *Office) jobFor(pc int) *Job {
	open := lists.Filter(o.Jobs, func(j *Job) bool { return j.Accepted < j.Units })
	if len(open) == 0 {
		return nil
	}
	return open[pc%len(open)]
}

// runOn accounts for one step of work on a PC, and returns its cost.
func (j *Job) runOn(pc *PC, now time.Time) (s ledger.Spend) {
	units := min(uint64(pc.cores), j.Units-j.Accepted)
	if pc.keptAwake {
		s.Awake = uint64(Step.Microseconds())
	}
	// Lost and repeated time follow the simulated week in benchmarks.md, whose long units have no checkpoints. They also apply at
	// night, because such a unit can lose its whole night when the owner returns.
	const lost, repeated = 0.11, 0.05
	const overhead, waiting = 0.015, 0.03
	for use, share := range [ledger.Uses]float64{
		ledger.OverheadCPU: overhead, ledger.RepeatedCPU: repeated, ledger.LostCPU: lost, ledger.FailedCPU: j.failureRate,
		ledger.UsefulCPU: 1 - waiting - overhead - repeated - lost - j.failureRate,
	} {
		s.CPU[use] = uint64(share * float64(units) * float64(Step.Microseconds()))
	}
	if hour := record.HourOf(now); len(j.account) == 0 || j.account[len(j.account)-1].Hour != hour {
		j.account = append(j.account, ledger.HourSpend{Hour: hour})
	}
	j.account[len(j.account)-1].Add(s)
	j.Accepted, j.PCs, j.Cores = j.Accepted+units, j.PCs+1, j.Cores+pc.cores
	pc.current.usefulSeconds += float64(s.CPU[ledger.UsefulCPU]) / 1e6
	return s
}
