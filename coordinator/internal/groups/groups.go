// Package groups keeps the coordinator's groups of machines, and decides who may submit jobs to them. Only operators change a
// group: tokens, certificates and check-ins cannot.
package groups

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"log/slog"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/why"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	maxGroups     = 200
	maxSubmitters = 1000 // of one group
	maxName       = 255  // bytes of a submitter's name
	// minKeyDigits is how many digits of a key's ID name a submitter.
	minKeyDigits = 8
)

var bucketGroups = []byte("groups") // name → StoredGroup

// Options are the dependencies of a Service.
type Options struct {
	Store    *records.Store
	Machines func() []*gridv1.EnrolledMachine // the inventory
	Restores Restores
	Log      *slog.Logger
}

// Restores detects that the coordinator was restored from a snapshot. See restores.Detector.
type Restores interface {
	Check(ctx context.Context, since time.Time) bool
	Record(ctx context.Context)
	RestoredAt() time.Time
}

// Service answers Groups calls.
type Service struct {
	gridv1.UnimplementedGroupsServer
	o Options
}

// New returns a Service.
func New(o Options) *Service { return &Service{o: o} }

// Admit returns why a submitter may not submit a job, or nil. It has no objection to a job without a group.
func (s *Service) Admit(m *manifest.Manifest, who identity.Caller) error {
	if err := m.CheckSubmittable(); err != nil || m.Group == nil {
		return err
	}
	group, err := s.loadFor(m.Group.Name, who)
	if err == nil && s.isSuspended(group) {
		err = errSuspended(group)
	}
	if err == nil && m.Rerun != nil && why.IsStranded(m, s.o.Store.Revoked()) {
		err = jobs.WithHint(jobs.Errorf(jobs.Denied, "cannot rerun units of job %s: %s", m.Rerun.Of.Short(), why.StrandedReason), why.StrandedRemedy)
	}
	if err != nil || s.rerunsAdmittedJob(m) {
		return err
	}
	current := map[manifest.MemberID]bool{}
	for _, machine := range s.machinesOf(group) {
		current[manifest.MemberIDOf(idOf(machine.GetPublicKey()))] = true
	}
	if len(m.Group.Members) == 0 || slices.ContainsFunc(m.Group.Members, func(id manifest.MemberID) bool { return !current[id] }) {
		return jobs.WithHint(jobs.Errorf(jobs.Denied, "the job is not encrypted for the current machines of group %s", m.Group.Name),
			"the group has just changed: submit again")
	}
	return nil
}

// Members returns the machines of a group. It fails unless the caller may see the group.
func (s *Service) Members(name string, who identity.Caller) (map[jobs.AgentID]bool, error) {
	group, err := s.loadFor(name, who)
	if err != nil {
		return nil, err
	}
	members := map[jobs.AgentID]bool{}
	for _, m := range s.machinesOf(group) {
		members[idOf(m.GetPublicKey())] = true
	}
	return members, nil
}

// ByMachine returns the names of each machine's groups, in alphabetical order.
func (s *Service) ByMachine() (map[jobs.AgentID][]string, error) {
	groups := map[jobs.AgentID][]string{}
	err := s.each(func(group *gridv1.StoredGroup) {
		for _, key := range group.GetPublicKeys() {
			id := idOf(key)
			groups[id] = append(groups[id], group.GetName())
		}
	})
	return groups, err
}

func (s *Service) isSuspended(group *gridv1.StoredGroup) bool {
	return time.Unix(0, group.GetConfirmed()).Before(s.o.Restores.RestoredAt())
}

func errSuspended(group *gridv1.StoredGroup) error {
	return jobs.WithHint(jobs.Errorf(jobs.Denied, "group %s is suspended, because the coordinator was restored from a backup or snapshot", group.GetName()),
		"an operator checks its members, and then runs: gridctl group add %s --confirm", group.GetName())
}

// checkUsable returns an error unless a submitter can rely on a group's machines. It asks some agents whether the coordinator was
// restored.
func (s *Service) checkUsable(ctx context.Context, group *gridv1.StoredGroup) error {
	if !s.o.Restores.Check(ctx, time.Unix(0, group.GetConfirmed())) {
		return jobs.WithHint(jobs.Errorf(jobs.Denied, "no agent has confirmed since the coordinator's start that group %s is up to date", group.GetName()),
			"try again when an agent is online, or ask an operator to run: gridctl group add %s --confirm", group.GetName())
	}
	if s.isSuspended(group) {
		return errSuspended(group)
	}
	return nil
}

