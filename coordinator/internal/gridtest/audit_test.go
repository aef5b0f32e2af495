package gridtest_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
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
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
	"idlegrid/jobs/upload"
	gridv1 "idlegrid/proto/grid/v1"
)

func audited(g *gridtest.Grid, filter audit.Filter) (events []audit.Event) {
	g.T.Helper()
	for entry, err := range audit.Read(os.DirFS(g.Coordinator.State), filter) {
		if err != nil {
			g.T.Fatal(err)
		}
		events = append(events, entry.Event)
	}
	return events
}

// expectAudited compares the kinds of the events that pass, and who caused them, in any order.
func expectAudited(g *gridtest.Grid, filter audit.Filter, want ...string) {
	g.T.Helper()
	var got []string
	for _, e := range audited(g, filter) {
		got = append(got, strings.TrimSpace(fmt.Sprint(e.Kind, " ", e.By.Owner)))
	}
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		g.T.Errorf("the audit log has %q, want %q", got, want)
	}
}

// auditedRuns returns the machines and the units of a job's last ran event.
func auditedRuns(g *gridtest.Grid, j *gridtest.Job) (machines []string, units uint64) {
	if events := audited(g, audit.Filter{Job: j.ID.String(), Kinds: []audit.Kind{audit.Ran}}); len(events) > 0 {
		for _, m := range events[len(events)-1].Machines {
			machines, units = append(machines, m.Key), units+m.Units
		}
	}
	return machines, units
}

func TestAuditCoversAnOutageOfTheCoordinator(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(10 * time.Second))
		forOperator := *g.Submit(1000, func(m *manifest.Manifest) { m.Name = "cancelled" })
		forOperator.By = g.NewUser(peer.Operator, "olga")
		sealed := g.Submit(60)
		if events := audited(g, audit.Filter{Job: sealed.ID.String()}); len(events) != 1 || events[0].Address != g.User.IP {
			g.T.Errorf("when submit returns, the log has %+v", events)
		}
		g.Coordinator.Stop()
		sealed.Await(time.Hour)
		changeControl(g, &forOperator, func(c *record.Control) { c.Held = true })
		asSubmitter(g, &forOperator, func(c *gridclient.Client, job records.Job) error {
			_, err := whole(c, job).Cancel(g.T.Context())
			return err
		})
		asSubmitter(g, sealed, func(c *gridclient.Client, job records.Job) error {
			_, err := whole(c, job).Seal(g.T.Context())
			return err
		})
		time.Sleep(3 * time.Hour)
		for range 2 { // The second start repeats nothing.
			g.Coordinator.Start()
			time.Sleep(5 * time.Minute)
			g.Coordinator.Stop()
			expectAudited(g, audit.Filter{Job: "cancelled"}, "submit alice", "control olga", "cancel olga", "ran")
			expectAudited(g, audit.Filter{Job: sealed.ID.String()}, "submit alice", "seal alice", "ran")
		}
		if machines, units := auditedRuns(g, sealed); len(machines) != 3 || units < 60 || units > 66 {
			g.T.Errorf("60 units on 3 agents are logged as %d on %v", units, machines)
		}

		g.Coordinator.Wipe("*.pem", "*.json") // A restored coordinator rebuilds the log of the live jobs.
		g.Coordinator.Start()
		time.Sleep(5 * time.Minute)
		expectAudited(g, audit.Filter{Job: "cancelled"}, "submit alice", "control olga", "cancel olga", "ran")
	})
}

