// Package officemodel is a seeded model of one month in an office of 200 PCs, for pictures of the dashboards and the web UI.
// It runs no agents. Its wasted CPU time follows the simulated week in benchmarks.md, and its other rates are assumptions.
// Only the accounts are the coordinator's real code.
package officemodel

import (
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/accounts"
	"idlegrid/coordinator/internal/admission"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
)

// Step is the model's resolution.
const Step = 5 * time.Minute

const (
	pcCount = 200
	// servers is the number of store-only agents.
	servers = 2
	day     = 24 * time.Hour
)

// The month is fixed, so that the pictures change only with the code. Steps end a second early, because the dashboards take
// an hour's total from its last sample.
var (
	Start = time.Date(2026, time.September, 1, 0, 4, 59, 0, time.UTC)
	End   = time.Date(2026, time.September, 30, 21, 59, 59, 0, time.UTC)
)

// Office is the state of the model.
type Office struct {
	PCs    []*PC
	Jobs   []*Job // the live ones, the oldest first
	Book   *accounts.Book
	Config admission.Config

	random    *rand.Rand
	submitted int
	spent     ledger.Spend // by all jobs
	checkIns  float64
}

// Run models the month, and calls afterStep, if it is not nil, after each step. It must be called in a synctest bubble, whose
// clock it advances to End.
func Run(t testing.TB, afterStep func(*Office)) *Office {
	t.Helper()
	config, err := admission.DefaultConfig()
	testenv.Check(t, err)
	book, err := accounts.New(accounts.Options{
		Path: filepath.Join(t.TempDir(), accounts.File), Submitters: true, Log: slog.New(slog.DiscardHandler),
		Owner: func(by jobs.KeyID) string { return departments[by[0]].name },
	})
	testenv.Check(t, err)
	testenv.Cleanup(t, book.Close)
	o := &Office{Book: book, Config: config, random: rand.New(rand.NewPCG(1, 1))}
	for n := range pcCount {
		o.PCs = append(o.PCs, newPC(n))
	}
	for now := Start; !now.After(End); now = now.Add(Step) {
		time.Sleep(time.Until(now))
		o.step(now)
		if afterStep != nil {
			afterStep(o)
		}
	}
	return o
}

func (o *Office) step(now time.Time) {
	o.updateQueue(now)
	for n, pc := range o.PCs {
		if hourOfDay(now) < Step.Hours() {
			pc.startDay(now, o.random)
		}
		job := o.jobFor(n)
		pc.step(now, job != nil, o.random)
		if pc.Working {
			o.spent.Add(job.runOn(pc, now))
		}
		if pc.On {
			o.Book.AddDisturbances(pc.ID, pc.disturbanceCounts(), now)
			o.checkIns += 1.0 / 3
		}
	}
	pool := o.Pool()
	look := accounts.Look{Cores: pool.OfferedCores, OfflineCores: pool.offlineCores, Accounts: map[jobs.ShardID][]ledger.HourSpend{}}
	for _, j := range o.Jobs {
		m := &manifest.Manifest{Submitter: j.Submitter, Runtime: manifest.RuntimeNative, Units: 1, Bundle: 1}
		look.Jobs = append(look.Jobs, records.Job{ID: j.ID, Manifest: m})
		look.Accounts[jobs.ShardID{Job: j.ID}] = j.account
	}
	o.Book.Saw(look, now)
}

// Pool has the current sums over all PCs.
type Pool struct {
	OfferedCores, WorkingPCs, WorkingCores int
	offlinePCs, offlineCores, linuxPCs     int
}

// Pool counts the PCs.
func (o *Office) Pool() (p Pool) {
	for _, pc := range o.PCs {
		p.OfferedCores += pc.OfferedCores()
		if pc.Working {
			p.WorkingPCs, p.WorkingCores = p.WorkingPCs+1, p.WorkingCores+pc.cores
		}
		if !pc.On {
			p.offlinePCs, p.offlineCores = p.offlinePCs+1, p.offlineCores+pc.cores
		}
		if pc.linux {
			p.linuxPCs++
		}
	}
	return p
}

func hourOfDay(t time.Time) float64 { return t.Sub(t.Truncate(day)).Hours() }

func isWorkday(t time.Time) bool { return t.Weekday() != time.Saturday && t.Weekday() != time.Sunday }
