package inventory

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/jobtest"
	"idlegrid/coordinator/internal/throughput"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// faultTest is an inventory with one machine. Its clock starts at 00:20.
type faultTest struct {
	*Service
	t    *testing.T
	pool *jobtest.Pool
	pc   jobs.AgentID
}

func runFaultTest(t *testing.T, test func(*faultTest)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(20 * time.Minute)
		pool := jobtest.NewPool(t, 1)
		f := &faultTest{t: t, pool: pool, pc: pool.Agents()[0].ID}
		f.restart()
		if err := f.Enrolled(f.pc, &gridv1.MachineDetails{Host: "pc"}); err != nil {
			t.Fatal(err)
		}
		test(f)
	})
}

func (f *faultTest) restart() {
	f.t.Helper()
	f.Service = &Service{store: f.pool.Store, log: slog.New(slog.DiscardHandler)}
	if err := f.load(); err != nil {
		f.t.Fatal(err)
	}
}

// running returns the health of a running job whose stewards list the machine.
func (f *faultTest) running(job records.Job, verdict throughput.Unhealthy) throughput.JobHealth {
	return throughput.JobHealth{Job: job, Running: true, LastRan: time.Now(), Unhealthy: map[jobs.AgentID]throughput.Unhealthy{f.pc: verdict}}
}

// finished is like running, for a job that ended earlier.
func (f *faultTest) finished(job records.Job, verdict throughput.Unhealthy) throughput.JobHealth {
	h := f.running(job, verdict)
	h.Running, h.LastRan = false, job.Manifest.Created
	return h
}

// expect runs a round and checks the machine's faults.
func (f *faultTest) expect(when string, live []throughput.JobHealth, want ...string) {
	f.t.Helper()
	f.UpdateFaults(live)
	var got []string
	for _, fault := range f.entries[f.pc].GetFaults() {
		since := time.Unix(fault.GetSince(), 0).UTC().Format(time.TimeOnly)
		got = append(got, fmt.Sprintf("%s %s %d %s", fault.GetJobName(), since, fault.GetFailures(), fault.GetExample()))
	}
	if !slices.Equal(got, want) {
		f.t.Errorf("%s: got %q, expected %q", when, got, want)
	}
}

func round(live ...throughput.JobHealth) []throughput.JobHealth { return live }

func faulty(failures uint32, example string) throughput.Unhealthy {
	return throughput.Unhealthy{Faulty: true, Failures: failures, Example: example}
}

func TestFaultLastsUntilCleared(t *testing.T) {
	runFaultTest(t, func(f *faultTest) {
		job, other := f.pool.Admit("fit", nil), f.pool.Admit("other", nil)
		f.expect("suspect", round(f.running(job, throughput.Unhealthy{})))
		f.expect("faulty", round(f.running(job, faulty(2, "exit code 1"))), "fit 00:00:00 2 exit code 1")
		time.Sleep(2 * faultLifetime)
		const later = "fit 00:00:00 5 exit code 1"
		f.expect("while the job runs", round(f.running(job, faulty(5, ""))), later)
		f.expect("suspect at a new steward", round(f.running(job, throughput.Unhealthy{})), later)
		f.expect("no steward answers", round(throughput.JobHealth{Job: job}), later)
		f.expect("another job runs well", round(throughput.JobHealth{Job: other, Running: true}), later)
		f.expect("cleared", round(throughput.JobHealth{Job: job, Running: true}))
		f.restart()
		f.expect("after a restart", nil)
	})
}

func TestFaultOutlastsJobAndRestart(t *testing.T) {
	runFaultTest(t, func(f *faultTest) {
		short := f.finished(f.pool.Admit("short", nil), faulty(3, "trap"))
		const want = "short 00:00:00 3 trap"
		f.expect("never seen running", round(short), want)
		time.Sleep(faultLifetime - time.Hour)
		f.restart()
		f.expect("after a restart, without the job", nil, want)
		f.expect("still listed", round(short), want)
		time.Sleep(time.Hour)
		f.expect("expired", round(short))
		f.restart()
		f.expect("expired, after a restart", round(short))
	})
}

func TestFaultsAreBounded(t *testing.T) {
	runFaultTest(t, func(f *faultTest) {
		var live []throughput.JobHealth
		for n := range maxFaults + 2 {
			live = append(live, f.finished(f.pool.Admit(fmt.Sprint("job", n), nil), faulty(1, "\x1b[2J\u202e\n\xff"+strings.Repeat("x", 1000))))
			time.Sleep(time.Hour)
		}
		live[0].Unhealthy[jobs.AgentID{1}] = faulty(1, "not enrolled")
		example := " 1 ?[2J??" + strings.Repeat("x", maxDetail-9)
		for range 2 {
			f.expect("many jobs", live, "job4 04:00:00"+example, "job3 03:00:00"+example, "job2 02:00:00"+example)
		}
		if len(f.entries) != 1 {
			f.t.Errorf("a steward's list added a machine: %v", f.entries)
		}
	})
}
