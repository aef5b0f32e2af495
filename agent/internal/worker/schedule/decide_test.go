package schedule

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/internal/worker/lease"
	"idlegrid/agent/internal/worker/link"
	"idlegrid/jobs"
	"idlegrid/jobs/when"
)

const (
	mib    = 1 << 20
	second = time.Second
	minute = time.Minute
	hour   = time.Hour
)

var now = time.Date(2026, 1, 5, 9, 0, 0, 0, time.UTC)

// scene is an idle agent with two slots and two jobs, a and b, in that order. Both may be asked for work.
type scene struct {
	View
	a, b *Shard
}

func newScene() *scene {
	s := &scene{View: View{Now: now, Machine: Machine{Offered: Resources{Slots: 2}, Capacity: Resources{Slots: 2}}}}
	for _, name := range []byte("ab") {
		s.Shards = append(s.Shards, Shard{
			ID: jobs.ShardID{Job: jobs.JobID{name}}, Job: Job{Demand: Demand{Cores: 1, Memory: 100 * mib}, Program: Ready},
			Link: link.Status{HeartbeatAt: when.Never(), Fresh: true}, WaitingSince: now,
		})
	}
	s.a, s.b = &s.Shards[0], &s.Shards[1]
	return s
}

func queue(s *Shard, units int) { s.Queued, s.Held = units, s.Held+units }

// starve lets the queues of shards have waited for as long as long units may.
func starve(shards ...*Shard) {
	for _, s := range shards {
		s.StarvedSince = now.Add(-queueWait)
	}
}

// run adds a run of a shard for each age, and returns the last.
func (s *scene) run(of *Shard, ages ...time.Duration) *Run {
	for _, age := range ages {
		of.Held++
		s.Runs = append(s.Runs, Run{Shard: of.ID, Bundle: uint64(len(s.Runs)), Demand: of.Demand, Started: now.Add(-age)})
	}
	return &s.Runs[len(s.Runs)-1]
}

// ownerStays freezes all runs ten minutes ago, and gives work back.
func (s *scene) ownerStays(keep time.Duration) {
	s.Machine.Offered.Slots, s.Machine.GiveBack, s.Machine.KeepFrozen = 0, true, keep
	for i := range s.Runs {
		s.Runs[i].FrozenAt = now.Add(-10 * minute)
	}
}

func describe(p Plan) (actions []string) {
	for _, r := range p.Releases {
		which := [...]string{fmt.Sprint(r.Selector.Bundles), "all", "leased", "queued", "waiting"}[r.Selector.Scope]
		actions = append(actions, released(fmt.Sprintf("%c %s", r.Shard.Job[0], which), r.Reason))
	}
	if p.Pause != nil {
		actions = append(actions, fmt.Sprintf("pause run %d for %s", p.Pause.Run, p.Pause.Until.Sub(now)))
	}
	if p.Resume {
		actions = append(actions, "resume")
	}
	if len(actions) > 0 {
		return actions // The worker decides again.
	}
	for _, job := range p.Loads {
		actions = append(actions, fmt.Sprintf("load %c", job[0]))
	}
	for _, s := range p.Starts {
		actions = append(actions, fmt.Sprintf("start %c %d", s.Shard.Job[0], s.Units))
	}
	for _, e := range p.Exchanges {
		actions = append(actions, fmt.Sprintf("ask %c %d/%d", e.Shard.Job[0], e.Slots, e.CopySlots))
		if e.Preempting {
			actions[len(actions)-1] += " to preempt"
		}
	}
	return actions
}

func released(what string, reason lease.Reason) string {
	return fmt.Sprintf("release %s: %s", what, reason)
}

// A case's actions are joined by commas. "ask a 2/1" requests work for two slots, of which one may get a copy.
type cases map[string]struct {
	set  func(*scene)
	want string
}

