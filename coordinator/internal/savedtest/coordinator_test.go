package savedtest

import (
	"crypto/ed25519"
	"encoding/hex"
	"fmt"
	"maps"
	"math"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/rpc"
	"idlegrid/coordinator/internal/audit"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/jobs/ledger"
	gridv1 "idlegrid/proto/grid/v1"
)

// checkCoordinator checks what the coordinator knows before any agent runs.
func (g *grid) checkCoordinator() {
	g.checkStoredJobs("coordinator", g.coordinator.Node().Store)
	g.checkRegister()
	g.checkAccounts()
	if g.number >= hasBackup {
		g.expectAudited("token_create "+savedUser+" carol", "enrol alice", "revoke "+savedUser+" bob", "group_add olivia finance")
	}
}

// asAdministrator returns the connection that the commands of gridcoordinator use.
func (g *grid) asAdministrator() grpc.ClientConnInterface {
	n := g.coordinator.Node()
	conn, err := n.Dialer.Conn(n.Address(), n.ID())
	must(g.t, err)
	return conn
}

func (g *grid) checkRegister() {
	reply, err := gridv1.NewTokensClient(g.asAdministrator()).Keys(g.t.Context(), &gridv1.KeyListRequest{})
	must(g.t, err)
	got := map[string]string{}
	for _, k := range reply.GetKeys() {
		got[hex.EncodeToString(k.GetId())] = fmt.Sprint(k.GetEntry().GetRole(), ",", k.GetEntry().GetOwner(), ",", k.GetHost(), ",", k.GetState())
	}
	host := savedHost
	if g.number < hasTokenList {
		host = ""
	}
	want := map[string]string{
		g.Keys["agent1"]: "ROLE_AGENT,," + host + ",active",
		g.Keys["agent2"]: "ROLE_AGENT,," + host + ",active",
		g.Keys["alice"]:  "ROLE_SUBMITTER,alice,,active",
		g.Keys["olivia"]: "ROLE_OPERATOR,olivia,,active",
		g.Keys["bob"]:    "ROLE_SUBMITTER,bob,,revoked",
	}
	if !maps.Equal(got, want) {
		g.t.Errorf("the register has the keys\n%v, want\n%v", got, want)
	}
}

func (g *grid) checkAccounts() {
	var spent ledger.Spend
	for _, hour := range g.coordinator.Accounts().Job(g.jobID("finished")) {
		spent.Add(hour.Spend)
	}
	hours := float64(spent.CPU[ledger.UsefulCPU]) / float64(time.Hour.Microseconds())
	if spent.Runs[ledger.UsefulCPU] != 4 || g.AccountedHours <= 0 || math.Abs(hours/g.AccountedHours-1) > 1e-6 {
		g.t.Errorf("the finished job's account has %+v, want 4 useful runs with %g hours", spent, g.AccountedHours)
	}
}

// expectAudited checks that the audit log has each event once. An event is its kind, followed by the names in it.
func (g *grid) expectAudited(want ...string) {
	g.t.Helper()
	counts := map[string]int{}
	for e, err := range audit.Read(os.DirFS(g.path("coordinator")), audit.Filter{}) {
		must(g.t, err)
		counts[strings.Join(strings.Fields(fmt.Sprintln(e.Kind, e.By.Owner, e.By.User, e.Target.Owner, e.Job.Name, e.Group)), " ")]++
	}
	for _, event := range want {
		if counts[event] != 1 {
			g.t.Errorf("the audit log must have %q once, and has %v", event, counts)
		}
	}
}

// checkHistory checks that the upgrade has neither lost nor repeated events and CPU time. The jobs of a release without an audit
// log are logged from their records.
func (g *grid) checkHistory() {
	time.Sleep(10 * time.Minute) // The coordinator polls the stewards.
	g.expectAudited("submit alice finished", "submit alice half", "cancel alice cancelled", "seal alice sealed",
		"ran alice finished", "ran alice half")
	g.checkAccounts()
}

func (g *grid) checkGroup(suspended bool) {
	client, err := gridclient.Open(g.t.Context(), gridclient.Options{Login: g.path("olivia"), Dial: g.network.Host(submitterIP).Dial})
	must(g.t, err)
	groups, err := client.Groups(g.t.Context(), "")
	must(g.t, client.Close())
	must(g.t, err)
	if len(groups) != 1 {
		g.t.Fatalf("want one group, got %v", groups)
	}
	if got := groups[0]; got.GetName() != "finance" || len(got.GetMachines()) != 2 || len(got.GetSubmitters()) != 1 || got.GetSuspended() != suspended {
		g.t.Errorf("want the group finance with two machines, one submitter and suspended=%t, got %v", suspended, got)
	}
}

func (g *grid) checkTokens() {
	g.expectRefusal("used", "used already")
	if g.number >= hasTokenList {
		g.expectRefusal("revoked", "revoked")
	}
	if err := g.redeem("unused"); err != nil {
		g.t.Errorf("the unused token is refused: %v", err)
	}
}

func (g *grid) expectRefusal(token, reason string) {
	g.t.Helper()
	if err := g.redeem(token); err == nil || !strings.Contains(err.Error(), reason) {
		g.t.Errorf("the %s token gives %v, want a refusal with %q", token, err, reason)
	}
}

// redeem enrols a new key with one of the saved tokens.
func (g *grid) redeem(name string) error {
	token, err := identity.ParseToken(g.Tokens[name])
	must(g.t, err)
	_, key, err := ed25519.GenerateKey(nil)
	must(g.t, err)
	request, err := identity.Request(key)
	must(g.t, err)
	dialer := rpc.NewDialer(rpc.DialOptions{Pin: token.Root, Dial: g.network.Host(submitterIP).Dial})
	defer dialer.Close()
	conn, err := dialer.Conn(g.Addresses["coordinator"], g.coordinator.Node().ID())
	must(g.t, err)
	_, err = gridv1.NewCoordinatorClient(conn).Enrol(g.t.Context(), &gridv1.EnrolRequest{Token: g.Tokens[name], Csr: request})
	return err
}