// The log must be the same whenever the PCs were on, so a job gets no line while it runs, and a PC none by itself.
func TestAuditShowsNoPresence(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(time.Minute))
		j := g.Submit(10_000, func(m *manifest.Manifest) { m.Expires = m.Created.Add(time.Hour) })
		pc, key := g.Agents[0], g.Agents[0].Node().ID().String()
		for range 2 {
			time.Sleep(10 * time.Minute)
			pc.Stop()
			time.Sleep(10 * time.Minute)
			pc.Start()
		}
		conn, err := pc.Node().Dialer.Conn(g.Coordinator.Node().Address(), g.Coordinator.Node().ID())
		if err != nil {
			g.T.Fatal(err)
		}
		csr, err := identity.Request(pc.Node().Identity().Key)
		if err == nil {
			_, err = gridv1.NewCoordinatorClient(conn).Renew(g.T.Context(), &gridv1.RenewRequest{Csr: csr})
		}
		if _, refusal := gridv1.NewCoordinatorClient(conn).Renew(g.T.Context(), &gridv1.RenewRequest{}); err != nil || refusal == nil {
			g.T.Fatalf("a valid renewal gives %v, and an invalid one %v", err, refusal)
		}
		pc.Stop()
		expectAudited(g, audit.Filter{}, "start", "submit alice")

		time.Sleep(time.Hour)
		expectAudited(g, audit.Filter{}, "start", "submit alice", "ran")
		if machines, _ := auditedRuns(g, j); len(machines) != 3 || !slices.Contains(machines, key) {
			g.T.Errorf("the expired job ran on %v", machines)
		}
	})
}

func TestAuditOfAJobThatIsNeverSealed(t *testing.T) {
	testenv.Slow(t)
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(5 * time.Second))
		j := g.Submit(30, func(m *manifest.Manifest) { m.Expires = m.Created.Add(time.Hour) })
		j.Await(10 * time.Minute)
		time.Sleep(time.Minute)
		_, first := auditedRuns(g, j)

		stolen := g.Agents[0].Node().ID().String()
		revoke(g, &gridv1.RevokeRequest{Key: stolen, Left: true})
		revoke(g, &gridv1.RevokeRequest{Key: stolen, Reason: "stolen"})
		events := audited(g, audit.Filter{Kinds: []audit.Kind{audit.Revoke}})
		if len(events) != 2 || !events[0].Left || events[1].Left || events[1].By.Role != audit.Administrator || events[1].Target.Key != stolen {
			g.T.Errorf("when revoke returns, the log has %+v", events)
		}
		g.Agents[0].Stop()
		time.Sleep(2 * time.Hour)
		expectAudited(g, audit.Filter{Job: j.ID.String()}, "submit alice", "ran", "ran")
		if machines, last := auditedRuns(g, j); first < 30 || last <= first || !slices.Contains(machines, stolen) {
			g.T.Errorf("%d runs are logged before the revocation, and %d on %v after it", first, last, machines)
		}
	})
}

func TestAuditOfEnrolment(t *testing.T) {
	gridtest.Run(t, 0, func(g *gridtest.Grid) {
		token := g.Token(identity.TokenSpec{Grant: identity.Grant{Role: peer.Submitter, Owner: "bob"}, TTL: time.Hour})
		if first, second := g.Redeem(token), g.Redeem(token); first != nil || second == nil {
			g.T.Fatalf("the token's two uses gave %v and %v", first, second)
		}
		parsed, err := identity.ParseToken(token)
		events := audited(g, audit.Filter{Token: parsed.ID})
		if err != nil || len(events) != 2 {
			g.T.Fatalf("the log has %+v (%v)", events, err)
		}
		if e := events[0]; e.Kind != audit.Enrol || e.By.Owner != "bob" || e.By.Role != "submitter" || len(e.By.Key) != 64 || e.Address != "10.0.3.1" {
			g.T.Errorf("the enrolment is logged as %+v", e)
		}
		revoke(g, &gridv1.RevokeRequest{Token: token})
		expectAudited(g, audit.Filter{Token: parsed.ID}, "enrol bob", "refused", "token_revoke")
		expectAudited(g, audit.Filter{Who: "bob"}, "enrol bob", "revoke")
		if e := events[1]; e.Kind != audit.Refused || e.Address != "10.0.3.2" || !strings.Contains(e.Reason, "used already") {
			g.T.Errorf("the refusal is logged as %+v", e)
		}
	})
}

func TestAuditFindsTheVerificationJobsOfAJob(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		j := g.Submit(3)
		g.Submit(1, func(m *manifest.Manifest) {
			m.Rerun, m.Features = j.Manifest.CheckOf(j.ID, []uint64{1}, nil).Rerun, []string{"rerun"}
		})
		expectAudited(g, audit.Filter{Job: j.ID.String()}, "submit alice", "submit alice")
	})
}