func (c cases) check(t *testing.T) {
	t.Helper()
	for name, test := range c {
		s := newScene()
		test.set(s)
		shards, runs := slices.Clone(s.Shards), slices.Clone(s.Runs)
		plan := Decide(s.View)
		if got := strings.Join(describe(plan), ", "); got != test.want {
			t.Errorf("%s:\n     got %s\nexpected %s", name, got, test.want)
		}
		if len(plan.Releases) == 0 && plan.Pause == nil && !plan.Resume && !plan.WakeAt.After(now) {
			t.Errorf("%s: the next decision is due at once, which is a busy loop", name)
		}
		if !reflect.DeepEqual(shards, s.Shards) || !reflect.DeepEqual(runs, s.Runs) {
			t.Errorf("%s: Decide modified its view", name)
		}
	}
}

func TestRequests(t *testing.T) {
	cases{
		"idle":                       {func(*scene) {}, "ask a 2/0"},
		"one slot is free":           {func(s *scene) { s.run(s.a, 0) }, "ask a 1/0"},
		"units of unknown length":    {func(s *scene) { s.run(s.a, 0, 0) }, ""},
		"long units":                 {func(s *scene) { s.a.Time = hour; s.run(s.a, minute, 0) }, ""},
		"a long unit ends soon":      {func(s *scene) { s.a.Time = hour; s.run(s.a, hour-lowWater/2, 0) }, "ask a 1/0"},
		"a long unit is overdue":     {func(s *scene) { s.a.Time = hour; s.run(s.a, hour+lowWater, 0) }, ""},
		"short units":                {func(s *scene) { s.a.Time = lowWater / 2; s.run(s.a, 0, 0) }, "ask a 2/0"},
		"a queue that will last":     {func(s *scene) { s.a.Time = second; s.run(s.a, 0, 0); queue(s.a, 4) }, ""},
		"a request is in flight":     {func(s *scene) { s.a.Link.RequestSentAt, s.a.Link.RequestAt = now, when.Never() }, ""},
		"a steward hangs":            {func(s *scene) { s.a.Link.RequestSentAt, s.a.Link.RequestAt = now.Add(-replyWait), when.Never() }, "ask b 2/2"},
		"a heartbeat is due":         {func(s *scene) { s.run(s.b, 0, 0); s.b.Link.HeartbeatAt = now }, "ask b 0/0"},
		"a request is a heartbeat":   {func(s *scene) { s.a.Link.HeartbeatAt = now }, "ask a 2/0"},
		"a backs off":                {func(s *scene) { s.a.BackoffUntil = now.Add(second) }, "ask b 2/2"},
		"a is held":                  {func(s *scene) { s.a.Conditions = Held }, "ask b 2/2"},
		"a's results do not fit":     {func(s *scene) { s.a.Conditions = NoRoom }, "ask b 2/2"},
		"a's leases are stale":       {func(s *scene) { queue(s.a, 4); s.a.Link.Fresh = false }, "ask b 1/0"},
		"a is too large":             {func(s *scene) { s.Machine.Offered.Memory, s.a.Memory = 150*mib, 200*mib }, "ask b 1/1"},
		"a has all that fits":        {func(s *scene) { s.Machine.Offered.Memory, s.b.Memory = 150*mib, mib; s.run(s.a, 0) }, "ask b 1/1"},
		"the backlog is full":        {func(s *scene) { s.Machine.Conditions = BacklogFull; queue(s.a, 1) }, ""},
		"no slots":                   {func(s *scene) { s.Machine.Offered.Slots = 0; queue(s.a, 1); s.a.Program = NotLoaded }, ""},
		"a frozen unit is next":      {func(s *scene) { s.run(s.a, 0).FrozenAt = now }, ""},
		"a slot waits for a's reply": {func(s *scene) { s.b.Time = second; s.run(s.b, 0); queue(s.b, 9) }, "ask a 1/0"},
		"a's turn has come":          {func(s *scene) { s.b.Time = minute; s.run(s.b, 0); queue(s.b, 9) }, "ask a 1/0"},
	}.check(t)
}

