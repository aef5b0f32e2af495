package gridtest_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/audit"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/coordinator/internal/submitter/gridclient/preflight"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

// All simulated machines have the same host name.

// reimage gives a machine an empty disk and a new key, and waits until the pool has noticed.
func reimage(g *gridtest.Grid, m *gridtest.Machine) (old, successor jobs.AgentID) {
	g.T.Helper()
	time.Sleep(5 * time.Second) // The machines check in.
	old = m.Node().ID()
	m.Cut()
	m.Wipe()
	m.Enrol(identity.Grant{Role: peer.Agent, Class: m.Class()})
	m.Start()
	client := inventoryClient(g)
	g.Eventually(5*time.Minute, "the old entry has a successor", func() bool { return len(entryFrom(g, client, old).GetSuccessors()) > 0 })
	return old, m.Node().ID()
}

func replaceMachine(g *gridtest.Grid, old, successor jobs.AgentID) (*gridv1.ReplaceReply, error) {
	conn, err := g.NewUser(peer.Operator, "it").Dialer.Conn(g.Coordinator.Node().Address(), g.Coordinator.Node().ID())
	if err != nil {
		return nil, err
	}
	return gridv1.NewLifecycleClient(conn).Replace(g.T.Context(), &gridv1.ReplaceRequest{Old: old[:], Successor: successor[:]})
}

func revokeAbsent(g *gridtest.Grid, absence time.Duration, dryRun bool) (ids []jobs.AgentID, err error) {
	self := g.Coordinator.Node()
	conn, err := self.Dialer.Conn(self.Address(), self.ID())
	if err != nil {
		return nil, err
	}
	reply, err := gridv1.NewLifecycleClient(conn).RevokeAbsent(g.T.Context(), &gridv1.RevokeAbsentRequest{Seconds: int64(absence.Seconds()), DryRun: dryRun})
	for _, m := range reply.GetMachines() {
		ids = append(ids, jobs.AgentID(m.GetId()))
	}
	return ids, err
}

func groupWarnings(g *gridtest.Grid) (text string) {
	g.T.Helper()
	withClient(g, g.User, func(ctx context.Context, c *gridclient.Client) error {
		groups, err := c.Groups(ctx, "")
		for _, group := range groups {
			text += strings.Join(preflight.GroupWarnings(group), "\n")
		}
		return err
	})
	return text
}

func expectProblem(t *testing.T, g *gridtest.Grid, want string) {
	g.T.Helper()
	if problems := strings.Join(statusOf(t, g.Coordinator).GetCoordinator().GetProblems(), "\n"); !strings.Contains(problems, want) {
		g.T.Errorf("the coordinator's status lacks %q:\n%s", want, problems)
	}
}

