package admission

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"go.etcd.io/bbolt"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/blobs"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/rpc"
	"idlegrid/coordinator/internal/restores"
	"idlegrid/coordinator/internal/throughput"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

// Options say what a Service needs.
type Options struct {
	Config     Config
	Authority  *identity.Authority
	Identity   func() *identity.Identity // the coordinator's own
	Store      *records.Store
	Blobs      blobs.Store
	Members    func() []peer.Member
	GossipKeys [][]byte
	// PacketKey returns the rotating gossip key for an agent.
	PacketKey func(jobs.AgentID) (*gridv1.PacketKey, error)
	// Enrolled adds an agent to the inventory.
	Enrolled func(jobs.AgentID, *gridv1.MachineDetails) error
	// TokensSince is when the list of used tokens began to be kept: none of before is taken. Zero: with the grid.
	TokensSince time.Time
	// Restores voids the tokens from before a restored snapshot.
	Restores *restores.Detector
	// EarlierKeys returns the keys that joined before the register existed. It is called at most once in the life of a register.
	EarlierKeys func() map[jobs.KeyID]*gridv1.KeyEntry
	// Retire revokes the key of a caller that leaves the grid.
	Retire func(context.Context, identity.Caller) error
	// AdmitToGroup returns why a submitter may not submit a job to its group, or nil.
	AdmitToGroup func(*manifest.Manifest, identity.Caller) error
	// Count returns a job's units according to its stewards' last answers.
	Count func(records.Job) throughput.Count
	// Seed hands a job to agents and returns to how many; with none, what keeps it from those that are here, or nil if none
	// is. Fresh: it was admitted just now.
	Seed func(ctx context.Context, job jobs.JobID, fresh bool) (agents int, why error)
	// Seeding reports whether that is under way. Agents get a job's blobs from its holders then, not from here.
	Seeding func(job jobs.JobID) bool
	Log     *slog.Logger
}

// Service answers Coordinator calls. It is the blob policy of the coordinator too.
type Service struct {
	gridv1.UnimplementedCoordinatorServer
	o   Options
	log *slog.Logger

	origin  origin // of the register
	refused refusedKeys

	jobsAtStart map[jobs.JobID]bool // never modified after New

	enrolling sync.Mutex    // held from the look at a key's certificate until a new one is kept
	retrying  chan struct{} // held from checking a retry against the others until it is stored

	mu      sync.Mutex // guards everything below
	pending map[jobs.JobID]*pending
}

// New returns the service. What was uploaded of jobs that were never admitted, the node forgot when it started.
func New(o Options) (*Service, error) {
	s := &Service{o: o, log: o.Log.With("component", "admission"), retrying: make(chan struct{}, 1), pending: map[jobs.JobID]*pending{}}
	s.jobsAtStart = map[jobs.JobID]bool{}
	for _, j := range o.Store.RunnableJobs() {
		s.jobsAtStart[j.ID] = true
	}
	o.Restores.AddPart("tokens", restores.Part{Restored: s.revokeAllTokens})
	return s, s.openRegister()
}

// Enrol redeems a token. A key gets one role, class and owner for good: peers go by the first certificate that they see of
// an author, so that with two they would count the same reports differently. See checkKey for what is not known.
func (s *Service) Enrol(ctx context.Context, req *gridv1.EnrolRequest) (*gridv1.EnrolReply, error) {
	if _, err := rpc.Allow(ctx, gridv1.Coordinator_Enrol_FullMethodName); err != nil {
		return nil, err
	}
	token, err := s.o.Authority.CheckToken(req.GetToken())
	if err != nil {
		return nil, err
	}
	if !s.o.Restores.Check(ctx, token.Minted) {
		return nil, jobs.WithHint(jobs.Errorf(jobs.Unavailable, "this token is older than the coordinator's last start, and no agent has "+
			"confirmed yet that the coordinator's list of used tokens is current"), "try again when an enrolled PC is on, or "+askForToken+"; "+restores.UnconfirmedHint)
	}
	reply, err := s.enrol(ctx, token, req)
	if err == nil {
		s.o.Restores.Record(ctx)
	}
	return reply, err
}

