package inventory

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"unicode"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/node"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/restores"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	gridv1 "idlegrid/proto/grid/v1"
)

// maxDetail bounds each text that an agent reports, in bytes. It fits any host name.
const maxDetail = 255

// stampRevision is the first revision whose agents stored stamps. The answer of an earlier one cannot rule out a restore.
const stampRevision = 2

var bucketMachines = []byte("machines") // agent ID → MachineEntry

// Service is the inventory. It answers Inventory and Verification calls.
type Service struct {
	gridv1.UnimplementedInventoryServer
	gridv1.UnimplementedVerificationServer
	node      *node.Node
	store     *records.Store
	name      string
	version   string // of this coordinator
	log       *slog.Logger
	instances instances
	limits    limits // of agents' check-ins and submitters' findings
	wakeLimit limits // separate, so that wake reports cannot block check-ins
	restores  *restores.Detector
	retire    func(context.Context, identity.Caller) error
	onCheckIn CheckInHook
	groups    Groups

	namesakesChanged chan struct{} // wakes Run

	mu      sync.Mutex                            // guards entries and orders writes
	entries map[jobs.AgentID]*gridv1.MachineEntry // values are replaced, never modified
}

// CheckInHook receives each valid check-in, with sanitized details, and returns the answer's part about upgrades.
type CheckInHook func(jobs.AgentID, *gridv1.CheckInRequest) *gridv1.UpgradeOffer

// New loads the inventory from a coordinator's node. retire revokes the key of an agent that leaves.
func New(
	n *node.Node, detector *restores.Detector, retire func(context.Context, identity.Caller) error,
	onCheckIn CheckInHook, log *slog.Logger,
) (*Service, error) {
	s := &Service{
		node: n, store: n.Store, name: n.NamedAddress(), restores: detector, retire: retire, onCheckIn: onCheckIn,
		log: log.With("component", "inventory"), namesakesChanged: make(chan struct{}, 1), version: program.VersionOf("gridcoordinator").Version,
	}
	if err := s.load(); err != nil {
		return nil, err
	}
	witnesses := map[jobs.AgentID]bool{}
	for _, m := range s.Machines() {
		if e := m.GetEntry(); e.GetAddress() != "" && e.GetDetails().GetRevision() >= stampRevision { // It has checked in.
			witnesses[jobs.AgentID(m.GetId())] = true
		}
	}
	detector.Await(witnesses)
	detector.AddPart("drains", restores.Part{Note: s.unconfirmedDrains, Recover: s.recoverDrains})
	return s, nil
}

func (s *Service) load() error {
	s.entries = map[jobs.AgentID]*gridv1.MachineEntry{}
	return s.store.UpdateBucket(bucketMachines, func(b *bbolt.Bucket) error {
		return b.ForEach(func(key, value []byte) error {
			entry := &gridv1.MachineEntry{}
			id, err := jobs.KeyIDFromBytes(key)
			if err == nil {
				err = proto.Unmarshal(value, entry)
			}
			if err == nil {
				s.entries[id] = entry
			} else {
				s.log.Warn("skipping a damaged inventory entry; the machine's next check-in replaces it", "err", err)
			}
			return nil
		})
	})
}

// update changes a machine's entry and returns the result. It writes to disk only if something changed.
func (s *Service) update(id jobs.AgentID, change func(*gridv1.MachineEntry)) (*gridv1.MachineEntry, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	entry := proto.CloneOf(cmp.Or(s.entries[id], &gridv1.MachineEntry{}))
	if change(entry); proto.Equal(entry, s.entries[id]) {
		return entry, nil
	}
	value, err := proto.Marshal(entry)
	if err == nil {
		err = s.store.UpdateBucket(bucketMachines, func(b *bbolt.Bucket) error { return b.Put(id[:], value) })
	}
	if err == nil {
		s.entries[id] = entry
	}
	return entry, err
}

// Entry returns the stored entry of a machine, even one that has left or was revoked, or nil. The caller must not modify it.
func (s *Service) Entry(id jobs.AgentID) *gridv1.MachineEntry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.entries[id]
}

// Enrolled records the details that an agent sent with its token.
func (s *Service) Enrolled(id jobs.AgentID, details *gridv1.MachineDetails) error {
	details = sanitize(details)
	if _, err := s.updateNamesakes(id, details.GetHost()); err != nil { // A key can enrol again, under another name.
		return err
	}
	_, err := s.update(id, func(e *gridv1.MachineEntry) { e.Details, e.Left = details, false })
	return err
}

