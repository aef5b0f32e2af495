package gridtest_test

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/deliver"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
)

func keptTwoWeeks(m *manifest.Manifest) { m.Expires = m.Created.Add(14 * day) }

func endJob(g *gridtest.Grid, j *gridtest.Job, typ string) {
	g.Coordinator.Give(word(j, typ, g.User))
	j.Stewards(jobs.ShardID{Job: j.ID})[0].Give(word(j, typ, g.User))
}

// awaitArchived waits until all peers that are on have archived the jobs.
func awaitArchived(g *gridtest.Grid, list ...*gridtest.Job) {
	g.T.Helper()
	for _, m := range append(g.On(), g.Coordinator) {
		for _, j := range list {
			g.Eventually(15*time.Minute, "a job is archived on "+m.IP, func() bool { return testenv.Must(m.Node().Store.Query().Tally(j.ID)) != nil })
		}
	}
}

// replaceAgents stops all agents, and starts three that know nothing. It returns the stopped ones.
func replaceAgents(g *gridtest.Grid) []*gridtest.Machine {
	old := g.On()
	for _, m := range old {
		m.Stop()
	}
	for range 3 {
		g.Add(peer.AlwaysOn).Start()
	}
	time.Sleep(2 * time.Minute) // Until then, some peers may count a stopped agent among the three.
	g.AwaitPool(3)
	return old
}

func TestP7TotalsAndStatusOutliveAllStewards(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(10 * time.Second))
		j := g.Submit(12)
		j.Await(time.Hour)
		endJob(g, j, record.TypeSeal)
		awaitArchived(g, j)
		spent := g.Spent(g.User.Identity.ID())
		keepers := replaceAgents(g)
		awaitArchived(g, j)
		g.Coordinator.Stop()
		g.Coordinator.Wipe(keys...)
		g.Coordinator.Join = []string{g.On()[0].Node().Address()}
		g.Coordinator.Start()
		awaitArchived(g, j)
		g.AwaitPool(3)
		if got := g.Spent(g.User.Identity.ID()); got != spent || got.CPU[ledger.UsefulCPU] != 120e6 {
			t.Errorf("the restored coordinator has %v, expected %v", got, spent)
		}
		asSubmitter(g, j, func(c *gridclient.Client, job records.Job) error {
			if s := c.Progress.Status(g.T.Context(), job); s.State != progress.StateSealed || s.Accepted != 12 || s.CPU != 120 {
				t.Errorf("status: %+v", s)
			}
			conn, err := g.User.Conn(g.On()[0])
			if err != nil {
				return err
			}
			pulled := c.Jobs.Store.Pull(g.T.Context(), conn, records.Scope{Shard: jobs.ShardID{Job: j.ID}, Reports: true})
			for _, err := range []error{c.Progress.PullUnits(g.T.Context(), job, 0, 12), pulled} {
				if jobs.KindOf(err) != jobs.Unavailable || !strings.Contains(err.Error(), "out of reach") {
					t.Errorf("reading units without keepers: %v", err)
				}
			}
			return nil
		})
		newcomers, reports := g.On(), records.Scope{Shard: jobs.ShardID{Job: j.ID}, Reports: true}
		for _, m := range keepers {
			m.Start()
			m.Node().Drain("test", "it must not be a steward")
		}
		time.Sleep(3 * time.Minute)
		for _, m := range newcomers {
			if n := len(testenv.Must(m.Node().Store.Query().IDs(reports))); n > 0 {
				t.Errorf("%d reports were handed over", n)
			}
		}
		expectAllUnitsAccepted(g, j)
	})
}

func expectAllUnitsAccepted(g *gridtest.Grid, j *gridtest.Job) {
	asSubmitter(g, j, func(c *gridclient.Client, job records.Job) error {
		return c.Progress.EachOwnUnit(g.T.Context(), job, func(number uint64, u ledger.Unit) {
			if u.Status != ledger.Accepted {
				g.T.Errorf("unit %d is %s", number, u.Status)
			}
		})
	})
}

