package wake

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/when"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	noticeType = "application/vnd.idlegrid.sleep-notice.v1"
	// maxNoticeBytes bounds a notice's payload. It fits about 700 finished jobs.
	maxNoticeBytes = 16 << 10
	// MaxReach is how many subnets a coordinator can name.
	MaxReach = 256
	// maxCores bounds the cores that a PC claims.
	maxCores = 1024
	macBytes = 6
)

// Availability says how and when a sleeping PC may be woken, and what it can run.
type Availability struct {
	MAC            net.HardwareAddr
	Windows        Windows
	Cores          int
	Memory         uint64 // bytes for all units
	Speed          uint32 // 1000 is a typical office PC; 0: unknown
	NativePlatform string // empty: it runs no native jobs
	// Delay is how long the PC is left asleep after it has left the pool, because its owner may still be at the desk.
	Delay time.Duration
}

// Window is a period in which a PC may be woken. A zero time means that it has no start or no end.
type Window struct{ From, Until time.Time }

// Windows are the periods in which a PC may be woken.
type Windows []Window

// minWindow is how long a window must still be open for a wake to be worthwhile.
const minWindow = 3 * time.Minute

// Include reports whether a time is in one of the windows.
func (ws Windows) Include(at time.Time) bool {
	return slices.ContainsFunc(ws, func(w Window) bool { return !at.Before(w.From) && (w.Until.IsZero() || at.Before(w.Until)) })
}

// Allow reports whether the PC may be woken at a time.
func (ws Windows) Allow(at time.Time) bool { return ws.Include(at) && ws.Include(at.Add(minWindow)) }

// From returns the parts of the windows that are not before a time.
func (ws Windows) From(at time.Time) (later Windows) {
	for _, w := range ws {
		w.From = when.Later(at, w.From)
		if w.Until.IsZero() || w.From.Before(w.Until) {
			later = append(later, w)
		}
	}
	return later
}

// Next returns the first moment of the windows that is not before a time, or zero.
func (ws Windows) Next(at time.Time) time.Time {
	if later := ws.From(at); len(later) > 0 {
		return later[0].From
	}
	return time.Time{}
}

// Content is the part of a notice that its machine chooses.
type Content struct {
	Subnet       netip.Prefix  // valid if the PC has the policy key wake
	Availability *Availability // nil: no packet may wake it
	Awake        bool          // the PC has not announced sleep, and publishes its availability in advance
	Jobs         []JobState    // the most important first, because those that do not fit are left out
	Reach        []netip.Prefix
}

// JobState is what a PC has of one job.
type JobState struct {
	Job      JobKey
	Stores   bool // files of the job
	Declines bool // to run its units
	// DeclinesUntil is when the PC is worth another try; zero: not before its next notice.
	DeclinesUntil time.Time
	Frozen        int // units that continue when the PC resumes
	Shards        map[uint32]Progress
}

func (j JobState) declinesAt(now time.Time) bool {
	return j.Declines && (j.DeclinesUntil.IsZero() || now.Before(j.DeclinesUntil))
}

// JobKey is the beginning of a job's ID.
type JobKey uint64

// KeyOf returns the key of a job.
func KeyOf(id jobs.JobID) JobKey { return JobKey(binary.BigEndian.Uint64(id[:])) }

// Notice is a decoded notice. It is never modified.
type Notice struct {
	Content
	Agent   jobs.AgentID
	Address netip.AddrPort

	envelope      record.Envelope
	sequence      uint64
	voucher       identity.Voucher
	signature     []byte // of the voucher
	progressUntil time.Time
	byJob         map[JobKey]JobState
}

// wakeable reports whether a magic packet may be sent to the PC at a time.
func (n *Notice) wakeable(at time.Time) bool {
	return n.Availability != nil && n.voucher.Class == peer.Office && n.Availability.Windows.Allow(at)
}

// contentToProto encodes as many of the content's jobs as fit.
func contentToProto(c Content) *gridv1.SleepNotice {
	const headerBytes = 512 // for the fields that Board.Publish adds
	p := &gridv1.SleepNotice{Awake: c.Awake && c.Availability != nil}
	if c.Subnet.IsValid() {
		p.Subnet = c.Subnet.String()
	}
	p.Reaches = lists.Map(c.Reach[:min(len(c.Reach), MaxReach)], netip.Prefix.String)
	if o := c.Availability; o != nil {
		p.Offer = &gridv1.WakeOffer{Mac: o.MAC, Cores: uint32(o.Cores), Memory: o.Memory, Speed: o.Speed, NativePlatform: o.NativePlatform}
		p.Offer.Delay = uint32(o.Delay / time.Second)
		for _, w := range o.Windows {
			p.Offer.Windows = append(p.Offer.Windows, &gridv1.WakeWindow{From: toSeconds(w.From), Until: toSeconds(w.Until)})
		}
	}
	room := maxNoticeBytes - headerBytes - proto.Size(p)
	for _, j := range c.Jobs {
		job := jobToProto(j)
		if size := proto.Size(&gridv1.SleepNotice{Jobs: []*gridv1.NoticedJob{job}}); size <= room {
			p.Jobs, room = append(p.Jobs, job), room-size
		}
	}
	return p
}