func (s *Service) enrol(ctx context.Context, token identity.Token, req *gridv1.EnrolRequest) (*gridv1.EnrolReply, error) {
	if token.Role == peer.Agent {
		if err := s.roomForAgent(); err != nil {
			return nil, err
		}
	}
	// The request is checked before the token is used up, so that a mistake does not cost one.
	reply, err := s.issue(req.GetCsr(), token.Grant)
	if err != nil {
		return nil, err
	}
	s.enrolling.Lock()
	defer s.enrolling.Unlock()
	chain := reply.GetChain().GetCertificates()
	who, err := identity.VerifyAuthor(chain, s.o.Authority.Root())
	if err != nil {
		return nil, err
	}
	if err := s.checkKey(who); err != nil {
		return nil, err
	}
	// A key may repeat its enrolment without taking a use, which must not undo its leaving.
	if entry, err := s.Entry(who.ID); err != nil || entry.GetLeft() && slices.Contains(entry.GetTokens(), token.ID) {
		return nil, cmp.Or(err, errNeedsApproval(who.ID, hasLeft))
	}
	// The token is used up last: where the disk is full the newcomer comes again with it.
	var used *gridv1.TokenState
	err = s.o.Store.UpdateBucket(bucketTokens, func(b *bbolt.Bucket) (err error) {
		used, err = s.afterUse(b, token, who.ID)
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := s.o.Store.KeepAuthor(chain); err != nil {
		return nil, err
	}
	if token.Role == peer.Agent {
		if err := s.o.Enrolled(who.ID, req.GetDetails()); err != nil {
			return nil, err
		}
	}
	if err := s.registerCertificate(ctx, who, used); err != nil {
		return nil, err
	}
	if err := s.redeem(token, who.ID, time.Now()); err != nil {
		return nil, err
	}
	s.log.Info("enrolled", "id", who.ID, "token", token.ID, "role", token.Role, "class", token.Class, "owner", token.Owner)
	return reply, nil
}

// checkKey refuses a key that has a certificate that says something else. To enrol again with the same is fine: the
// answer may have been lost. The coordinator knows the keys that it enrolled and those that signed records which it has.
// After its disk was lost the latter come back from the peers; a key that has signed nothing yet does not.
func (s *Service) checkKey(who identity.Caller) error {
	old, known := s.o.Store.Author(who.ID)
	if !known || old.Role == who.Role && old.Class == who.Class && old.Owner == who.Owner {
		return nil
	}
	return jobs.WithHint(jobs.Errorf(jobs.Exists, "the key %s has a certificate already, for another role, class or owner", who.ID.Short()),
		"use a token like the first one, or another --state folder: each has a key of its own")
}

func (s *Service) roomForAgent() error {
	agents := lists.Count(s.o.Members(), func(m peer.Member) bool { return m.Role == peer.Agent })
	if agents >= s.o.Config.MaxAgents {
		return jobs.WithHint(jobs.Errorf(jobs.Exhausted, "the pool has %d agents, its limit; several pools are not built", agents),
			"max_agents in the coordinator's %s sets the limit, up to 1000", ConfigFile)
	}
	return nil
}

// Renew issues a new certificate that says what the caller's own says. The key must be the same, and in good standing in
// the register.
func (s *Service) Renew(ctx context.Context, req *gridv1.RenewRequest) (*gridv1.EnrolReply, error) {
	who, err := rpc.Allow(ctx, gridv1.Coordinator_Renew_FullMethodName)
	if err != nil {
		return nil, err
	}
	key, err := identity.ParseRequest(req.GetCsr())
	if err != nil {
		return nil, err
	}
	if !key.Equal(who.Key) {
		return nil, jobs.Errorf(jobs.Denied, "renewal is for the caller's own key only")
	}
	if err := s.checkRenewal(who); err != nil {
		s.log.Warn("refused a renewal", "id", who.ID, "role", who.Role, "owner", who.Owner, "err", err)
		return nil, err
	}
	reply, err := s.issue(req.GetCsr(), identity.Grant{Role: who.Role, Class: who.Class, Owner: who.Owner})
	if err != nil {
		return nil, err
	}
	if err := s.o.Store.KeepAuthor(reply.GetChain().GetCertificates()); err != nil {
		return nil, err
	}
	if err := s.registerCertificate(ctx, who, nil); err != nil { // A full disk must not prevent a renewal.
		s.log.Warn("cannot update the register of keys", "id", who.ID, "err", err)
	}
	s.log.Info("renewed", "id", who.ID, "role", who.Role)
	return reply, nil
}

// Resign revokes the caller's own key.
func (s *Service) Resign(ctx context.Context, _ *gridv1.ResignRequest) (*gridv1.ResignReply, error) {
	who, err := rpc.Allow(ctx, gridv1.Coordinator_Resign_FullMethodName)
	if err != nil {
		return nil, err
	}
	if time.Now().After(who.IssuerEnds) { // Invented keys could fill the list of revocations.
		return nil, jobs.Errorf(jobs.Denied, "the certificate of %s is signed by an issuing key that has expired", who.ID.Short())
	}
	return &gridv1.ResignReply{}, s.o.Retire(ctx, who)
}

func (s *Service) issue(csr []byte, g identity.Grant) (*gridv1.EnrolReply, error) {
	key, err := identity.ParseRequest(csr)
	if err == nil {
		err = s.o.Store.Revoked().Check(identity.KeyIDOf(key))
	}
	if err != nil {
		return nil, err
	}
	id, voucher, err := Issue(s.o.Authority, csr, g)
	if err != nil {
		return nil, err
	}
	reply := &gridv1.EnrolReply{Chain: &gridv1.Chain{Certificates: id}, Root: s.o.Authority.Root()}
	if g.Role == peer.Agent {
		reply.Voucher, reply.GossipKeys = voucher, s.o.GossipKeys
		if reply.PacketKey, err = s.o.PacketKey(identity.KeyIDOf(key)); err != nil {
			return nil, err
		}
	}
	reply.Peers = lists.Map(s.o.Members(), func(m peer.Member) string { return m.Address })
	return reply, nil
}

// Issue makes a certificate chain and the voucher that goes with it.
func Issue(a *identity.Authority, csr []byte, g identity.Grant) (chain [][]byte, voucher []byte, err error) {
	if chain, err = a.Issue(csr, g, identity.CertificateLife); err != nil {
		return nil, nil, err
	}
	if g.Role != peer.Agent && g.Role != peer.Coordinator {
		return chain, nil, nil
	}
	who, err := identity.VerifyAuthor(chain, a.Root())
	if err != nil {
		return nil, nil, err
	}
	voucher, err = a.Voucher(identity.Voucher{Key: who.Key, Role: g.Role, Class: g.Class, NotAfter: who.NotAfter.Truncate(time.Second)})
	return chain, voucher, err
}