// rerunsAdmittedJob reports whether m retries or checks a job of the same submitter. It has that job's key, and so its machines. An
// archived job has ended, and is not run again.
func (s *Service) rerunsAdmittedJob(m *manifest.Manifest) bool {
	return m.Rerun != nil && slices.ContainsFunc(s.o.Store.UnarchivedJobs(), func(job records.Job) bool {
		other := job.Manifest
		return other.Submitter == m.Submitter && other.Program == m.Program && other.Group != nil &&
			other.Group.Name == m.Group.Name && slices.Equal(other.Group.Members, m.Group.Members)
	})
}

// loadFor returns a group if the caller may see it. A submitter cannot tell a missing group from one that is closed to them.
func (s *Service) loadFor(name string, who identity.Caller) (group *gridv1.StoredGroup, err error) {
	err = s.each(func(g *gridv1.StoredGroup) {
		if g.GetName() == name && isVisibleTo(g, who) {
			group = g
		}
	})
	switch {
	case err != nil || group != nil:
		return group, err
	case who.Role == peer.Operator:
		return nil, errNoGroup(name)
	}
	me := who.Owner
	if me == who.ID.String() {
		me = me[:2*minKeyDigits]
	}
	return nil, jobs.WithHint(jobs.Errorf(jobs.Denied, "group %.64q does not exist, or you are not one of its submitters", name),
		"gridctl group list shows your groups; an operator adds you with: gridctl group add GROUP --submitter %q", me)
}

// checkSpelling refuses a name that differs from a group's only in case.
func (s *Service) checkSpelling(name string) (clash error) {
	err := s.each(func(group *gridv1.StoredGroup) {
		if other := group.GetName(); other != name && strings.EqualFold(other, name) {
			clash = jobs.WithHint(jobs.Errorf(jobs.Exists, "there is already a group %s", other), "use that spelling")
		}
	})
	return cmp.Or(err, clash)
}

func errNoGroup(name string) error {
	return jobs.WithHint(jobs.Errorf(jobs.NotFound, "there is no group %.64q", name), "gridctl group list shows the groups")
}

func isVisibleTo(group *gridv1.StoredGroup, who identity.Caller) bool {
	return who.Role == peer.Operator || slices.ContainsFunc(group.GetSubmitters(), func(entry string) bool { return names(entry, who) })
}

// names reports whether an entry of a group's submitters stands for a login.
func names(entry string, who identity.Caller) bool {
	return who.Role == peer.Submitter && (entry == who.Owner || entry == who.ID.String())
}

// each visits the groups in the order of their names.
func (s *Service) each(visit func(*gridv1.StoredGroup)) error {
	return s.o.Store.ViewBucket(bucketGroups, func(b *bbolt.Bucket) error { return s.eachIn(b, visit) })
}

func (s *Service) eachIn(b *bbolt.Bucket, visit func(*gridv1.StoredGroup)) error {
	return b.ForEach(func(name, value []byte) error {
		group := &gridv1.StoredGroup{}
		if err := proto.Unmarshal(value, group); err != nil {
			s.o.Log.Warn("skipping a damaged group; remove it and add it again", "group", string(name), "err", err)
			return nil
		}
		visit(group)
		return nil
	})
}

// update changes a group in one transaction. The group is empty if it does not exist.
func (s *Service) update(name string, change func(group *gridv1.StoredGroup, exists bool) error) (*gridv1.StoredGroup, error) {
	group := &gridv1.StoredGroup{}
	return group, s.o.Store.UpdateBucket(bucketGroups, func(b *bbolt.Bucket) error {
		value := b.Get([]byte(name))
		if value == nil && b.Stats().KeyN >= maxGroups {
			return jobs.Errorf(jobs.Denied, "the grid has %d groups, which is the limit", maxGroups)
		}
		if err := proto.Unmarshal(value, group); err != nil {
			return jobs.WithHint(jobs.Errorf(jobs.Corrupt, "group %s is damaged: %w", name, err), "remove it, and add it again")
		}
		if err := change(group, value != nil); err != nil {
			return err
		}
		group.Name = name
		return putGroup(b, group)
	})
}

// enrolled returns the machines that have neither left nor been revoked.
func (s *Service) enrolled() map[jobs.AgentID]*gridv1.EnrolledMachine {
	revoked, all := s.o.Store.Revoked(), map[jobs.AgentID]*gridv1.EnrolledMachine{}
	for _, m := range s.o.Machines() {
		if id := jobs.AgentID(m.GetId()); !m.GetEntry().GetLeft() && !revoked.Has(id) {
			all[id] = m
		}
	}
	return all
}