func jobToProto(j JobState) *gridv1.NoticedJob {
	p := &gridv1.NoticedJob{Job: uint64(j.Job), Stores: j.Stores, Declines: j.Declines, DeclinesUntil: toSeconds(j.DeclinesUntil), Frozen: uint32(j.Frozen)}
	for shard, progress := range j.Shards {
		p.Shards = append(p.Shards, &gridv1.ShardProgress{Shard: shard, Open: progress.open.Bytes(), Failed: progress.failed})
	}
	slices.SortFunc(p.Shards, func(a, b *gridv1.ShardProgress) int { return int(a.GetShard()) - int(b.GetShard()) })
	return p
}

// decodeNotice checks a notice's form and signature, but not its voucher.
func decodeNotice(e record.Envelope) (*Notice, error) {
	if e.Type != noticeType || len(e.Payload) > maxNoticeBytes || len(e.Signatures) != 1 {
		return nil, jobs.Errorf(jobs.Invalid, "expected a sleep notice of at most %d bytes with one signature", maxNoticeBytes)
	}
	signer := e.Signatures[0]
	if err := e.Verify(signer.Signer()); err != nil {
		return nil, err
	}
	var p gridv1.SleepNotice
	if err := proto.Unmarshal(e.Payload, &p); err != nil {
		return nil, jobs.Errorf(jobs.Invalid, "sleep notice: %w", err)
	}
	n := &Notice{
		Agent: signer.Signer(), envelope: e, sequence: p.GetSequence(), signature: p.GetVoucher(), byJob: map[JobKey]JobState{},
		voucher: identity.Voucher{
			Key: signer.Key, Role: peer.Role(p.GetRole()), Class: peer.Class(p.GetClass()), NotAfter: time.Unix(p.GetVoucherNotAfter(), 0),
		},
		progressUntil: time.Unix(int64(p.GetProgressUntil())*secondsPerDay, 0),
	}
	if err := n.decodeNetwork(&p); err != nil {
		return nil, jobs.Errorf(jobs.Invalid, "sleep notice of %s: %w", n.Agent.Short(), err)
	}
	for _, j := range p.GetJobs() {
		state := JobState{
			Job: JobKey(j.GetJob()), Stores: j.GetStores(), Declines: j.GetDeclines(), DeclinesUntil: fromSeconds(j.GetDeclinesUntil()),
			Frozen: int(min(j.GetFrozen(), maxCores)),
		}
		for _, s := range j.GetShards() {
			if len(s.GetOpen()) > manifest.ShardBundles/8 {
				return nil, jobs.Errorf(jobs.Invalid, "sleep notice of %s: more bundles than a shard has", n.Agent.Short())
			}
			if state.Shards == nil {
				state.Shards = map[uint32]Progress{}
			}
			state.Shards[s.GetShard()] = progressFromProto(s)
		}
		n.Jobs, n.byJob[state.Job] = append(n.Jobs, state), state
	}
	return n, nil
}

func (n *Notice) decodeNetwork(p *gridv1.SleepNotice) (err error) {
	if n.Address, err = netip.ParseAddrPort(p.GetAddress()); err != nil {
		return err
	}
	if p.GetSubnet() != "" {
		if n.Subnet, err = netip.ParsePrefix(p.GetSubnet()); err != nil {
			return err
		}
		if n.Subnet = n.Subnet.Masked(); !n.Subnet.Contains(n.Address.Addr()) {
			return jobs.Errorf(jobs.Invalid, "its address is outside its subnet")
		}
	}
	if n.voucher.Role == peer.Coordinator {
		if n.Reach, err = lists.TryMap(p.GetReaches(), netip.ParsePrefix); err != nil {
			return err
		}
	}
	o := p.GetOffer()
	if o == nil {
		return nil
	}
	if len(o.GetMac()) != macBytes || !n.Subnet.Addr().Is4() {
		return jobs.Errorf(jobs.Invalid, "waking needs a MAC address of %d bytes and an IPv4 subnet", macBytes)
	}
	n.Awake = p.GetAwake()
	n.Availability = &Availability{
		MAC: o.GetMac(), Cores: int(min(o.GetCores(), maxCores)), Memory: o.GetMemory(), Speed: o.GetSpeed(), NativePlatform: o.GetNativePlatform(),
		Delay: time.Duration(o.GetDelay()) * time.Second,
	}
	for _, w := range o.GetWindows() {
		n.Availability.Windows = append(n.Availability.Windows, Window{fromSeconds(w.GetFrom()), fromSeconds(w.GetUntil())})
	}
	return nil
}

const secondsPerDay = 24 * 60 * 60

func toSeconds(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.Unix()
}

func fromSeconds(s int64) time.Time {
	if s == 0 {
		return time.Time{}
	}
	return time.Unix(s, 0)
}