func TestStarts(t *testing.T) {
	quiet := func(s *scene) { s.a.Link.RequestAt, s.b.Link.RequestAt = when.Never(), when.Never() }
	batch := func(unit time.Duration, queued int) func(*scene) {
		return func(s *scene) { quiet(s); s.a.Time, s.a.Batched = unit, true; s.run(s.a, 0); queue(s.a, queued) }
	}
	wide := func(average, elapsed, waited time.Duration) func(*scene) {
		return func(s *scene) {
			quiet(s)
			s.a.Cores, s.a.WaitingSince, s.b.Time = 2, now.Add(-waited), average
			s.run(s.b, elapsed)
			queue(s.a, 1)
			queue(s.b, 1)
			starve(s.a, s.b)
		}
	}
	afterLoading := func(loading time.Duration) func(*scene) {
		return func(s *scene) {
			quiet(s)
			s.a.Program, s.a.LoadingSince, s.b.Time = Loading, now.Add(-loading), hour
			queue(s.a, 1)
			queue(s.b, 2)
		}
	}
	givesUp := released("a waiting", lease.NoSlotSoon)
	cases{
		"in the order of turns":    {func(s *scene) { quiet(s); queue(s.a, 1); queue(s.b, 5) }, "start a 1, start b 1"},
		"the program is missing":   {func(s *scene) { queue(s.a, 2); s.a.Program = NotLoaded }, "load a"},
		"the job has just ended":   {func(s *scene) { quiet(s); queue(s.a, 2); s.a.Conditions = Ended }, ""},
		"an unusable program":      {func(s *scene) { quiet(s); queue(s.a, 50); s.a.Program = Unusable }, "start a 50"},
		"memory for one":           {func(s *scene) { quiet(s); s.Machine.Offered.Memory = 150 * mib; queue(s.a, 2) }, "start a 1"},
		"native beyond the memory": {func(s *scene) { quiet(s); s.Machine.TotalMemory, s.a.Native = 50*mib, true; queue(s.a, 1) }, ""},
		"a batch of tiny units":    {batch(time.Microsecond, 1000), "start a 100"},
		"a batch of short units":   {batch(time.Millisecond, 1000), "start a 10"},
		"a batch leaves some":      {batch(time.Microsecond, 20), "start a 5"},

		"a slot waits for an earlier turn's program": {afterLoading(longWait / 2), "start b 1"},
		"but not for long":                           {afterLoading(longWait), "start b 1, start b 1"},

		"a wide unit reserves, as a run ends soon":   {wide(minute, minute-second, 0), released("b waiting", lease.NoSlotSoon)},
		"a wide unit has not waited long":            {wide(10*minute, 5*minute, 4*minute), givesUp},
		"a wide unit has waited long":                {wide(10*minute, 5*minute, 6*minute), released("b waiting", lease.NoSlotSoon)},
		"a wide unit behind a long overdue run":      {wide(10*minute, 30*minute, 31*minute), givesUp},
		"a wide unit behind a run of unknown length": {wide(0, minute, hour), givesUp},
	}.check(t)
}

