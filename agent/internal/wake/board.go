package wake

import (
	"crypto/ed25519"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// maxNotices is twice the size of the largest pool. Only enrolled machines have notices, and each has one.
	maxNotices = 2000
	// progressDays is for how many more days of UTC a notice's progress counts. Replicas on absent PCs count for as long.
	progressDays = 5
	// sequencesPerDay spaces the sequences, so that a PC that has lost its last notice still supersedes it.
	sequencesPerDay = 1 << 16
)

var bucketNotices = []byte("notices") // agent ID → Envelope

// Storage keeps a board on disk. *records.Store implements it.
type Storage interface {
	UpdateBucket(name []byte, change func(*bbolt.Bucket) error) error
	ViewBucket(name []byte, read func(*bbolt.Bucket) error) error
	ConfirmedTime(now time.Time) time.Time
}

// BoardOptions are the dependencies of a Board.
type BoardOptions struct {
	Key     ed25519.PrivateKey
	Address func() string // returns this peer's current IP:port
	// Voucher returns this peer's current voucher and its signature.
	Voucher       func() (identity.Voucher, []byte)
	VerifyVoucher func(identity.Voucher, []byte) error
	Revocations   func() identity.Revocations
	Storage       Storage
	Log           *slog.Logger
}

// Board keeps the newest notice of each machine. It is safe for concurrent use.
type Board struct {
	o    BoardOptions
	self jobs.AgentID

	// Outdated is set while other PCs may have finished units that the notices here do not show. A sync with a board that is not
	// outdated clears it.
	Outdated atomic.Bool

	mu            sync.Mutex // guards the fields below
	notices       map[jobs.AgentID]*Notice
	unsaved       map[jobs.AgentID]bool
	joined        map[jobs.AgentID]time.Time // since when each member has been in the pool
	left          map[jobs.AgentID]time.Time // when each machine with a notice last left it; zero: long ago
	watchingSince time.Time                  // this peer's start or last resume
}

// OpenBoard loads the notices that were saved.
func OpenBoard(o BoardOptions) (*Board, error) {
	b := &Board{
		o: o, self: record.KeyIDOf(o.Key.Public().(ed25519.PublicKey)),
		notices: map[jobs.AgentID]*Notice{}, unsaved: map[jobs.AgentID]bool{}, left: map[jobs.AgentID]time.Time{}, watchingSince: wallClock(),
	}
	return b, o.Storage.ViewBucket(bucketNotices, func(bucket *bbolt.Bucket) error {
		return bucket.ForEach(func(_, value []byte) error {
			e, err := record.DecodeEnvelope(value)
			var n *Notice
			if err == nil {
				n, err = decodeNotice(e) // Its voucher was verified when it arrived, perhaps with an issuer that is unknown now.
			}
			if err == nil {
				b.notices[n.Agent] = n
			} else {
				o.Log.Warn("skipping a damaged sleep notice; peers will send it again", "err", err)
			}
			return nil
		})
	})
}

// Save writes the changes since the last call, and deletes the notices of expired and revoked machines. A wrong date deletes none,
// because a PC that sleeps cannot send its notice again.
func (b *Board) Save() error {
	revoked, now := b.o.Revocations(), b.o.Storage.ConfirmedTime(time.Now())
	b.mu.Lock()
	changed := map[jobs.AgentID]*Notice{}
	for id, n := range b.notices {
		if !n.valid(revoked, now) {
			delete(b.notices, id)
			delete(b.left, id)
			b.unsaved[id] = true
		}
	}
	for id := range b.unsaved {
		changed[id] = b.notices[id]
	}
	clear(b.unsaved)
	b.mu.Unlock()
	if len(changed) == 0 {
		return nil
	}
	err := b.o.Storage.UpdateBucket(bucketNotices, func(bucket *bbolt.Bucket) (err error) {
		for id, n := range changed {
			if n == nil {
				err = errors.Join(err, bucket.Delete(id[:]))
			} else {
				err = errors.Join(err, bucket.Put(id[:], n.envelope.Encode()))
			}
		}
		return err
	})
	if err != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		for id := range changed {
			b.unsaved[id] = true
		}
	}
	return err
}

func (n *Notice) valid(revoked identity.Revocations, now time.Time) bool {
	return now.Before(n.voucher.NotAfter) && !revoked.Has(n.Agent)
}

// all returns the valid notices, ordered by agent.
func (b *Board) all() []*Notice {
	revoked, now := b.o.Revocations(), time.Now()
	b.mu.Lock()
	all := slices.Collect(maps.Values(b.notices))
	b.mu.Unlock()
	all = slices.DeleteFunc(all, func(n *Notice) bool { return !n.valid(revoked, now) })
	slices.SortFunc(all, func(a, b *Notice) int { return a.Agent.Compare(b.Agent) })
	return all
}