// machinesOf returns a group's enrolled machines, ordered by host name.
func (s *Service) machinesOf(group *gridv1.StoredGroup) (machines []*gridv1.GroupMachine) {
	enrolled := s.enrolled()
	for _, key := range group.GetPublicKeys() {
		if m := enrolled[idOf(key)]; m != nil {
			details := m.GetEntry().GetDetails()
			alwaysOn := peer.Class(m.GetClass()) == peer.AlwaysOn && !details.GetStoreOnly()
			machines = append(machines, &gridv1.GroupMachine{
				PublicKey: key, Host: details.GetHost(), AlwaysOn: alwaysOn, Off: alwaysOn && !m.GetOn(),
				Outdated: m.GetTooOld(), Successors: m.GetSuccessors(), AbsentSince: m.GetAbsentSince(),
			})
		}
	}
	slices.SortStableFunc(machines, func(a, b *gridv1.GroupMachine) int { return strings.Compare(a.GetHost(), b.GetHost()) })
	return machines
}

func (s *Service) state(group *gridv1.StoredGroup) *gridv1.GroupState {
	state := &gridv1.GroupState{Name: group.GetName(), Machines: s.machinesOf(group), Submitters: group.GetSubmitters(), Suspended: s.isSuspended(group)}
	logins := s.logins()
	for _, entry := range group.GetSubmitters() {
		if !slices.ContainsFunc(logins, func(who identity.Caller) bool { return names(entry, who) }) {
			state.UnknownSubmitters = append(state.UnknownSubmitters, entry)
		}
	}
	return state
}

// logins returns the submitters' keys that are not revoked.
func (s *Service) logins() []identity.Caller {
	revoked := s.o.Store.Revoked()
	return slices.DeleteFunc(s.o.Store.Certified(), func(who identity.Caller) bool { return who.Role != peer.Submitter || revoked.Has(who.ID) })
}

// publicKeys returns the keys of enrolled machines.
func (s *Service) publicKeys(ids [][]byte) (keys [][]byte, _ error) {
	enrolled := s.enrolled()
	for _, raw := range ids {
		id, err := jobs.KeyIDFromBytes(raw)
		if err != nil {
			return nil, err
		}
		if enrolled[id] == nil {
			return nil, jobs.Errorf(jobs.NotFound, "no enrolled machine has the ID %s", id.Short())
		}
		key := enrolled[id].GetEntry().GetPublicKey()
		if who, known := s.o.Store.Author(id); known { // The agent may not have checked in yet.
			key = who.Key
		}
		if len(key) == 0 {
			return nil, jobs.WithHint(jobs.Errorf(jobs.NotFound, "the coordinator does not have the key of machine %s", id.Short()),
				"start a current gridagent on it, and try again")
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// submitterEntry returns how a group lists the submitter that an operator has named: by that name, or by the whole ID of the only
// key that begins with it.
func (s *Service) submitterEntry(name string) (string, error) {
	if name == "" || len(name) > maxName || !utf8.ValidString(name) || strings.TrimSpace(name) != name || strings.ContainsFunc(name, unicode.IsControl) {
		return "", jobs.Errorf(jobs.Invalid, "submitter %.80q: expected the name in their token, or %d or more digits of their key's ID", name, minKeyDigits)
	}
	var ids []string
	for _, who := range s.logins() {
		if who.Owner == name {
			return name, nil
		}
		if isPrefixOfKey(name, who.ID.String()) {
			ids = append(ids, who.ID.String())
		}
	}
	switch len(ids) {
	case 0:
		return name, nil // The person may log in later.
	case 1:
		return ids[0], nil
	}
	return "", jobs.WithHint(jobs.Errorf(jobs.Invalid, "%d keys begin with %s", len(ids), name), "give more digits")
}

func isPrefixOfKey(prefix, id string) bool {
	return len(prefix) >= minKeyDigits && len(id) == 2*len(jobs.KeyID{}) && strings.HasPrefix(id, strings.ToLower(prefix))
}

func idOf(key ed25519.PublicKey) jobs.AgentID { return jobs.AgentID(jobs.DigestOf(key)) }

func sortedSet(keys [][]byte) [][]byte {
	slices.SortFunc(keys, bytes.Compare)
	return slices.CompactFunc(keys, bytes.Equal)
}