// The first agents go home with their reports. Others repeat the units, and the job is archived without the first runs.
func TestLateReportsOfAnArchivedJobCount(t *testing.T) {
	gridtest.Long(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(10 * time.Second))
		j := g.Submit(12, func(m *manifest.Manifest) { m.Expires = m.Created.Add(2 * time.Hour) })
		j.Await(time.Hour)
		late := replaceAgents(g)
		j.Await(time.Hour)
		endJob(g, j, record.TypeSeal)
		awaitArchived(g, j)
		counted := func() int {
			runs := g.Spent(g.User.Identity.ID()).Runs
			return int(runs[ledger.UsefulCPU] + runs[ledger.RepeatedCPU])
		}
		want := 12 + j.Truth().Twice
		if counted() > want-12 {
			g.T.Fatalf("%d of %d runs are counted already", counted(), want)
		}
		for _, m := range late {
			m.Start()
		}
		g.Eventually(time.Hour, "all runs are counted", func() bool { return counted() == want })
		time.Sleep(time.Until(j.Manifest.Expires) - time.Minute)
		for _, m := range g.On() {
			if shards, err := m.Node().Store.Mismatches(); err != nil || len(shards) > 0 || len(m.Node().Blobs.List()) > 0 {
				t.Errorf("%s has late reports of %v, and %d blobs; %v", m.IP, shards, len(m.Node().Blobs.List()), err)
			}
		}
		time.Sleep(3 * time.Minute)
		if _, units := auditedRuns(g, j); int(units) != want || g.Spent(g.User.Identity.ID()).CPU[ledger.UsefulCPU] != 120e6 {
			t.Errorf("the audit log has %d of %d runs, and the accounts %v", units, want, g.Spent(g.User.Identity.ID()))
		}
	})
}

func TestP7PartialTallyHealsWithoutItsKeepers(t *testing.T) {
	gridtest.Long(t)
	gridtest.Run(t, 5, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(10 * time.Second))
		j := g.Submit(100)
		j.Await(time.Hour)
		others := g.Coordinator.Stewards(j)
		last := slices.DeleteFunc(g.On(), func(m *gridtest.Machine) bool { return slices.Contains(others, m) })
		endJob(g, j, record.TypeSeal)
		for _, m := range others {
			m.Cut()
		}
		awaitArchived(g, j)
		isExact := func() bool { return g.Spent(g.User.Identity.ID()).CPU[ledger.UsefulCPU] == 1000e6 }
		if isExact() {
			g.T.Fatal("the tally is complete")
		}
		for _, m := range last {
			m.Cut()
		}
		for _, m := range others {
			m.Start()
		}
		g.Eventually(time.Hour, "the total is exact", isExact)
	})
}

func TestAlwaysOnAgentKeepsArchivedReportsReadable(t *testing.T) {
	gridtest.Long(t)
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		server := g.On()[0]
		g.OwnersAway = true
		for range 6 {
			g.Add(peer.Office).Start()
		}
		g.AwaitPool(7)
		g.Work(gridtest.Takes(10 * time.Second))
		j := g.Submit(40, func(m *manifest.Manifest) {
			for isSteward := true; isSteward; {
				m.Nonce++
				payload, _ := m.Encode() // Submit reports an error.
				stewards := peer.Stewards(jobs.ShardID{Job: jobs.JobID(jobs.DigestOf(payload))}, server.Node().Members())
				isSteward = slices.ContainsFunc(stewards, func(m peer.Member) bool { return m.Class == peer.AlwaysOn })
			}
		})
		j.Await(time.Hour)
		endJob(g, j, record.TypeSeal)
		awaitArchived(g, j)
		time.Sleep(7 * time.Minute)
		for _, m := range g.On()[1:] {
			m.Cut()
		}
		g.AwaitPool(1)
		expectAllUnitsAccepted(g, j)
	})
}

