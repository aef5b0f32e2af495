package wake

import (
	"fmt"
	"math/big"
	"net/netip"
	"slices"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

var (
	evening = time.Date(2030, 1, 1, 19, 30, 0, 0, time.UTC)
	testJob = jobs.JobID{7}
	always  = Windows{{}}
)

func id(n int) jobs.AgentID { return jobs.AgentID{byte(n)} }

// sleeper returns the notice of PC n, which has two cores and is in the subnet 10.0.1.0/24.
func sleeper(n int) *Notice {
	return &Notice{
		Agent: id(n), Address: netip.MustParseAddrPort(fmt.Sprintf("10.0.1.%d:7745", 10+n)), voucher: identity.Voucher{Class: peer.Office},
		byJob: map[JobKey]JobState{},
		Content: Content{
			Subnet:       netip.MustParsePrefix("10.0.1.0/24"),
			Availability: &Availability{MAC: []byte{2, 0, 0, 0, 0, byte(n)}, Windows: always, Cores: 2, Memory: 4 << 30},
		},
	}
}

func member(n int, address string) peer.Member {
	return peer.Member{ID: id(n), Address: address + ":7745", Role: peer.Agent, Reachable: true, Revision: peer.Revision}
}

// scene is an awake steward with the ID 100, and the sleeping PCs 0 to 7.
type scene struct {
	Need
	Situation
}

func newScene() *scene {
	s := &scene{
		Need{Job: testJob, Manifest: &manifest.Manifest{Runtime: manifest.RuntimeWasm, Units: 4, Bundle: 1, Memory: 1 << 30}},
		Situation{
			Now: evening, Self: id(100), Members: []peer.Member{member(100, "10.0.1.2")},
			Coming: map[jobs.AgentID]bool{}, Skipped: map[jobs.AgentID]bool{},
		},
	}
	for n := range 8 {
		s.Notices = append(s.Notices, sleeper(n))
	}
	return s
}

func (s *scene) chosen() (pcs []int) {
	for _, c := range Choose(s.Need, s.Situation) {
		pcs = append(pcs, int(c.PC.Agent[0]))
	}
	return pcs
}

func (s *scene) setJob(n int, state JobState) { s.Notices[n].byJob[KeyOf(testJob)] = state }

func TestChooseHowMany(t *testing.T) {
	for name, c := range map[string]struct {
		work   Work
		cores  uint32 // of a unit
		coming int
		want   int
	}{
		"nothing waits":                    {work: Work{Running: 2, UnitTime: time.Hour}},
		"one unit":                         {work: Work{Waiting: 1}, want: 1},
		"a few PCs measure the first time": {work: Work{Waiting: 1000}, want: 3},
		"five short units":                 {work: Work{Waiting: 3, Running: 2, UnitTime: 10 * time.Second}},
		"many tiny units":                  {work: Work{Waiting: 10_000, Running: 2, UnitTime: 10 * time.Millisecond}},
		"ten minutes of short units":       {work: Work{Waiting: 598, Running: 2, UnitTime: time.Second}, want: 4},
		"long units":                       {work: Work{Waiting: 234, Running: 6, UnitTime: 20 * time.Minute}, want: 8},
		"the last long units":              {work: Work{Waiting: 3, Running: 100, UnitTime: 20 * time.Minute}, want: 2},
		"units of two cores":               {work: Work{Waiting: 3, Running: 2, UnitTime: time.Hour}, cores: 2, want: 3},
		"enough are on their way":          {work: Work{Waiting: 4, Running: 2, UnitTime: time.Hour}, coming: 2},
		"some are on their way":            {work: Work{Waiting: 8, Running: 2, UnitTime: time.Hour}, coming: 1, want: 3},
		"those have arrived":               {work: Work{Waiting: 4, Running: 4, UnitTime: time.Hour, Lessees: []jobs.AgentID{id(0), id(1)}}, coming: 2, want: 2},
		"absurd numbers":                   {work: Work{Waiting: 1 << 63, Running: 1, UnitTime: 1 << 62}, want: 8},
	} {
		s := newScene()
		s.Work, s.Manifest.Cores = c.work, c.cores
		for n := range c.coming {
			s.Coming[id(n)] = true
		}
		if got := s.chosen(); len(got) != c.want {
			t.Errorf("%s: chose %v, want %d PCs", name, got, c.want)
		}
	}
}

func TestChooseWhom(t *testing.T) {
	native := func(s *scene) { s.Manifest.Runtime, s.Manifest.Platforms = manifest.RuntimeNative, []string{"win-64"} }
	awaited := func(s *scene) { s.Awaited, s.Notices = true, append(s.Notices, sleeper(100)) }
	for name, c := range map[string]struct {
		change func(*scene)
		want   []int
	}{
		"the steward is about to work": {awaited, nil},
		"it declines the job":          {func(s *scene) { awaited(s); s.setJob(8, JobState{Declines: true}) }, []int{0}},
		"others work already":          {func(s *scene) { awaited(s); s.Work.Running, s.Work.UnitTime = 2, time.Hour }, []int{0}},

		"the first":      {func(*scene) {}, []int{0}},
		"the fastest":    {func(s *scene) { s.Notices[5].Availability.Speed, s.Notices[0].Availability.Speed = 1500, 900 }, []int{5}},
		"no offer":       {func(s *scene) { s.Notices[0].Availability = nil }, []int{1}},
		"a laptop":       {func(s *scene) { s.Notices[0].voucher.Class = peer.Laptop }, []int{1}},
		"awake":          {func(s *scene) { s.Members = append(s.Members, member(0, "10.0.1.10")) }, []int{1}},
		"backing off":    {func(s *scene) { s.Skipped[id(0)] = true }, []int{1}},
		"before hours":   {func(s *scene) { s.Notices[0].Availability.Windows = Windows{{From: evening.Add(time.Minute)}} }, []int{1}},
		"hours just end": {func(s *scene) { s.Notices[0].Availability.Windows = Windows{{Until: evening.Add(time.Minute)}} }, []int{1}},
		"little memory":  {func(s *scene) { s.Notices[0].Availability.Memory = 1 << 29 }, []int{1}},
		"grown units":    {func(s *scene) { s.Work.Memory, s.Notices[2].Availability.Memory = 1<<40, 1<<40 }, []int{2}},
		"few cores":      {func(s *scene) { s.Manifest.Cores, s.Notices[3].Availability.Cores = 4, 4 }, []int{3}},
		"declines":       {func(s *scene) { s.setJob(0, JobState{Declines: true}) }, []int{1}},
		"avoided":        {func(s *scene) { s.Manifest.Avoid = []uint32{0} }, []int{1}},
		"in the group": {func(s *scene) {
			s.Manifest.Group = &manifest.Group{Members: []manifest.MemberID{manifest.MemberIDOf(id(7))}}
		}, []int{7}},
		"has the files":   {func(s *scene) { s.setJob(6, JobState{Stores: true}) }, []int{6}},
		"no native":       {native, nil},
		"wrong platform":  {func(s *scene) { native(s); s.Notices[0].Availability.NativePlatform = "linux-64" }, nil},
		"right platform":  {func(s *scene) { native(s); s.Notices[4].Availability.NativePlatform = "win-64" }, []int{4}},
		"a new job":       {func(s *scene) { s.Purpose, s.Work = TakeJob, Work{} }, []int{0, 1, 2}},
		"no route":        {func(s *scene) { s.Members[0] = member(100, "10.0.2.2") }, nil},
		"a too old relay": {func(s *scene) { s.Members[0].Revision = peer.OldestRevision - 1 }, nil},
		"another's route": {func(s *scene) { s.Members = []peer.Member{member(100, "10.0.2.2"), member(0, "10.0.1.10")} }, []int{1}},
		"forwarded": {func(s *scene) {
			s.Members[0] = member(100, "10.0.2.2")
			s.Notices = append(s.Notices, &Notice{Agent: id(100), Content: Content{Reach: []netip.Prefix{s.Notices[0].Subnet}}})
		}, []int{0}},
	} {
		s := newScene()
		s.Work = Work{Waiting: 1}
		if c.change(s); !slices.Equal(s.chosen(), c.want) {
			t.Errorf("%s: chose %v, want %v", name, s.chosen(), c.want)
		}
	}
}

func TestChoosePrefersItselfAsRelay(t *testing.T) {
	s := newScene()
	s.Work = Work{Waiting: 1}
	for n := range 5 {
		s.Members = slices.Insert(s.Members, 0, member(50+n, "10.0.1.50"))
	}
	if relays := Choose(s.Need, s.Situation)[0].Relays; len(relays) != maxRelays || relays[0].ID != s.Self {
		t.Errorf("relays: %v", relays)
	}
}

func TestChooseKeepers(t *testing.T) {
	open := func(bundles int64) JobState {
		return JobState{Shards: map[uint32]Progress{0: {open: big.NewInt(bundles)}}}
	}
	for name, c := range map[string]struct {
		purpose Purpose
		pcs     map[int]JobState
		coming  []int
		want    []int
	}{
		"no PC has the job":         {purpose: ReadFiles},
		"three complete ledgers":    {ReadRecords, map[int]JobState{0: open(0b0011), 1: open(0), 3: open(0), 4: open(0), 5: open(0)}, nil, []int{1, 3, 4}},
		"one knows another bundle":  {ReadRecords, map[int]JobState{0: open(1), 1: open(1), 2: open(1), 3: open(1), 4: open(0b1110)}, nil, []int{0, 1, 2, 4}},
		"two are on their way":      {ReadRecords, map[int]JobState{0: open(0), 1: open(0), 2: open(0), 3: open(0)}, []int{2, 3}, []int{0}},
		"files are not needed":      {ReadRecords, map[int]JobState{0: {Stores: true}, 1: open(0)}, nil, []int{1}},
		"files, even if it refuses": {ReadFiles, map[int]JobState{0: {Stores: true, Declines: true}, 1: open(0), 2: {Declines: true}}, nil, []int{0, 1}},
	} {
		s := newScene()
		s.Purpose = c.purpose
		for n, state := range c.pcs {
			s.setJob(n, state)
		}
		for _, n := range c.coming {
			s.Coming[id(n)] = true
		}
		if got := s.chosen(); !slices.Equal(got, c.want) {
			t.Errorf("%s: chose %v, want %v", name, got, c.want)
		}
	}
}

func TestChooseHoldersOfOneFile(t *testing.T) {
	for name, c := range map[string]struct{ holders, want []int }{
		"they store the job": {holders: []int{1, 3}, want: []int{1, 3}},
		"none does any more": {holders: []int{5}, want: []int{0, 1, 2, 3}},
		"they are unknown":   {want: []int{0, 1, 2, 3}},
	} {
		s := newScene()
		s.Purpose = ReadFiles
		for n := range 4 {
			s.setJob(n, JobState{Stores: true})
		}
		for _, n := range c.holders {
			s.Holders = append(s.Holders, id(n))
		}
		if got := s.chosen(); !slices.Equal(got, c.want) {
			t.Errorf("%s: chose %v, want %v", name, got, c.want)
		}
	}
}

func TestChooseFrozenUnitsAndRefusals(t *testing.T) {
	for name, c := range map[string]struct {
		state   JobState // of PC 5
		opensIn time.Duration
		waiting uint64
		want    []int
	}{
		"it has all units":         {state: JobState{Frozen: 2}, waiting: 2, want: []int{5}},
		"it has some":              {state: JobState{Frozen: 2}, waiting: 4, want: []int{5, 7}},
		"it claims too many":       {state: JobState{Frozen: 99}, waiting: 4, want: []int{5, 7}},
		"it may be woken soon":     {state: JobState{Frozen: 2}, opensIn: 10 * time.Minute, waiting: 2},
		"other units do not wait":  {state: JobState{Frozen: 2}, opensIn: 10 * time.Minute, waiting: 4, want: []int{7}},
		"it may be woken tomorrow": {state: JobState{Frozen: 2}, opensIn: 12 * time.Hour, waiting: 2, want: []int{7}},
		"it still declines":        {state: JobState{Declines: true, DeclinesUntil: evening.Add(time.Second)}, waiting: 4, want: []int{7, 0}},
		"its refusal has expired":  {state: JobState{Declines: true, DeclinesUntil: evening}, waiting: 4, want: []int{7, 5}},
	} {
		s := newScene()
		s.setJob(5, c.state)
		s.Work.Waiting, s.Notices[5].Availability.Windows = c.waiting, always.From(evening.Add(c.opensIn))
		s.Notices[7].Availability.Speed, s.Notices[5].Availability.Speed = 2000, 1500
		if got := s.chosen(); !slices.Equal(got, c.want) {
			t.Errorf("%s: chose %v, want %v", name, got, c.want)
		}
	}
}
