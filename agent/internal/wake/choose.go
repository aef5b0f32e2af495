package wake

import (
	"cmp"
	"math/bits"
	"net/netip"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

const (
	// worthACore is the least work for which a core is woken. A PC needs about as long to wake and to go back to sleep.
	worthACore = time.Minute
	// maxRelays is how many peers take turns in sending the packets for one PC.
	maxRelays = 3
	// typicalSpeed is assumed for a PC that has not measured its own.
	typicalSpeed = 1000
	// frozenWait is how long frozen units wait for a PC that may not be woken yet, as after its owner has put it to sleep.
	frozenWait = 15 * time.Minute
)

// Need is a reason to wake PCs for a job.
type Need struct {
	Job      jobs.JobID
	Manifest *manifest.Manifest
	Purpose  Purpose
	Work     Work           // for RunUnits; for TakeJob only Waiting, if the job has started
	Holders  []jobs.AgentID // for ReadFiles: the PCs that have the only file that is needed, if they are known
}

// Purpose is what the PCs are needed for.
type Purpose int

// The purposes.
const (
	RunUnits    Purpose = iota // a shard has units that no awake agent has taken
	TakeJob                    // no agent is awake that could be the steward of a job
	ReadRecords                // a reader needs the job's reports
	ReadFiles                  // a reader needs its results or inputs too
)

// Work is the state of a shard, as its steward sees it.
type Work struct {
	Waiting  uint64 // open units without a lease
	Running  int    // cores that work on the shard
	Lessees  []jobs.AgentID
	UnitTime time.Duration // estimated from the finished units and the age of the leases
	Memory   uint64        // bytes that each waiting unit needs, if that is known to be more than the manifest's
}

// Situation is all that Choose knows apart from the need.
type Situation struct {
	Now     time.Time
	Self    jobs.AgentID
	Members []peer.Member
	Notices []*Notice
	// Coming are the PCs that were called a moment ago, and Skipped those that must be left alone for now.
	Coming, Skipped map[jobs.AgentID]bool
	// Awaited is set while a peer has woken this PC, for any job or purpose, and still counts it as coming.
	Awaited bool
}

// Call is a PC to wake, and the peers that can send packets into its subnet.
type Call struct {
	PC     *Notice
	Relays []peer.Member
}

// Choose decides which PCs to wake. It is pure.
func Choose(need Need, s Situation) []Call {
	coming := slices.DeleteFunc(slices.Clone(s.Notices), func(n *Notice) bool { return !s.Coming[n.Agent] })
	if need.Purpose == ReadRecords || need.Purpose == ReadFiles {
		return need.keepers(s.candidates(0), coming)
	}
	calls, resumed, postponed := need.frozenUnits(s, coming)
	if resumed+postponed >= need.Work.Waiting && need.Work.Waiting > 0 || need.startsSoonHere(s) {
		return calls
	}
	need.Work.Waiting -= min(need.Work.Waiting, postponed)
	for _, c := range calls {
		coming = append(coming, c.PC)
	}
	others := slices.DeleteFunc(s.candidates(0), func(c Call) bool { return slices.Contains(coming, c.PC) })
	return append(calls, need.workers(others, coming, s.Now)...)
}

// startsSoonHere reports whether this PC was just woken, and can run the job's first units. It may have become the steward since,
// and does not know which other PCs were woken with it. Each new steward would otherwise wake as many again.
func (need Need) startsSoonHere(s Situation) bool {
	return s.Awaited && need.Work.Running == 0 && slices.ContainsFunc(s.Notices, func(n *Notice) bool {
		return n.Agent == s.Self && n.Availability != nil && need.slotsOn(n, s.Now) > 0
	})
}

// candidates returns the absent PCs that a packet can reach, and that may be woken now or after a wait.
func (s Situation) candidates(wait time.Duration) (candidates []Call) {
	present, index := map[jobs.AgentID]bool{}, newRelayIndex(s)
	for _, m := range s.Members {
		present[m.ID] = true
	}
	for _, n := range s.Notices {
		if s.Coming[n.Agent] || present[n.Agent] || s.Skipped[n.Agent] || !n.wakeable(s.Now) && !n.wakeable(s.Now.Add(wait)) {
			continue
		}
		if relays := index.relaysTo(n); len(relays) > 0 {
			candidates = append(candidates, Call{n, relays})
		}
	}
	return candidates
}

// capable returns the candidates that can run the job.
func (need Need) capable(s Situation) (pcs []jobs.AgentID) {
	for _, c := range s.candidates(0) {
		if need.slotsOn(c.PC, s.Now) > 0 {
			pcs = append(pcs, c.PC.Agent)
		}
	}
	return pcs
}

// frozenUnits picks the PCs that keep units of the job frozen, because any other PC would start those again. It also counts the
// frozen units: on the PCs that are picked or coming, and on those that may be woken soon.
func (need Need) frozenUnits(s Situation, coming []*Notice) (calls []Call, resumed, postponed uint64) {
	frozenOn := func(pc *Notice) uint64 {
		if pc.Availability == nil || slices.Contains(need.Work.Lessees, pc.Agent) {
			return 0
		}
		return uint64(min(pc.byJob[KeyOf(need.Job)].Frozen, need.slotsOn(pc, s.Now)))
	}
	for _, pc := range coming {
		resumed += frozenOn(pc)
	}
	for _, c := range s.candidates(frozenWait) {
		switch units := frozenOn(c.PC); {
		case !c.PC.wakeable(s.Now):
			postponed += units
		case units > 0 && resumed < need.Work.Waiting:
			calls, resumed = append(calls, c), resumed+units
		}
	}
	return calls, resumed, postponed
}

// relayIndex finds the members whose broadcasts reach a PC.
type relayIndex struct {
	self       jobs.AgentID
	members    []peer.Member // those that can be asked to send a packet, starting with this peer
	addresses  []netip.Addr  // of members
	forwarders []forwarder
	inSubnet   map[netip.Prefix][]peer.Member // a cache
}

// forwarder is a member whose packets reach other subnets than its own.
type forwarder struct {
	peer.Member
	reach []netip.Prefix
}

func newRelayIndex(s Situation) *relayIndex {
	x := &relayIndex{self: s.Self, inSubnet: map[netip.Prefix][]peer.Member{}}
	for _, m := range s.Members {
		address, err := netip.ParseAddrPort(m.Address)
		switch {
		case err != nil || m.HasOldProtocol():
		case m.ID == s.Self:
			x.members, x.addresses = slices.Insert(x.members, 0, m), slices.Insert(x.addresses, 0, address.Addr())
		case m.Reachable || m.Role == peer.Coordinator:
			x.members, x.addresses = append(x.members, m), append(x.addresses, address.Addr())
		}
	}
	for _, n := range s.Notices {
		if len(n.Reach) == 0 {
			continue
		}
		if i := slices.IndexFunc(x.members, func(m peer.Member) bool { return m.ID == n.Agent }); i >= 0 {
			x.forwarders = append(x.forwarders, forwarder{x.members[i], n.Reach})
		}
	}
	return x
}

// relaysTo returns up to maxRelays members, starting with this peer.
func (x *relayIndex) relaysTo(pc *Notice) []peer.Member {
	relays, cached := x.inSubnet[pc.Subnet]
	for i := 0; !cached && i < len(x.members) && len(relays) < maxRelays; i++ {
		if pc.Subnet.Contains(x.addresses[i]) {
			relays = append(relays, x.members[i])
		}
	}
	x.inSubnet[pc.Subnet], relays = relays, slices.Clone(relays)
	for _, f := range x.forwarders {
		switch {
		case slices.Contains(relays, f.Member):
		case !slices.ContainsFunc(f.reach, func(subnet netip.Prefix) bool { return subnet.Contains(pc.Address.Addr()) }):
		case f.ID == x.self:
			relays = slices.Insert(relays, 0, f.Member)
		default:
			relays = append(relays, f.Member)
		}
	}
	return relays[:min(len(relays), maxRelays)]
}

// workers picks PCs that can run the job, the fastest first.
func (need Need) workers(candidates []Call, coming []*Notice, now time.Time) (calls []Call) {
	key, unitCores := KeyOf(need.Job), need.Manifest.UnitCores()
	usable, worthwhile, leastPCs := need.Work.coresFor(unitCores)
	if need.Purpose == TakeJob {
		usable, worthwhile, leastPCs = maxCores*peer.Copies, 0, peer.Copies // Even one unit needs stewards and holders.
	}
	// If nothing runs, the job's files may be on sleeping PCs only.
	hasFiles := func(c Call) int {
		if need.Work.Running == 0 && c.PC.byJob[key].Stores {
			return 1
		}
		return 0
	}
	speed := func(c Call) uint32 { return cmp.Or(c.PC.Availability.Speed, typicalSpeed) }
	slices.SortStableFunc(candidates, func(a, b Call) int {
		return cmp.Or(cmp.Compare(hasFiles(b), hasFiles(a)), cmp.Compare(speed(b), speed(a)))
	})
	cores, pcs := 0, 0
	for _, n := range coming {
		if n.Availability != nil && !slices.Contains(need.Work.Lessees, n.Agent) {
			cores, pcs = cores+need.slotsOn(n, now)*unitCores, pcs+min(1, need.slotsOn(n, now))
		}
	}
	for _, c := range candidates {
		if cores >= usable || cores >= worthwhile && pcs >= leastPCs {
			break
		}
		if slots := need.slotsOn(c.PC, now); slots > 0 {
			calls, cores, pcs = append(calls, c), cores+slots*unitCores, pcs+1
		}
	}
	return calls
}

// coresFor returns how many more cores the waiting units could use, and how many of them are worth waking. While nothing runs,
// the time of a unit cannot be measured, so a few PCs are worth waking anyway.
func (w Work) coresFor(unitCores int) (usable, worthwhile, leastPCs int) {
	const plenty = 1 << 24
	usable = int(min(w.Waiting, plenty)) * unitCores
	work := float64(usable+w.Running) * w.UnitTime.Seconds()
	worthwhile = int(min(plenty, work/worthACore.Seconds())) - w.Running
	if w.Running == 0 {
		leastPCs = peer.Copies
	}
	return usable, worthwhile, leastPCs
}

// slotsOn returns how many units of the job a PC can run at once.
func (need Need) slotsOn(pc *Notice, now time.Time) int {
	m, availability := need.Manifest, pc.Availability
	if pc.byJob[KeyOf(need.Job)].declinesAt(now) || !m.MayRunOn(pc.Agent) || m.IsNative() && !slices.Contains(m.Platforms, availability.NativePlatform) {
		return 0
	}
	return int(min(uint64(availability.Cores/m.UnitCores()), availability.Memory/max(1, m.Memory, need.Work.Memory)))
}

// keepers picks the PCs that have the job's data. For each shard's reports, those are the PCs with the most progress, and then
// any that know of further finished bundles.
func (need Need) keepers(candidates []Call, coming []*Notice) []Call {
	key, wanted := KeyOf(need.Job), map[jobs.AgentID]bool{}
	all := slices.Clone(coming)
	for _, c := range candidates {
		all = append(all, c.PC)
	}
	stores := func(n *Notice) bool { return need.Purpose == ReadFiles && n.byJob[key].Stores }
	isHolder := func(n *Notice) bool { return stores(n) && slices.Contains(need.Holders, n.Agent) }
	if slices.ContainsFunc(all, isHolder) {
		return slices.DeleteFunc(candidates, func(c Call) bool { return !isHolder(c.PC) })
	}
	for _, n := range all {
		wanted[n.Agent] = stores(n)
	}
	for shard := range need.Manifest.Shards() {
		progress := func(n *Notice) Progress { return n.byJob[key].Shards[shard] }
		ledgers := slices.DeleteFunc(slices.Clone(all), func(n *Notice) bool { return !progress(n).Known() })
		slices.SortStableFunc(ledgers, func(a, b *Notice) int { return cmp.Compare(progress(a).openBundles(), progress(b).openBundles()) })
		var merged Progress
		for i, n := range ledgers {
			before := merged
			if merged = merged.merge(progress(n)); i < peer.Copies || merged.openBundles() < before.openBundles() {
				wanted[n.Agent] = true
			}
		}
	}
	return slices.DeleteFunc(candidates, func(c Call) bool { return !wanted[c.PC.Agent] })
}

func (p Progress) openBundles() (n int) {
	for _, word := range p.open.Bits() {
		n += bits.OnesCount(uint(word))
	}
	return n
}
