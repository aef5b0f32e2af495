package gridtest_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/agent/executor"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/preflight"
	"idlegrid/coordinator/internal/submitter/gridclient/submitting"
	userjob "idlegrid/coordinator/internal/submitter/job"
	"idlegrid/jobs"
	"idlegrid/jobs/confidential"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
	"idlegrid/jobs/upload"
	gridv1 "idlegrid/proto/grid/v1"
)

// withClient calls use with a user's connection. An error fails the test.
func withClient(g *gridtest.Grid, u *gridtest.User, use func(context.Context, *gridclient.Client) error) {
	g.T.Helper()
	c, err := u.Connect()
	if err == nil {
		err = errors.Join(use(g.T.Context(), c), c.Close())
	}
	if err != nil {
		g.T.Fatal(err)
	}
}

// changeGroup adds the machines and the grid's user to the group "hr" and confirms it, or removes the machines.
func changeGroup(g *gridtest.Grid, add bool, machines ...*gridtest.Machine) (state *gridv1.GroupState) {
	g.T.Helper()
	time.Sleep(5 * time.Second) // The machines check in.
	change := &gridv1.GroupChange{Name: "hr", Confirm: add}
	for _, m := range machines {
		id := m.Node().ID()
		change.Machines = append(change.Machines, id[:])
	}
	withClient(g, g.NewUser(peer.Operator, "it"), func(ctx context.Context, c *gridclient.Client) (err error) {
		method := gridv1.GroupsClient.Remove
		if add {
			method, change.Submitters = gridv1.GroupsClient.Add, []string{g.User.Identity.ID().String()}
		}
		state, err = c.AskCoordinator(ctx, "a group", gridv1.NewGroupsClient, method, change)
		return err
	})
	return state
}

// submitToGroup submits a confidential job to the group "hr".
func submitToGroup(g *gridtest.Grid, units uint64, change ...func(*manifest.Manifest)) (j *gridtest.Job) {
	g.T.Helper()
	m, program := g.User.NewManifest(units, change...)
	m.Group, m.Features = &manifest.Group{Name: "hr"}, []string{"confidential"}
	withClient(g, g.User, func(ctx context.Context, c *gridclient.Client) error {
		payload, err := m.Encode()
		if err != nil {
			return err
		}
		group, err := preflight.GroupOf(ctx, c.Conn, m)
		if err != nil {
			return err
		}
		s, err := c.Submitter.ForSubmission(ctx, &upload.Build{Manifest: m, Payload: payload, Files: []upload.File{program}}, group)
		if err == nil {
			_, err = c.Submitter.Submit(ctx, s.Payload, submitting.SourcesOf(s.Build), submitting.Options{})
			j = g.User.Submitted(s.ID(), m)
		}
		return err
	})
	return j
}

func TestGroupsJobRunsOnlyOnItsMachines(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 50, func(g *gridtest.Grid) { // more than a steward wakes for a small job
		g.Work(gridtest.Takes(time.Second))
		members := g.Agents[7:9]
		changeGroup(g, true, members...)
		for range 4 {
			j := submitToGroup(g, 4)
			g.Eventually(2*time.Second, "both members are woken", func() bool { return j.RanOn(members[0]) > 0 && j.RanOn(members[1]) > 0 })
			j.Await(3 * time.Second) // Most holders know nothing of the job until a member brings its results.
			j.Expect(j.Outcomes())
			if ran := j.RanOn(members[0]) + j.RanOn(members[1]); ran != 4 {
				t.Errorf("the members ran %d units", ran)
			}
		}
		if g.Started() != 16 {
			t.Errorf("%d units started", g.Started())
		}
	})
}

func TestOutsiderCanNeitherLeaseNorReport(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(time.Hour))
		changeGroup(g, true, g.Agents[0])
		j := submitToGroup(g, 20)
		v := g.AddVillain(func(*gridtest.Villain) gridtest.Services { return gridtest.Services{} })
		f := &forger{g: g, v: v, j: j}
		f.refusedByAll("a report from outside", "not in group hr", f.forge(func(*record.Report) {}))
		for _, m := range g.Agents {
			request := &gridv1.ExchangeRequest{Shard: records.ShardToProto(jobs.ShardID{Job: j.ID}), Slots: 5}
			if _, err := gridv1.NewStewardClient(v.Conn(m)).Exchange(g.T.Context(), request); jobs.KindOf(err) != jobs.Denied {
				t.Errorf("%s answers %v", m.IP, err)
			}
		}
	})
}

func TestConfidentialFailuresCountSoonAndOnlyTheSubmitterReadsThem(t *testing.T) {
	gridtest.Run(t, 6, func(g *gridtest.Grid) {
		g.Work(func(gridtest.Unit) gridtest.Result {
			return gridtest.Result{Takes: time.Second, Failure: jobs.Failure{Kind: jobs.FailureExit, Text: "salary of 90,000"}}
		})
		changeGroup(g, true, g.Agents[:2]...)
		j := submitToGroup(g, 1)
		time.Sleep(20 * time.Second) // The stewards would wait a minute for the other agents to try.
		for user, want := range map[*gridtest.User]string{g.User: "salary of 90,000", g.NewUser(peer.Operator, "it"): confidential.HiddenText} {
			withClient(g, user, func(ctx context.Context, c *gridclient.Client) error {
				job, err := c.Jobs.FindJob(ctx, j.ID.String())
				if err != nil {
					return err
				}
				return c.Progress.EachOwnUnit(ctx, job, func(_ uint64, u ledger.Unit) {
					if u.Status != ledger.Failed || u.Failure.Text != want {
						t.Errorf("the unit is %s with %q, want %q", u.Status, u.Failure.Text, want)
					}
				})
			})
		}

		// A retry has the job's key, so it is admitted with the job's machines.
		if state := changeGroup(g, false, g.Agents[0]); !slices.ContainsFunc(state.GetExposedJobs(), func(id []byte) bool { return bytes.Equal(id, j.ID[:]) }) {
			t.Errorf("removing a machine does not name the job: %v", state)
		}
		g.Work(gridtest.Takes(time.Second))
		withClient(g, g.User, func(ctx context.Context, c *gridclient.Client) error {
			job, err := c.Jobs.FindJob(ctx, j.ID.String())
			if err == nil {
				_, err = whole(c, job).Retry(ctx, userjob.Limits{})
			}
			return err
		})
		time.Sleep(20 * time.Second)
		j.Expect(j.Outcomes())
	})
}

