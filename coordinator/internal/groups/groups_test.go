package groups

import (
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/identity/identitytest"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

type fixture struct {
	*Service
	t                    *testing.T
	grid                 *identitytest.Grid
	machines             []*gridv1.EnrolledMachine
	operator, alice, bob *identity.Identity
}

type neverRestored struct{}

func (neverRestored) Check(context.Context, time.Time) bool { return true }
func (neverRestored) Record(context.Context)                {}
func (neverRestored) RestoredAt() time.Time                 { return time.Time{} }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newFixture has three machines. The first two and alice are in the group "hr".
func newFixture(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{t: t, grid: identitytest.NewGrid(t)}
	log := slog.New(slog.DiscardHandler)
	store, err := records.Open(records.Options{
		Path: filepath.Join(t.TempDir(), "records.db"), Root: f.grid.Root(), Self: jobs.KeyID{1}, Members: func() []peer.Member { return nil }, Log: log,
	})
	check(t, err)
	t.Cleanup(func() { check(t, store.Close()) })
	f.Service = New(Options{Store: store, Machines: func() []*gridv1.EnrolledMachine { return f.machines }, Restores: neverRestored{}, Log: log})
	f.operator, f.alice, f.bob = f.enrol(peer.Operator, "it"), f.enrol(peer.Submitter, "alice"), f.enrol(peer.Submitter, "bob")
	for _, host := range []string{"a", "b", "c"} {
		id := f.enrol(peer.Agent, "").ID()
		f.machines = append(f.machines, &gridv1.EnrolledMachine{Id: id[:], Entry: &gridv1.MachineEntry{Details: &gridv1.MachineDetails{Host: host}}})
	}
	_, err = f.Add(f.as(f.operator), &gridv1.GroupChange{Name: "hr", Machines: f.ids(0, 1, 0), Submitters: []string{"alice"}})
	check(t, err)
	return f
}

func (f *fixture) enrol(role peer.Role, owner string) *identity.Identity {
	grant := identity.Grant{Role: role, Owner: owner}
	if role == peer.Agent {
		grant.Class = peer.Office
	}
	id := f.grid.Identity(grant)
	check(f.t, f.o.Store.KeepAuthor(id.Chain))
	return id
}

func (f *fixture) as(who *identity.Identity) context.Context {
	return rpc.WithCaller(f.t.Context(), who.Caller())
}

func (f *fixture) ids(machines ...int) (ids [][]byte) {
	for _, i := range machines {
		ids = append(ids, f.machines[i].GetId())
	}
	return ids
}

// visible returns the groups that a person sees, as "group: hosts submitters".
func (f *fixture) visible(who *identity.Identity) string {
	f.t.Helper()
	reply, err := f.List(f.as(who), &gridv1.GroupListRequest{})
	check(f.t, err)
	var words []string
	for _, group := range reply.GetGroups() {
		words = append(words, group.GetName()+":")
		for _, m := range group.GetMachines() {
			words = append(words, m.GetHost())
		}
		words = append(words, group.GetSubmitters()...)
	}
	return strings.Join(words, " ")
}

func (f *fixture) job(group string, machines ...int) *manifest.Manifest {
	m := &manifest.Manifest{Group: &manifest.Group{Name: group, SubmitterKey: []byte{1}}}
	for _, id := range f.ids(machines...) {
		m.Group.Members = append(m.Group.Members, manifest.MemberIDOf(jobs.AgentID(id)))
	}
	return m
}

func TestAdmit(t *testing.T) {
	f := newFixture(t)
	plaintext, rerun := f.job("hr", 0), f.job("hr", 2)
	plaintext.Group.SubmitterKey, rerun.Rerun = nil, &manifest.Rerun{}
	for name, c := range map[string]struct {
		job  *manifest.Manifest
		by   *identity.Identity
		want string
	}{
		"no group":                {&manifest.Manifest{}, f.bob, ""},
		"a submitter":             {f.job("hr", 0, 1), f.alice, ""},
		"her second login":        {f.job("hr", 0, 1), f.enrol(peer.Submitter, "alice"), ""},
		"before a PC was added":   {f.job("hr", 1), f.alice, ""},
		"another submitter":       {f.job("hr", 0, 1), f.bob, "not one of its submitters"},
		"no such group":           {f.job("sales", 0), f.alice, "does not exist"},
		"a PC outside":            {f.job("hr", 0, 2), f.alice, "current machines"},
		"no PC":                   {f.job("hr"), f.alice, "current machines"},
		"not encrypted":           {plaintext, f.alice, "not encrypted"},
		"rerun of an unknown job": {rerun, f.alice, "current machines"},
	} {
		if err := f.Admit(c.job, c.by.Caller()); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestRefusedChangeChangesNothing(t *testing.T) {
	f := newFixture(t)
	aliceID := f.alice.ID()
	type call func(context.Context, *gridv1.GroupChange) (*gridv1.GroupState, error)
	for name, c := range map[string]struct {
		call   call
		by     *identity.Identity
		change *gridv1.GroupChange
		want   jobs.ErrorKind
	}{
		"a PC adds itself":     {f.Add, f.enrol(peer.Agent, ""), &gridv1.GroupChange{Name: "hr", Machines: f.ids(2)}, jobs.Denied},
		"a submitter adds":     {f.Add, f.alice, &gridv1.GroupChange{Name: "hr", Machines: f.ids(2)}, jobs.Denied},
		"a submitter removes":  {f.Remove, f.alice, &gridv1.GroupChange{Name: "hr"}, jobs.Denied},
		"a person as a PC":     {f.Add, f.operator, &gridv1.GroupChange{Name: "hr", Machines: append(f.ids(2), aliceID[:])}, jobs.NotFound},
		"bad group name":       {f.Add, f.operator, &gridv1.GroupChange{Name: "h r", Machines: f.ids(2)}, jobs.Invalid},
		"bad submitter":        {f.Add, f.operator, &gridv1.GroupChange{Name: "hr", Machines: f.ids(2), Submitters: []string{"bob\n"}}, jobs.Invalid},
		"remove a non-member":  {f.Remove, f.operator, &gridv1.GroupChange{Name: "hr", Machines: f.ids(0, 2)}, jobs.NotFound},
		"remove another name":  {f.Remove, f.operator, &gridv1.GroupChange{Name: "hr", Machines: f.ids(0), Submitters: []string{"bob"}}, jobs.NotFound},
		"remove from no group": {f.Remove, f.operator, &gridv1.GroupChange{Name: "sales", Machines: f.ids(0)}, jobs.NotFound},
		"remove no group":      {f.Remove, f.operator, &gridv1.GroupChange{Name: "sales"}, jobs.NotFound},
	} {
		if _, err := c.call(f.as(c.by), c.change); err == nil || jobs.KindOf(err) != c.want {
			t.Errorf("%s: %v", name, err)
		}
		if got := f.visible(f.operator); got != "hr: a b alice" {
			t.Fatalf("%s: the groups are %q", name, got)
		}
	}
}

func TestMembershipOverTime(t *testing.T) {
	f := newFixture(t)
	expect := func(who *identity.Identity, want string) {
		t.Helper()
		if got := f.visible(who); got != want {
			t.Errorf("%s sees %q, want %q", who.Caller().Owner, got, want)
		}
	}
	expect(f.alice, "hr: a b alice")
	expect(f.bob, "")

	bobID := f.bob.ID().String()
	state, err := f.Add(f.as(f.operator), &gridv1.GroupChange{Name: "tax", Machines: f.ids(1, 2), Submitters: []string{bobID[:8], "carol"}})
	if err != nil || !slices.Equal(state.GetUnknownSubmitters(), []string{"carol"}) {
		t.Errorf("added %v, %v", state, err)
	}
	expect(f.enrol(peer.Submitter, "bob"), "") // A key's ID names only that login.
	_, err = f.Remove(f.as(f.operator), &gridv1.GroupChange{Name: "tax", Submitters: []string{"carol"}})
	check(t, err)
	expect(f.bob, "tax: b c "+bobID)

	f.machines[1].Entry.Left = true
	expect(f.alice, "hr: a alice")
	_, err = f.Remove(f.as(f.operator), &gridv1.GroupChange{Name: "tax", Machines: f.ids(2), Submitters: []string{bobID[:10]}})
	check(t, err)
	expect(f.operator, "hr: a alice tax:")
	_, err = f.Remove(f.as(f.operator), &gridv1.GroupChange{Name: "hr"})
	check(t, err)
	expect(f.operator, "tax:")
}