// MarkLeft records that a machine has left the grid.
func (s *Service) MarkLeft(id jobs.AgentID) error {
	_, err := s.update(id, func(e *gridv1.MachineEntry) { e.Left = true })
	return err
}

// sanitize returns the known fields of details, printable and of bounded length.
func sanitize(d *gridv1.MachineDetails) *gridv1.MachineDetails {
	found, missing := sanitizePrograms(d)
	return &gridv1.MachineDetails{
		Host: printable(d.GetHost()), Platform: printable(d.GetPlatform()), Version: printable(d.GetVersion()), Sandbox: printable(d.GetSandbox()),
		Revision: d.GetRevision(), NativePlatform: printable(d.GetNativePlatform()), PackagesTested: d.GetPackagesTested(),
		Wake: d.GetWake(), StoreOnly: d.GetStoreOnly(), WakeLimits: sanitizeWakeLimits(d.GetWakeLimits()),
		Problems: sanitizeProblems(d.GetProblems()), Upgrade: sanitizeUpgrade(d.GetUpgrade()),
		ProgramsFound: found, ProgramsMissing: missing,
	}
}

// printable cuts an untrusted text to maxDetail bytes and replaces the characters that are not printable.
func printable(s string) string { return printableUpTo(s, maxDetail) }

func printableUpTo(s string, limit int) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, strings.ToValidUTF8(s[:min(len(s), limit)], ""))
}

// Run keeps the entries up to date between check-ins, until ctx ends.
func (s *Service) Run(ctx context.Context) {
	for await.Next(ctx, s.namesakesChanged) {
		s.checkInNamesakes(ctx)
	}
}

// Machines returns all agents that have enrolled and have neither left nor been revoked, ordered by host name.
func (s *Service) Machines() []*gridv1.EnrolledMachine {
	return slices.DeleteFunc(s.WithLeft(), (*gridv1.EnrolledMachine).GetLeft)
}

// WithLeft is Machines including those that have left.
func (s *Service) WithLeft() []*gridv1.EnrolledMachine {
	all := map[jobs.AgentID]*gridv1.EnrolledMachine{}
	add := func(id jobs.AgentID) *gridv1.EnrolledMachine {
		if all[id] == nil {
			all[id] = &gridv1.EnrolledMachine{Id: id[:], Clones: s.instances.clones(id)}
		}
		return all[id]
	}
	s.mu.Lock()
	for id, entry := range s.entries {
		m := add(id)
		m.Entry, m.Class, m.Owner, m.TooOld = entry, entry.GetClass(), entry.GetOwner(), isTooOld(entry.GetDetails(), s.version)
	}
	s.mu.Unlock()
	for _, who := range s.store.Certified() {
		if who.Role == peer.Agent {
			m := add(who.ID)
			m.Class, m.Owner = gridv1.Class(who.Class), ownerOf(who)
		}
	}
	for _, member := range s.node.Members() {
		if member.Role == peer.Agent {
			m := add(member.ID)
			m.Class, m.On = gridv1.Class(member.Class), true
			m.TooOld = m.GetTooOld() || member.HasOldProtocol() // Version 0.0.723 never checks in.
		}
	}
	revoked := s.node.Revocations()
	maps.DeleteFunc(all, func(id jobs.AgentID, _ *gridv1.EnrolledMachine) bool { return revoked.Voids(id) })
	for id, m := range all {
		m.Left = revoked.Has(id) || m.GetEntry().GetLeft() && !m.GetOn()
	}
	machines := slices.SortedFunc(maps.Values(all), func(a, b *gridv1.EnrolledMachine) int {
		return cmp.Or(cmp.Compare(a.GetEntry().GetDetails().GetHost(), b.GetEntry().GetDetails().GetHost()), slices.Compare(a.GetId(), b.GetId()))
	})
	s.markGone(machines)
	return machines
}

// ownerOf returns the owner that the token named. Without one, the certificate repeats the key's ID.
func ownerOf(who identity.Caller) string {
	if who.Owner == who.ID.String() {
		return ""
	}
	return who.Owner
}

// find returns an enrolled machine.
func (s *Service) find(rawID []byte) (*gridv1.EnrolledMachine, error) {
	id, err := jobs.KeyIDFromBytes(rawID)
	if err != nil {
		return nil, err
	}
	for _, m := range s.Machines() {
		if jobs.AgentID(m.GetId()) == id {
			return m, nil
		}
	}
	return nil, jobs.Errorf(jobs.NotFound, "no enrolled machine has the ID %s", id.Short())
}