func TestConfidentialUnitResumesOnAnotherMember(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 6, func(g *gridtest.Grid) {
		g.Work(saves(10 * time.Minute))
		changeGroup(g, true, g.Agents[:3]...)
		j := submitToGroup(g, 1, saved)
		g.Coordinator.Stop()
		for _, saved := range []time.Duration{3 * every, 6 * every} {
			time.Sleep(3*every + 10*time.Second)
			before := len(j.Runs(0))
			running(t, j, 0).On.Cut()
			if run, _ := goesOn(g, j, before, 2*time.Minute); run.From < saved {
				t.Errorf("the unit resumes at %v, want %v", run.From, saved)
			}
		}
		j.Await(6 * time.Minute)
		j.Expect(j.Outcomes())
	})
}

func TestLargeConfidentialResults(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		large := []byte(strings.Repeat("row\n", 3<<20)) // It is encrypted through a file, and decrypted as it is read.
		g.Work(func(gridtest.Unit) gridtest.Result {
			return gridtest.Result{Takes: time.Second, Outcome: record.Outcome{Stdout: large}}
		})
		changeGroup(g, true, g.Agents[0])
		j := submitToGroup(g, 1)
		j.Await(time.Minute)
		if got := j.Outcomes()[0].Stdout; !bytes.Equal(got, large) {
			t.Errorf("got %d bytes", len(got))
		}
	})
}

func TestRestoredSnapshotSuspendsGroups(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(time.Second))
		changeGroup(g, true, g.Agents[:2]...)
		restore := g.Coordinator.Snapshot()
		changeGroup(g, false, g.Agents[0])
		g.Coordinator.Stop()
		restore()
		g.Coordinator.Start()
		g.AwaitPool(3)
		withClient(g, g.User, func(ctx context.Context, c *gridclient.Client) error {
			if groups, err := c.Groups(ctx, "hr"); err == nil || !strings.Contains(err.Error(), "suspended") {
				t.Errorf("a job would be encrypted for %v, %v", groups, err)
			}
			return nil
		})
		if state := changeGroup(g, false, g.Agents[0]); !state.GetSuspended() {
			t.Error("a removal confirms the group")
		}
		changeGroup(g, true)
		submitToGroup(g, 1).Await(time.Minute)
	})
}

func TestRetriedPackIsEncryptedOnce(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 12, func(g *gridtest.Grid) {
		const size = 1 << 20
		g.Work(func(gridtest.Unit) gridtest.Result {
			return gridtest.Result{Takes: 10 * time.Second, Outcome: record.Outcome{Stdout: make([]byte, size)}}
		})
		changeGroup(g, true, g.Agents[0])
		j := submitToGroup(g, 1)
		time.Sleep(5 * time.Second)
		for _, err := range []error{errors.New("the disk is broken"), nil} { // The holders refuse the pack for a while.
			for _, m := range g.Agents[1:] {
				m.Fill(err)
			}
			time.Sleep(50 * time.Second)
		}
		j.Await(10 * time.Minute)
		if used := g.Agents[0].Node().Blobs.Usage().Bytes; used > 3*size/2 {
			t.Errorf("the member stores %d bytes", used)
		}
	})
}

func TestIdleMemberRemovesDecryptedFilesAndLoadsThemAgain(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		var decrypted atomic.Pointer[string]
		g.Prepare(func(p *executor.Program) error {
			decrypted.Store(&p.Path)
			return nil
		})
		g.Work(gridtest.Takes(5 * time.Minute))
		changeGroup(g, true, g.Agents[0])
		j := submitToGroup(g, 3)
		time.Sleep(4 * time.Minute)
		if _, err := os.Stat(*decrypted.Load()); err != nil {
			t.Errorf("while a unit runs: %v", err)
		}
		changeControl(g, j, func(c *record.Control) { c.Held = true })
		time.Sleep(5 * time.Minute)
		if _, err := os.Stat(*decrypted.Load()); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("while the job is held: %v", err)
		}
		changeControl(g, j, func(c *record.Control) { c.Held = false })
		j.Await(12 * time.Minute)
		j.Expect(j.Outcomes())
	})
}

func TestPreferredSubmitterGoesFirst(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(time.Second))
		other := g.Submit(10_000)
		time.Sleep(time.Minute)
		g.Agents[0].SetAllotment(agent.Allotment{Slots: 1, Prefers: func(_ jobs.KeyID, name string) bool { return name == "carol" }})
		preferred := g.NewUser(peer.Submitter, "carol").Submit(600) // far more than her fair share
		time.Sleep(20 * time.Second)
		before := other.Accepted()
		time.Sleep(9 * time.Minute)
		if n := other.Accepted() - before; n > 0 {
			t.Errorf("%d units of another submitter ran", n)
		}
		preferred.Await(2 * time.Minute)
		g.Eventually(time.Minute, "the other job resumes", func() bool { return other.Accepted() > before })
	})
}