func (b *Board) of(id jobs.AgentID) *Notice {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.notices[id]
}

// AnyWakeKey reports whether any PC has the policy key wake.
func (b *Board) AnyWakeKey() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, n := range b.notices {
		if n.Subnet.IsValid() {
			return true
		}
	}
	return false
}

// AnnouncedSleep reports whether a PC's notice says that it is asleep, or about to be.
func (b *Board) AnnouncedSleep(id jobs.AgentID) bool {
	n := b.of(id)
	return n != nil && n.Availability != nil && !n.Awake
}

// Own returns the content of this peer's last notice.
func (b *Board) Own() Content {
	if n := b.of(b.self); n != nil {
		return n.Content
	}
	return Content{}
}

// add verifies a notice from a peer, and returns the newest notice of its machine.
func (b *Board) add(p *gridv1.Envelope) (*Notice, error) {
	e, err := record.FromProto(p)
	if err != nil {
		return nil, err
	}
	n, err := decodeNotice(e)
	if err != nil {
		return nil, err
	}
	if err := b.o.VerifyVoucher(n.voucher, n.signature); err != nil {
		return nil, err
	}
	if !n.valid(b.o.Revocations(), time.Now()) {
		return nil, jobs.Errorf(jobs.Denied, "the machine %s is revoked, or its certificate has expired", n.Agent.Short())
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	old := b.notices[n.Agent]
	switch {
	case old != nil && old.sequence >= n.sequence:
		return old, nil
	case old == nil && len(b.notices) >= maxNotices:
		return nil, jobs.Errorf(jobs.Exhausted, "this peer keeps at most %d sleep notices", maxNotices)
	case n.Agent == b.self: // It was signed before this machine lost its disk or was restored, and is no longer true.
		var current Content
		if old != nil {
			current = old.Content
		}
		return b.sign(b.withHeader(contentToProto(current)), n.sequence)
	}
	b.notices[n.Agent], b.unsaved[n.Agent] = n, true
	return n, nil
}

// Publish replaces this peer's notice, and reports whether it has changed. A peer that never had any content has no notice.
func (b *Board) Publish(c Content) (changed bool, err error) {
	p := contentToProto(c)
	if omitted := len(c.Jobs) - len(p.GetJobs()); omitted > 0 {
		b.o.Log.Warn("the sleep notice is full, so finished units of the oldest jobs may run again while this PC sleeps", "jobs", omitted,
			"hint", "cancel or seal jobs that are no longer needed, or start a store-only agent")
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	old := b.notices[b.self]
	if old == nil && proto.Size(p) == 0 {
		return false, nil
	}
	p = b.withHeader(p)
	var previous gridv1.SleepNotice
	if old != nil {
		if err := proto.Unmarshal(old.envelope.Payload, &previous); err != nil {
			return false, err
		}
	}
	if p.Sequence = previous.GetSequence(); proto.Equal(p, &previous) {
		return false, nil
	}
	_, err = b.sign(p, previous.GetSequence())
	return err == nil, err
}

func (b *Board) withHeader(p *gridv1.SleepNotice) *gridv1.SleepNotice {
	v, signature := b.o.Voucher()
	p.Voucher, p.VoucherNotAfter, p.Role, p.Class = signature, v.NotAfter.Unix(), gridv1.Role(v.Role), gridv1.Class(v.Class)
	p.Address = b.o.Address()
	if len(p.GetJobs()) > 0 {
		p.ProgressUntil = uint32(today() + 1 + progressDays)
	}
	return p
}

// sign makes p this peer's notice, with a sequence above the given one. The caller holds the lock.
func (b *Board) sign(p *gridv1.SleepNotice, above uint64) (*Notice, error) {
	p.Sequence = max(above+1, today()*sequencesPerDay)
	payload, err := proto.Marshal(p)
	if err != nil {
		return nil, err
	}
	n, err := decodeNotice(record.Sign(noticeType, payload, b.o.Key))
	if err != nil {
		return nil, err
	}
	b.notices[b.self], b.unsaved[b.self] = n, true
	return n, nil
}

func today() uint64 { return uint64(time.Now().Unix() / secondsPerDay) }

// SeeMembers must be called whenever the pool changes.
func (b *Board) SeeMembers(members []peer.Member) {
	now, joined := time.Now(), make(map[jobs.AgentID]time.Time, len(members))
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, m := range members {
		since, known := b.joined[m.ID]
		if !known {
			since = now
		}
		joined[m.ID] = since
	}
	for id := range b.joined {
		if _, stays := joined[id]; !stays && b.notices[id] != nil {
			b.left[id] = wallClock()
		}
	}
	b.joined = joined
}