func TestReplaceKeepsResultsAndStrandsTheRest(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 4, func(g *gridtest.Grid) {
		pc, bystander := g.Agents[0], g.Agents[1].Node().ID()
		g.Work(gridtest.Takes(time.Second))
		changeGroup(g, true, pc)
		finished := submitToGroup(g, 4)
		finished.Await(time.Minute)
		g.Work(gridtest.Takes(time.Hour))
		unfinished := submitToGroup(g, 4)
		old, successor := reimage(g, pc)
		g.Coordinator.Stop()
		g.Coordinator.Start()
		g.AwaitPool(4)
		time.Sleep(time.Minute)

		if warnings := groupWarnings(g); !strings.Contains(warnings, "gridctl replace "+old.Short()+" "+successor.Short()) {
			t.Errorf("the group's warnings: %s", warnings)
		}
		expectProblem(t, g, "gridctl replace "+old.Short()+" "+successor.Short())
		self := pc.Node()
		conn, err := self.Dialer.Conn(g.Coordinator.Node().Address(), g.Coordinator.Node().ID())
		if err == nil {
			_, err = gridv1.NewLifecycleClient(conn).Replace(g.T.Context(), &gridv1.ReplaceRequest{Old: old[:], Successor: successor[:]})
		}
		if jobs.KindOf(err) != jobs.Denied {
			t.Errorf("the PC replaces its old entry by itself: %v", err)
		}
		if _, err := replaceMachine(g, old, bystander); jobs.KindOf(err) != jobs.Invalid {
			t.Errorf("a machine that ran beside the old one replaces it: %v", err)
		}
		started := g.Started()
		reply, err := replaceMachine(g, old, successor)
		if err != nil || !slices.Equal(reply.GetGroups(), []string{"hr"}) || len(reply.GetStrandedJobs()) != 1 || jobs.JobID(reply.GetStrandedJobs()[0]) != unfinished.ID {
			t.Fatalf("replace: %v, %v", reply, err)
		}
		expectKeyState(g, old, "left")
		for kind, id := range map[audit.Kind]jobs.AgentID{audit.GroupAdd: successor, audit.GroupRemove: old, audit.Revoke: old} {
			if !slices.ContainsFunc(audited(g, audit.Filter{}), func(e audit.Event) bool {
				return e.Kind == kind && e.By.Owner == "it" && (e.Target.Key == id.String() || len(e.Members) == 1 && e.Members[0].Key == id.String())
			}) {
				t.Errorf("the audit log lacks %s of %s", kind, id.Short())
			}
		}
		time.Sleep(5 * time.Minute)
		for j, want := range map[*gridtest.Job]string{finished: progress.StateDone, unfinished: progress.StateHeld} {
			asSubmitter(g, j, func(c *gridclient.Client, job records.Job) error {
				if s := c.Progress.Status(g.T.Context(), job); s.State != want || !s.Over() || s.Stranded != (j == unfinished) {
					t.Errorf("status %+v, want %s", s, want)
				}
				return nil
			})
		}
		if g.Started() != started || groupWarnings(g) != "" {
			t.Errorf("%d more units started; warnings: %s", g.Started()-started, groupWarnings(g))
		}
	})
}

// The first PC goes off before its regular check-in would have shown that both exist.
func TestMachinesThatShareANameDoNotSucceedEachOther(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		time.Sleep(time.Minute)
		first, second := g.Agents[0], g.Add(peer.AlwaysOn)
		second.Start()
		g.AwaitPool(2)
		time.Sleep(5 * time.Second)
		id := first.Node().ID()
		first.Stop()
		time.Sleep(2 * peer.CheckInEvery)
		if m := inventoryEntry(g, id); m.GetOn() || len(m.GetSuccessors()) > 0 {
			t.Errorf("entry: %v", m)
		}
	})
}

func TestRenamedMachineSucceedsNoOther(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		time.Sleep(5 * time.Second)
		checkIn := func(m *gridtest.Machine, host string) {
			if _, err := m.Node().SendCheckIn(g.T.Context(), &gridv1.CheckInRequest{Details: &gridv1.MachineDetails{Host: host}}); err != nil {
				t.Fatal(err)
			}
		}
		checkIn(g.Agents[0], "finance-pc")
		id := g.Agents[0].Node().ID()
		g.Agents[0].Stop()
		time.Sleep(time.Minute)
		checkIn(g.Agents[1], "finance-pc")
		checkIn(g.Agents[1], "finance-pc")
		if m := inventoryEntry(g, id); m.GetOn() || len(m.GetEntry().GetNamesakes()) != 1 || len(m.GetSuccessors()) > 0 {
			t.Errorf("entry: %v", m)
		}
	})
}

func TestRevokeAbsent(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		scrapped, onHoliday, server := g.Agents[0], g.Agents[1], g.Agents[2]
		id := scrapped.Node().ID()
		changeGroup(g, true, scrapped)
		expect := func(absence time.Duration, dryRun bool, want ...jobs.AgentID) {
			t.Helper()
			if got, err := revokeAbsent(g, absence, dryRun); err != nil || !slices.Equal(got, want) {
				t.Errorf("absent for %s: %v, %v, want %v", absence, got, err, want)
			}
		}
		pause(g, 20*day)
		onHoliday.Start()
		g.AwaitPool(1)
		expect(30*day, false)
		pause(g, 29*day)
		server.Start()
		g.AwaitPool(1)

		if warnings := groupWarnings(g); !strings.Contains(warnings, "all machines of group hr are gone") {
			t.Errorf("the group's warnings: %s", warnings)
		}
		expectProblem(t, g, "1 machine off for more than 30 days")
		if _, err := revokeAbsent(g, 29*day, false); jobs.KindOf(err) != jobs.Invalid {
			t.Errorf("a short absence: %v", err)
		}
		expect(50*day, false)
		expect(30*day, true, id)
		expectKeyState(g, id, "active")
		expect(30*day, false, id)
		expectKeyState(g, id, "left")
		expect(30*day, false)
		onHoliday.Start()
		g.AwaitPool(2)
	})
}