func TestAuditOfMachinesAndGroups(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		pc, operator := g.Agents[0], g.NewUser(peer.Operator, "olga")
		id := pc.Node().ID()
		drain := func(by *gridtest.User, drained bool) error {
			conn, err := by.Conn(g.Coordinator)
			if err == nil {
				_, err = gridv1.NewInventoryClient(conn).Drain(g.T.Context(), &gridv1.DrainRequest{Id: id[:], Drained: drained})
			}
			return err
		}
		time.Sleep(time.Minute)
		changeGroup(g, true, pc)
		j := submitToGroup(g, 2)
		j.Await(10 * time.Minute)
		changeGroup(g, false, pc)
		approve(g, id)
		if err := errors.Join(drain(operator, true), drain(operator, false)); err != nil || drain(g.User, true) == nil {
			g.T.Fatalf("an operator's drain gives %v, or a submitter's has succeeded", err)
		}
		time.Sleep(time.Minute)
		conn, err := pc.Node().Dialer.Conn(g.Coordinator.Node().Address(), g.Coordinator.Node().ID())
		if err == nil {
			_, err = gridv1.NewInventoryClient(conn).CheckIn(g.T.Context(), &gridv1.CheckInRequest{Address: pc.Node().Address(), Left: true})
		}
		if err != nil {
			g.T.Fatal(err)
		}

		var kinds []string
		for _, e := range audited(g, audit.Filter{Who: id.String()}) {
			if kinds = append(kinds, string(e.Kind)); e.Kind == audit.Revoke && e.By.Key != id.String() || e.Kind == audit.Ran && e.Job.Group == "" {
				g.T.Errorf("logged %+v", e)
			}
		}
		if got := strings.Join(kinds, " "); got != "group_add group_remove approve drain undrain ran leave revoke" {
			g.T.Errorf("the machine's events are: %s", got)
		}
		expectAudited(g, audit.Filter{Kinds: []audit.Kind{audit.Drain, audit.Refused}}, "drain olga", "refused alice")
	})
}

func TestSizeCheckOfAJobWithoutFilesIsNoRefusal(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		withClient(g, g.User, func(ctx context.Context, c *gridclient.Client) error {
			conn, err := g.User.Conn(g.Coordinator)
			if err != nil {
				return err
			}
			// Older clients send an empty request for such a job.
			if _, err := gridv1.NewCoordinatorClient(conn).Submit(ctx, &gridv1.SubmitRequest{}); jobs.KindOf(err) != jobs.Invalid {
				t.Errorf("an empty request: %v", err)
			}
			_, err = preflight.CheckSize(ctx, c.Conn, &upload.Recipe{})
			return err
		})
		if events := audited(g, audit.Filter{Kinds: []audit.Kind{audit.Refused}}); len(events) > 0 {
			t.Errorf("logged %+v", events)
		}
	})
}

func TestAuditFailureDoesNotPreventARevocation(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		folder, stolen := filepath.Join(g.Coordinator.State, audit.Folder), jobs.KeyID{1}
		warned := func() bool {
			return strings.Contains(strings.Join(statusOf(t, g.Coordinator).GetCoordinator().GetProblems(), ""), "the audit log cannot be written")
		}
		if err := errors.Join(os.Rename(folder, folder+".moved"), os.WriteFile(folder, nil, 0o600)); err != nil {
			g.T.Fatal(err)
		}
		revoke(g, &gridv1.RevokeRequest{Key: stolen.String()})
		if !g.Agents[0].Node().Revocations().Has(stolen) || !warned() {
			g.T.Errorf("the agents lack the revocation, or status does not warn (%v)", warned())
		}
		if err := os.Remove(folder); err != nil {
			g.T.Fatal(err)
		}
		g.Eventually(time.Minute, "the log is written again", func() bool { return !warned() })
		expectAudited(g, audit.Filter{}, "revoke")
	})
}
