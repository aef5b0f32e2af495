package gridtest_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/node"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

// healTime is how long after the correction of the clocks every machine has a valid certificate, and knows its jobs again.
const healTime = time.Minute

func setClocks(by time.Duration, machines ...*gridtest.Machine) {
	for _, m := range machines {
		m.Skew(by)
	}
}

func wholeOffice(g *gridtest.Grid) []*gridtest.Machine {
	return append(slices.Clone(g.Agents), g.Coordinator)
}

// awaitHealed waits until the machines that are on have certificates that are valid by the right time, see the
// coordinator, and know some jobs again.
func awaitHealed(g *gridtest.Grid, list ...jobs.JobID) {
	g.T.Helper()
	g.Eventually(healTime, "all certificates are valid, and the coordinator and the jobs are back", func() bool {
		return !slices.ContainsFunc(append(g.On(), g.Coordinator), func(m *gridtest.Machine) bool {
			_, seen := m.Node().Coordinator()
			return !seen || !m.Node().Identity().Caller().ValidAt(time.Now()) || slices.ContainsFunc(list, m.Node().Store.Expired)
		})
	})
}

// ageGrid lets so much time pass that certificates can be dated back by months.
func ageGrid(g *gridtest.Grid) {
	agents := g.On()
	for range 2 {
		pause(g, 80*day)
		for _, m := range agents {
			m.Start()
		}
	}
	g.AwaitPool(len(agents))
	g.User = g.NewUser(peer.Submitter, "alice")
}

func TestI9PoolHealsAfterAClockJump(t *testing.T) {
	testenv.Slow(t)
	coordinator := func(g *gridtest.Grid) []*gridtest.Machine { return []*gridtest.Machine{g.Coordinator} }
	onePC := func(g *gridtest.Grid) []*gridtest.Machine { return g.Agents[:1] }
	const briefly, workingDay = 75 * time.Second, 9 * time.Hour
	for name, test := range map[string]struct {
		whose     func(*gridtest.Grid) []*gridtest.Machine
		by, lasts time.Duration
		restarts  bool
	}{
		"all ahead":                    {wholeOffice, 55 * day, briefly, false},
		"all ahead, with restarts":     {wholeOffice, 55 * day, workingDay, true},
		"all a little ahead":           {wholeOffice, 8 * day, 20 * time.Minute, false},
		"all ahead until keys lapse":   {wholeOffice, 400 * day, 20 * time.Minute, false},
		"all ahead of the issuing key": {wholeOffice, 3000 * day, 20 * time.Minute, false},
		"all behind":                   {wholeOffice, -120 * day, briefly, false},
		"all behind, with restarts":    {wholeOffice, -120 * day, workingDay, true},
		"all behind the root":          {wholeOffice, -3000 * day, 20 * time.Minute, false},
		"coordinator ahead":            {coordinator, 55 * day, briefly, false},
		"coordinator ahead, restarts":  {coordinator, 55 * day, workingDay, true},
		"coordinator behind":           {coordinator, -120 * day, 20 * time.Minute, false},
		"one PC ahead":                 {onePC, 55 * day, workingDay, false},
		"one PC a little behind":       {onePC, -5 * day, 20 * time.Minute, false},
		"one PC behind":                {onePC, -120 * day, 20 * time.Minute, true},
	} {
		t.Run(name, func(t *testing.T) {
			if test.lasts == workingDay && !strings.HasPrefix(name, "all ahead") {
				testenv.Nightly(t)
			}
			gridtest.Run(t, 3, func(g *gridtest.Grid) {
				ageGrid(g)
				g.Work(gridtest.Takes(time.Minute))
				j := g.Submit(30, func(m *manifest.Manifest) { m.Expires = m.Created.Add(3 * day) })
				time.Sleep(150 * time.Second)
				var finished []uint64
				for unit := range j.Manifest.Units {
					if len(j.Ran(unit)) > 0 {
						finished = append(finished, unit)
					}
				}
				if len(finished) == 0 || g.Running() == 0 {
					t.Fatalf("%d units have finished and %d run, so the jump would test nothing", len(finished), g.Running())
				}

				wrong := test.whose(g)
				setClocks(test.by, wrong...)
				time.Sleep(test.lasts / 2)
				for _, m := range slices.Backward(wrong) { // The coordinator is first.
					if test.restarts {
						m.Stop()
						m.Start()
					}
				}
				time.Sleep(test.lasts / 2)
				setClocks(0, wrong...)

				awaitHealed(g, j.ID)
				if err := g.Redeem(g.Token(identity.TokenSpec{Grant: identity.Grant{Role: peer.Submitter}})); err != nil {
					t.Errorf("a new token: %v", err)
				}
				next := g.Submit(6)
				g.AwaitPool(3)
				j.Await(15 * time.Minute)
				next.Await(5 * time.Minute)
				j.Complete()
				next.Complete()
				for _, unit := range finished {
					if runs := len(j.Runs(unit)); runs != 1 {
						t.Errorf("unit %d had finished before the jump, and has %d runs", unit, runs)
					}
				}
			})
		})
	}
}