func TestReleases(t *testing.T) {
	busy := func(change func(*scene)) func(*scene) {
		return func(s *scene) { s.run(s.a, 2*second, second); queue(s.a, 4); change(s) }
	}
	cases{
		"leaving":             {busy(func(s *scene) { s.Machine.Conditions = Leaving }), released("a all", lease.Leaving)},
		"the disk fails":      {busy(func(s *scene) { s.Machine.Conditions = DiskFailed }), released("a all", lease.StorageUnavailable)},
		"the agent upgrades":  {busy(func(s *scene) { s.Machine.Conditions = Upgrading }), released("a queued", lease.Upgrading)},
		"the store is full":   {busy(func(s *scene) { s.Machine.Conditions = StoreFull }), released("a queued", lease.StorageUnavailable)},
		"refused":             {busy(func(s *scene) { s.a.Conditions = Refused }), released("a all", lease.Refused)},
		"held":                {busy(func(s *scene) { s.a.Link.OnHold = true }), released("a queued", lease.OnHold)},
		"awaits confirmation": {busy(func(s *scene) { s.a.Link.ConfirmBy = now.Add(second) }), ""},
		"unconfirmed":         {busy(func(s *scene) { s.a.Link.ConfirmBy = now }), released("a leased", lease.Unconfirmed)},
		"memory for both":     {busy(func(s *scene) { s.Machine.Offered.Memory = 200 * mib }), ""},
		"memory for one":      {busy(func(s *scene) { s.Machine.Offered.Memory = 199 * mib }), released("a [1]", lease.MemoryNeeded)},
		"about to be frozen":  {busy(func(s *scene) { s.Machine.Offered = Resources{Memory: 150 * mib} }), ""},
		"too few cores":       {func(s *scene) { s.a.Cores = 3; queue(s.a, 1) }, released("a waiting", lease.CoresNeeded)},
	}.check(t)
}

func TestUnitsWithoutASlotAreReleased(t *testing.T) {
	// The units of b have waited behind two runs of a.
	waited := func(d time.Duration, change func(*scene)) func(*scene) {
		return func(s *scene) { s.run(s.a, 0, 0); queue(s.b, 2); s.b.StarvedSince = now.Add(-d); change(s) }
	}
	unchanged := func(*scene) {}
	short := func(s *scene) { s.b.Time = second }
	loading := func(s *scene) { s.b.Program, s.b.LoadingSince = Loading, now }
	releasesB := released("b waiting", lease.NoSlotSoon)
	cases{
		"not at once":                {waited(queueWait-1, unchanged), ""},
		"behind another job":         {waited(queueWait, unchanged), releasesB},
		"behind their own job":       {func(s *scene) { s.b.Time = hour; s.run(s.b, hour+lowWater, 0); queue(s.b, 1); starve(s.b) }, releasesB},
		"behind a frozen unit":       {waited(queueWait, func(s *scene) { s.Machine.Offered.Slots, s.Runs[1].FrozenAt = 1, now }), releasesB},
		"behind the backlog":         {waited(queueWait, func(s *scene) { s.Runs, s.Machine.Conditions = nil, BacklogFull }), releasesB},
		"a queue that moves":         {waited(hour, func(s *scene) { s.Runs, s.a.Link.RequestAt = s.Runs[:1], when.Never() }), "start b 1"},
		"units that came back":       {waited(queueWait, func(s *scene) { s.b.StarvedReleases = 1 }), ""},
		"units that often came back": {waited(longWait, func(s *scene) { s.b.StarvedReleases = 100 }), releasesB},
		"short units wait":           {waited(2*second, short), ""},
		"but not for long":           {waited(3*second, short), releasesB},
		"loading, with no slot":      {waited(queueWait, loading), releasesB},
		"loading, a slot soon":       {waited(hour, func(s *scene) { loading(s); s.Runs[0].Time = second }), ""},
		"loading, behind a job that loads": {
			waited(queueWait, func(s *scene) { loading(s); s.Runs, s.a.Program, s.a.LoadingSince = nil, Loading, now; queue(s.a, 2) }), releasesB,
		},
	}.check(t)
}