// A new PC must not take a cancelled job from another returning PC for runnable while its archive is still arriving.
func TestI10StaleJobIsCheckedDuringTheCatchUp(t *testing.T) {
	gridtest.Long(t)
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(time.Hour))
		j := g.Submit(100, keptTwoWeeks) // It expires last, and so arrives last.
		endJob(g, j, record.TypeCancel)
		newMeteredLaptop(g, 0).addSealedJobs(600)
		time.Sleep(5 * time.Minute)
		pc := g.Add(peer.AlwaysOn)
		g.Net.AddLink(pc.IP+"/32", 20_000)
		pc.Start()
		store := pc.Node().Store
		g.Eventually(time.Minute, "the catch-up has begun", func() bool { return !testenv.Must(store.Query().IsEmpty()) })
		stale, err := g.Coordinator.Node().Store.Get(jobs.Digest(j.ID))
		if err != nil || testenv.Must(store.Query().Keeps(j.ID)) {
			g.T.Fatal("the job has arrived too early, or: ", err)
		}
		pc.Give(stale)
		g.Eventually(15*time.Second, "the job ends", func() bool { return store.Runnable(j.ID) != nil })
		if time.Sleep(time.Minute); j.RanOn(pc) > 0 || len(g.InHand(pc)) > 0 {
			t.Error("a unit has started")
		}
	})
}

func TestI10PCThatReturnsAfterAWeekRevivesNothing(t *testing.T) {
	gridtest.Long(t)
	gridtest.Run(t, 4, func(g *gridtest.Grid) {
		others, pc := g.On(), g.Add(peer.AlwaysOn)
		pc.Start()
		g.AwaitPool(5)
		g.Work(gridtest.Takes(20 * time.Second))
		sealed, cancelled := g.Submit(100, keptTwoWeeks), g.Submit(5000, keptTwoWeeks)
		g.Eventually(10*time.Minute, "the PC has worked on both", func() bool { return sealed.RanOn(pc) > 0 && cancelled.RanOn(pc) > 0 })
		pc.Stop()
		g.AwaitPool(4)
		endJob(g, cancelled, record.TypeCancel)
		missed := g.Submit(3, keptTwoWeeks)
		for _, j := range []*gridtest.Job{sealed, missed} {
			j.Await(time.Hour)
			endJob(g, j, record.TypeSeal)
		}
		awaitArchived(g, sealed, cancelled, missed)
		pause(g, 7*day)
		for _, m := range others {
			m.Start()
		}
		time.Sleep(10 * time.Minute)
		spent, started := g.Spent(g.User.Identity.ID()), g.Started()
		pc.Start()
		time.Sleep(20 * time.Minute)
		if got := g.Spent(g.User.Identity.ID()); got != spent || g.Started() != started || got.Runs[ledger.UsefulCPU] < 104 {
			t.Errorf("%d units have started, and the totals went from %v to %v", g.Started()-started, spent, got)
		}
		for _, m := range g.On() {
			if s := m.Node().Store; len(s.RunnableJobs()) > 0 || len(m.LiveJobs()) != 3 || len(s.UnarchivedJobs()) > 0 {
				t.Errorf("%s has %d jobs: %d runnable, %d not archived", m.IP, len(m.LiveJobs()), len(s.RunnableJobs()), len(s.UnarchivedJobs()))
			}
		}
		next := g.Submit(100)
		if next.Await(time.Hour); next.RanOn(pc) == 0 {
			t.Error("the PC does not work")
		}
	})
}

func TestReturningPCDownloadsEachJobOnce(t *testing.T) {
	gridtest.Long(t)
	for name, c := range map[string]struct {
		archived bool
		most     int64 // bytes for each job
	}{"archived": {true, 2000}, "not archived": {false, 6000}} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 4, func(g *gridtest.Grid) {
				const count = 300
				newMeteredLaptop(g, 0).addSealedJobs(count)
				if c.archived {
					time.Sleep(10 * time.Minute)
				}
				pc := g.Add(peer.AlwaysOn)
				link := g.Net.AddLink(pc.IP+"/32", 0)
				pc.Start()
				g.Eventually(time.Minute, "the PC has all jobs", func() bool { return testenv.Must(pc.Node().Store.Query().Totals()).Jobs == count })
				time.Sleep(10 * time.Second)
				received, _ := link.Bytes()
				if t.Logf("figure: %d bytes for each job", received/count); received/count > c.most {
					t.Errorf("expected at most %d", c.most)
				}
			})
		})
	}
}