func TestI9AWrongDateKeepsCheckpoints(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(func(u gridtest.Unit) gridtest.Result {
			return gridtest.Result{Takes: time.Hour, Outcome: gridtest.Compute(u.Program, u.Number), Saves: true}
		})
		j := g.Submit(6, func(m *manifest.Manifest) { m.Checkpoint = 5 * time.Minute })
		time.Sleep(42 * time.Minute)
		setClocks(55*day, wholeOffice(g)...)
		time.Sleep(15 * time.Minute)
		g.Agents[0].Stop()
		g.Agents[0].Start()
		time.Sleep(time.Hour)
		if g.Running() > 0 {
			t.Fatal("units of the job run although it looks expired")
		}
		setClocks(0, wholeOffice(g)...)
		j.Await(30 * time.Minute) // They would take an hour from their start.
		j.Complete()
	})
}

// Each day's eight hours count, although no process runs for a day.
func TestI9APCThatRunsEightHoursADayDeletesExpiredJobs(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		j, pc := g.Submit(1), g.Agents[0]
		j.Await(time.Minute)
		pause(g, 10*day)
		pc.Start()
		g.Coordinator.Stop()
		for days := 1; days <= 4; days++ {
			time.Sleep(8 * time.Hour)
			kept, err := pc.Node().Store.Query().Keeps(j.ID)
			if err != nil || kept != (days < 4) || kept != (len(pc.Node().Blobs.List()) > 0) {
				t.Fatalf("after %d working days: the job is kept: %t, with %d blobs; %v", days, kept, len(pc.Node().Blobs.List()), err)
			}
			pc.Stop()
			time.Sleep(16 * time.Hour)
			if days < 4 {
				g.Coordinator.Start() // The certificate may need renewal.
				pc.Start()
				g.Coordinator.Stop()
			}
		}
	})
}

func TestAPCKeepsItsCertificateWhileOnlyTheCoordinatorIsAhead(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		pc := g.Agents[0]
		pause(g, 8*day) // The coordinator renews its own certificate, and the PC's is due.
		time.Sleep(time.Second)
		g.Coordinator.Skew(3 * day)
		pc.Start()
		time.Sleep(time.Minute)
		if who := pc.Node().Identity().Caller(); !who.ValidAt(time.Now()) || pc.Logged("cannot renew the certificate") == 0 {
			t.Errorf("the PC's certificate is valid from %s", who.NotBefore)
		}
	})
}

func TestALoginFromTheFutureIsRenewedUnlessRevoked(t *testing.T) {
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		bob := g.NewUser(peer.Submitter, "bob")
		g.PostdateLogin(g.User, 55*day)
		g.PostdateLogin(bob, 55*day)
		conn, err := g.User.Conn(g.Coordinator)
		if err != nil {
			t.Fatal(err)
		}
		_, listErr := gridv1.NewMembersClient(conn).List(g.T.Context(), &gridv1.ListRequest{})
		_, resignErr := gridv1.NewCoordinatorClient(conn).Resign(g.T.Context(), &gridv1.ResignRequest{})
		for _, err := range []error{listErr, resignErr} {
			if err == nil || !strings.Contains(err.Error(), "is valid from") {
				t.Errorf("a call other than the renewal: %v", err)
			}
		}
		c, err := g.User.Connect()
		if err != nil {
			t.Fatal(err)
		}
		if valid := c.Identity().Caller().ValidAt(time.Now()); c.Close() != nil || !valid {
			t.Error("the login was not renewed")
		}

		if _, _, err := g.Coordinator.Node().Revoke(g.T.Context(), []identity.Revocation{{Key: bob.Identity.ID(), Since: time.Now()}}); err != nil {
			t.Fatal(err)
		}
		if _, err := gridclient.Open(g.T.Context(), bob.Login()); err == nil {
			t.Error("a revoked login was renewed")
		}
	})
}

func coordinatorProblems(g *gridtest.Grid) string {
	g.T.Helper()
	self := g.Coordinator.Node()
	conn, err := self.Dialer.Conn(self.Address(), self.ID())
	if err != nil {
		g.T.Fatal(err)
	}
	reply, err := gridv1.NewControlClient(conn).Status(g.T.Context(), &gridv1.StatusRequest{})
	if err != nil {
		g.T.Fatal(err)
	}
	return strings.Join(reply.GetCoordinator().GetProblems(), "\n")
}

func TestAPCThatNeedsApprovalIsListed(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		pc := g.Agents[0]
		id := pc.Node().ID()
		command := "gridcoordinator approve " + id.Short()
		time.Sleep(time.Minute)
		pause(g, 119*day)
		if problems := coordinatorProblems(g); !strings.Contains(problems, "revoke --absent") || strings.Contains(problems, command) {
			t.Errorf("while the PC is off: %s", problems)
		}
		if err := pc.TryStart(); jobs.KindOf(err) != jobs.Denied {
			t.Fatalf("the PC starts: %v", err)
		}
		if problems := coordinatorProblems(g); strings.Contains(problems, "revoke") || !strings.Contains(problems, command) {
			t.Errorf("while the PC waits: %s", problems)
		}
		if err := node.CheckRenewal(pc.State); err == nil || !strings.Contains(err.Error(), command) {
			t.Errorf("the PC says: %v", err)
		}
		approve(g, id)
		pc.Start()
		g.AwaitPool(1)
		if problems, err := coordinatorProblems(g), node.CheckRenewal(pc.State); strings.Contains(problems, command) || err != nil {
			t.Errorf("after the approval: %s; the PC says: %v", problems, err)
		}
	})
}