func TestOwnerStays(t *testing.T) {
	frozen := func(keep time.Duration, change func(*scene, *Run)) func(*scene) {
		return func(s *scene) { r := s.run(s.a, hour); s.ownerStays(keep); change(s, r) }
	}
	unchanged := func(*scene, *Run) {}
	ends, kept, expires := released("a [0]", lease.OwnerReturned), released("a [0]", lease.OwnerReturnedKeep), released("a [0]", lease.KeptTooLong)
	cases{
		"a short visit":              {frozen(hour, func(s *scene, _ *Run) { s.Machine.GiveBack = false; queue(s.a, 1) }), ""},
		"queued units":               {func(s *scene) { queue(s.a, 1); s.ownerStays(hour) }, released("a waiting", lease.OwnerReturned)},
		"keeping is off":             {frozen(0, unchanged), ends},
		"a long unit":                {frozen(hour, unchanged), kept},
		"a unit that had just begun": {frozen(hour, func(_ *scene, r *Run) { r.Started = r.FrozenAt.Add(-second) }), ends},
		"a recent checkpoint":        {frozen(hour, func(_ *scene, r *Run) { r.CheckpointedAt = r.FrozenAt.Add(-minute) }), ends},
		"an old checkpoint":          {frozen(hour, func(_ *scene, r *Run) { r.CheckpointedAt = r.FrozenAt.Add(-20 * minute) }), kept},
		"wider than the offer":       {frozen(hour, func(s *scene, r *Run) { s.Machine.Offered.Slots, r.Cores = 1, 2 }), ends},
		"its bundle still runs":      {frozen(hour, func(s *scene, _ *Run) { s.Machine.Offered.Slots = 1; s.run(s.a, 0).Bundle = 0 }), ""},
		"kept, within the limit":     {frozen(hour, func(_ *scene, r *Run) { r.ParkedAt = now.Add(-hour + second) }), ""},
		"kept, at the limit":         {frozen(hour, func(_ *scene, r *Run) { r.ParkedAt = now.Add(-hour) }), expires},
		"kept, and memory is short":  {frozen(0, func(_ *scene, r *Run) { r.ParkedAt = now }), expires},
		"kept, and the offer may grow": {
			frozen(hour, func(s *scene, r *Run) {
				r.ParkedAt, r.Cores, s.Machine.Offered.Slots, s.Machine.SlotsSince = now, 2, 1, now
			}), "",
		},
		"kept, and the offer stays small": {
			frozen(hour, func(s *scene, r *Run) { r.ParkedAt, r.Cores, s.Machine.Offered.Slots = now, 2, 1 }), released("a [0]", lease.CoresNeeded),
		},
		"kept, and refused": {
			frozen(hour, func(s *scene, r *Run) { r.ParkedAt, s.a.Held, s.a.Conditions = now, 0, Refused }), released("a all", lease.Refused),
		},
	}.check(t)
}

func TestFrozenMemoryAndDownloads(t *testing.T) {
	for name, test := range map[string]struct {
		set           func(*scene)
		memory        uint64
		stopsFetching bool
	}{
		"no limit":              {func(*scene) {}, NoLimit, false},
		"beside a running unit": {func(s *scene) { s.Machine.Offered.Memory = 130 * mib; s.run(s.a, 0) }, 30 * mib, false},
		"a short visit":         {func(s *scene) { s.Machine.Offered = Resources{Memory: 50 * mib} }, 50 * mib, false},
		"a metered network":     {func(s *scene) { s.Machine.Offered.Slots, s.Machine.Metered = 0, true }, NoLimit, true},
		"nothing is kept":       {func(s *scene) { s.ownerStays(hour) }, 0, true},
		"a unit is kept":        {func(s *scene) { s.run(s.a, hour).ParkedAt = now; s.ownerStays(hour); s.Machine.KeptMemory = 10 * mib }, 10 * mib, true},
	} {
		s := newScene()
		test.set(s)
		if p := Decide(s.View); p.FrozenMemory != test.memory || p.StopFetching != test.stopsFetching {
			t.Errorf("%s: frozen units may use %d bytes; downloads stop: %v", name, p.FrozenMemory, p.StopFetching)
		}
	}
}