func TestNightSleepingPCIsNotReplacedByANamesake(t *testing.T) {
	runNight(t, func(t *testing.T, o *nightOffice) {
		sleeper := o.addPC(peer.Office, homeSubnet, wakePolicy)
		id := sleeper.Node().ID()
		o.goHome(0)
		namesake := o.Add(peer.AlwaysOn)
		namesake.Start()
		time.Sleep(time.Minute)
		if m := inventoryEntry(o.Grid, id); m.GetOn() || len(m.GetSuccessors()) > 0 {
			t.Errorf("entry: %v", m)
		}
		if _, err := replaceMachine(o.Grid, id, namesake.Node().ID()); jobs.KindOf(err) != jobs.Invalid {
			t.Errorf("replace: %v", err)
		}
	})
}

func TestNightRevokingAGhostRerunsNoFinishedUnit(t *testing.T) {
	testenv.Slow(t)
	runNight(t, func(t *testing.T, o *nightOffice) {
		ghosts := []jobs.KeyID{o.Identity(identity.Grant{Role: peer.Agent, Class: peer.Office}).ID(), o.Identity(identity.Grant{Role: peer.Agent, Class: peer.Office}).ID()}
		o.addPCs(3, homeSubnet, wakePolicy)
		o.goHome(0)
		j := o.submit(6, 3*time.Minute)
		o.awaitRuns(j, 15*time.Minute)
		o.awaitAllAsleep(5 * time.Minute)
		started := o.Started()
		revoke(o.Grid, &gridv1.RevokeRequest{Key: ghosts[0].String(), Left: true})
		revoke(o.Grid, &gridv1.RevokeRequest{Key: ghosts[1].String()})
		if s := o.status(j); s.Accepted != 6 {
			t.Errorf("finished units count as open: %+v", s)
		}
		o.Add(peer.AlwaysOn).Start() // It has none of the reports.
		time.Sleep(10 * time.Minute)
		j.Complete()
		if more := o.Started() - started; more > 0 {
			t.Errorf("%d finished units ran again", more)
		}
	})
}

func TestClearedFaultReturnsOnlyWithALaterJob(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		broken := g.Agents[0]
		id := broken.Node().ID()
		g.Work(func(u gridtest.Unit) gridtest.Result {
			if u.On == broken {
				return gridtest.Result{Takes: time.Millisecond, Failure: jobs.Failure{Kind: jobs.FailureExit, Text: "exit code 127"}}
			}
			return gridtest.Takes(10 * time.Second)(u)
		})
		client := inventoryClient(g)
		isFaulty := func() bool { return len(entryFrom(g, client, id).GetEntry().GetFaults()) > 0 }
		earlier := g.Submit(80)
		g.Eventually(2*time.Minute, "the agent is marked", isFaulty)
		if reply, err := client.ClearFaults(g.T.Context(), &gridv1.ClearFaultsRequest{Id: id[:]}); err != nil || reply.GetCleared() != 1 {
			t.Fatalf("clear: %v, %v", reply, err)
		}
		earlier.Await(time.Hour)
		if time.Sleep(time.Minute); isFaulty() {
			t.Error("the earlier job has marked the agent again")
		}
		if !slices.ContainsFunc(audited(g, audit.Filter{}), func(e audit.Event) bool { return e.Kind == audit.ClearFaults && e.Target.Key == id.String() }) {
			t.Error("the audit log lacks the event")
		}
		g.Submit(40)
		g.Eventually(3*time.Minute, "a later job marks the agent", isFaulty)
	})
}