// eveningAndMorning stops all agents but two, one after another, starts them again, and returns the bytes of all calls.
func eveningAndMorning(g *gridtest.Grid) int64 {
	before, pcs := g.Traffic(), g.On()[2:]
	for _, change := range []func(*gridtest.Machine){(*gridtest.Machine).Stop, (*gridtest.Machine).Start} {
		for _, m := range pcs {
			change(m)
			time.Sleep(time.Minute)
		}
		time.Sleep(10 * time.Minute)
	}
	return g.Traffic().Minus(before).Calls
}

func TestSealedJobsCostNoTrafficOvernight(t *testing.T) {
	testenv.Nightly(t)
	gridtest.Run(t, 12, func(g *gridtest.Grid) {
		without := eveningAndMorning(g)
		g.Work(gridtest.Takes(5 * time.Second))
		for range 60 {
			j := g.Submit(24)
			j.Await(time.Hour)
			endJob(g, j, record.TypeSeal)
		}
		time.Sleep(5 * time.Minute)
		with := eveningAndMorning(g)
		t.Logf("figure: calls of an evening and morning: %d kB without jobs, %d kB after 60 (%.2f times)", without/1000, with/1000, float64(with)/float64(without))
		if with > 2*without {
			t.Error("expected at most twice as many")
		}
	})
}

func TestSealedResultsComeFromTheFolderWhileTheReportsAreOutOfReach(t *testing.T) {
	gridtest.Long(t)
	for name, archivedFirst := range map[string]bool{"keepers off": true, "empty tally": false} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 3, func(g *gridtest.Grid) {
				j, dir := g.Submit(4), filepath.Join(t.TempDir(), "results")
				fetch := func(o deliver.Options) (output string, err error) {
					asSubmitter(g, j, func(c *gridclient.Client, job records.Job) error {
						var stdout bytes.Buffer
						o.Concat = !o.Follow
						_, err = deliver.Run(g.T.Context(), deliver.Grid{Job: whole(c, job)}, o, deliver.Hooks{Stdout: &stdout, Stderr: io.Discard})
						output = stdout.String()
						return nil
					})
					return output, err
				}
				j.Await(time.Hour)
				want, err := fetch(deliver.Options{Dir: dir})
				if err != nil || want == "" {
					g.T.Fatal(want, err)
				}
				if endJob(g, j, record.TypeSeal); archivedFirst {
					awaitArchived(g, j)
				}
				replaceAgents(g)
				awaitArchived(g, j)
				if _, err := fetch(deliver.Options{Dir: dir, Follow: true, Wait: true}); !errors.Is(err, progress.ErrKeepersOff) {
					t.Errorf("following: %v", err)
				}
				for _, noFolder := range []bool{false, true} {
					if got, err := fetch(deliver.Options{Dir: dir, NoFolder: noFolder}); err != nil || got != want {
						t.Errorf("got %q, %v; expected %q", got, err, want)
					}
					if got, err := fetch(deliver.Options{Dir: dir + "-new", NoFolder: noFolder}); !errors.Is(err, progress.ErrKeepersOff) {
						t.Errorf("without the folder: %q, %v", got, err)
					}
				}
			})
		})
	}
}

func TestI6ArchivesAgreeAfterANetworkSplit(t *testing.T) {
	gridtest.Long(t)
	gridtest.Run(t, 6, func(g *gridtest.Grid) {
		office, branch := []*gridtest.Machine{g.Coordinator, g.Agents[0]}, g.Agents[1:]
		g.Partition(office, branch)
		time.Sleep(3 * time.Minute)
		j := g.Submit(1)
		g.Coordinator.Give(word(j, record.TypeCancel, g.User))
		g.Eventually(10*time.Minute, "the job is archived", func() bool { return testenv.Must(g.Agents[0].Node().Store.Query().Tally(j.ID)) != nil })
		g.Heal()
		g.Eventually(15*time.Minute, "the pool is whole", func() bool {
			return !slices.ContainsFunc(branch, func(m *gridtest.Machine) bool { return len(m.Node().Members()) < 7 })
		})
		time.Sleep(3 * time.Minute)
		for _, m := range branch {
			if testenv.Must(m.Node().Store.Query().Tally(j.ID)) == nil {
				t.Errorf("%s lacks the job", m.IP)
			}
		}
	})
}