func TestCopies(t *testing.T) {
	copying := func(change func(*scene)) func(*scene) {
		return func(s *scene) {
			s.run(s.a, hour).IsCopy = true
			s.run(s.a, minute).IsCopy = true
			change(s)
		}
	}
	cases{
		"no other job has work":       {func(s *scene) { s.b.Link.Exhausted = true }, "ask a 2/2"},
		"other jobs are still polled": {copying(func(*scene) {}), "ask b 1/0"},
		"a first run displaces one":   {copying(func(s *scene) { queue(s.b, 1) }), released("a [1]", lease.Displaced)},
		"only one at a time":          {copying(func(s *scene) { queue(s.b, 1); starve(s.b); s.Runs[1].Stopping = true }), ""},
		"not before it can start":     {copying(func(s *scene) { queue(s.b, 1); s.b.Program = Loading }), ""},
		"a copy displaces none":       {copying(func(s *scene) { queue(s.b, 1); s.b.NextIsCopy = true; starve(s.b) }), released("b waiting", lease.NoSlotSoon)},
	}.check(t)
}

func TestWakeup(t *testing.T) {
	for name, test := range map[string]struct {
		set  func(*scene)
		want time.Duration
	}{
		"nothing is due":      {func(*scene) {}, link.PollInterval},
		"the next poll":       {func(s *scene) { s.a.Link.RequestAt = now.Add(3 * second) }, 3 * second},
		"a back-off ends":     {func(s *scene) { s.a.Link.RequestAt, s.a.BackoffUntil = now, now.Add(4*second) }, 4 * second},
		"a heartbeat":         {func(s *scene) { s.a.Link.HeartbeatAt = now.Add(5 * second) }, 5 * second},
		"a reply is late":     {func(s *scene) { s.a.Link.RequestAt = now }, replyWait},
		"a batch takes long":  {func(s *scene) { s.run(s.a, 0).Pending = 3 }, BatchTimeout},
		"the supply runs low": {func(s *scene) { s.a.Time = 5 * second; s.run(s.a, 0, 0) }, 5*second - lowWater + 1},
		"overdue units":       {func(s *scene) { s.a.Time = lowWater; s.run(s.a, lowWater+1, lowWater+1); queue(s.a, 2) }, link.MinInterval},
		"a unit gets no slot": {func(s *scene) { s.run(s.a, 0, 0); queue(s.b, 1) }, queueWait},
	} {
		s := newScene()
		s.a.Link.RequestAt, s.b.Link.RequestAt = when.Never(), when.Never()
		test.set(s)
		if got := Decide(s.View).WakeAt.Sub(now); got != test.want {
			t.Errorf("%s: the next decision is in %s, expected %s", name, got, test.want)
		}
	}
}

func TestBlockers(t *testing.T) {
	for name, test := range map[string]struct {
		set      func(*scene)
		want     Blockers
		couldRun bool
	}{
		"none":               {func(*scene) {}, 0, true},
		"installing":         {func(s *scene) { queue(s.a, 1); s.a.Program = Installing }, InstallingPackages | ProgramMissing, false},
		"loading, no leases": {func(s *scene) { s.a.Program = Loading }, 0, true},
		"faulty":             {func(s *scene) { s.a.Link.Health = 2 }, Faulty, true},
		"the owner is here":  {func(s *scene) { s.Machine.Offered.Slots = 0 }, NoSlots | CoresInUse, false},
		"too wide":           {func(s *scene) { s.a.Cores = 3 }, CoresInUse | NoFitSoon | EnoughLeased | ExceedsCores, false},
		"too large":          {func(s *scene) { s.Machine.Capacity.Memory = mib }, ExceedsMemory, true},
	} {
		s := newScene()
		test.set(s)
		if got := s.Blockers(s.a); got != test.want || s.CouldRun(s.a) != test.couldRun {
			t.Errorf("%s: blockers %b, expected %b; could run: %v", name, got, test.want, s.CouldRun(s.a))
		}
	}
}
