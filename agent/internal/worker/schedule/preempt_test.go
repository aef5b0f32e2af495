package schedule

import (
	"testing"

	"idlegrid/agent/internal/worker/lease"
)

// full fills both slots with long units of b, gives a an express turn, and then applies a change.
func full(change func(*scene)) func(*scene) {
	return func(s *scene) {
		s.run(s.b, 10*minute).PausedMemory = 10 * mib
		s.run(s.b, 10*minute).PausedMemory = 50 * mib
		s.a.Allowance, s.a.LeastMemory = expressAllowance, s.a.Memory
		change(s)
	}
}

func granted(change func(*scene)) func(*scene) {
	return full(func(s *scene) { queue(s.a, 1); s.a.Preempts = true; change(s) })
}

func paused(change func(*scene)) func(*scene) {
	return granted(func(s *scene) {
		s.Preemption, s.Runs[0].Paused, s.a.Allowance = &Preemption{For: s.a.ID, Until: now.Add(minute)}, true, 0
		change(s)
	})
}

func borrowed(change func(*scene)) func(*scene) {
	return paused(func(s *scene) { s.a.Queued = 0; s.run(s.a, second); change(s) })
}

func TestPreemptingRequests(t *testing.T) {
	const ask = "ask a 1/0 to preempt"
	both := func(change func(*Run)) func(*scene) {
		return full(func(s *scene) { change(&s.Runs[0]); change(&s.Runs[1]) })
	}
	cases{
		"long units":              {full(func(*scene) {}), ask},
		"idle agents come first":  {full(func(s *scene) { s.a.PreemptAt = now.Add(second) }), ""},
		"too little allowance":    {full(func(s *scene) { s.a.Allowance = 20 * second }), ""},
		"its units are long":      {full(func(s *scene) { s.a.Time = hour }), ""},
		"it needs two slots":      {full(func(s *scene) { s.a.Cores = 2 }), ""},
		"it is held":              {full(func(s *scene) { s.a.Conditions = Held }), ""},
		"a slot frees up":         {full(func(s *scene) { s.Runs[1].Time = 10*minute + second }), ""},
		"a copy can yield":        {full(func(s *scene) { s.Runs[1].IsCopy = true }), "ask a 1/0"},
		"memory for one more":     {full(func(s *scene) { s.Machine.Offered.Memory = 210 * mib }), ask},
		"no memory":               {full(func(s *scene) { s.Machine.Offered.Memory = 209 * mib }), ""},
		"a limit that can grow":   {full(func(s *scene) { s.Machine.Offered.Memory, s.a.LeastMemory = 200*mib, 90*mib }), ask},
		"only memory is full":     {full(func(s *scene) { s.Machine.Offered = Resources{3, 250 * mib} }), ask},
		"young runs":              {both(func(r *Run) { r.Started = now.Add(-second) }), ""},
		"other quick tests":       {both(func(r *Run) { r.Started, r.JobUnits = now.Add(-30*second), 8 }), ""},
		"a large job":             {both(func(r *Run) { r.Started, r.JobUnits = now.Add(-30*second), 9 }), ask},
		"preferred runs":          {both(func(r *Run) { r.Preferred = true }), ""},
		"runs that often paused":  {both(func(r *Run) { r.FrozenFor = 6 * minute }), ""},
		"runs that can not pause": {both(func(r *Run) { r.PausedMemory = 0 }), ""},
	}.check(t)
}

func TestPauses(t *testing.T) {
	stop := released("a all", lease.PauseEnded) + ", resume"
	cases{
		"a unit arrives":          {granted(func(*scene) {}), "pause run 0 for 5m0s"},
		"runs take turns":         {granted(func(s *scene) { s.Runs[0].FrozenFor = second }), "pause run 1 for 5m0s"},
		"a run of two cores":      {granted(func(s *scene) { s.Runs = s.Runs[:1]; s.Runs[0].Cores = 2 }), "pause run 0 for 2m30s"},
		"an ordinary lease":       {granted(func(s *scene) { s.a.Preempts = false }), ""},
		"the program loads":       {paused(func(s *scene) { s.a.Program = NotLoaded; starve(s.a) }), "load a"},
		"only one unit starts":    {paused(func(s *scene) { queue(s.a, 2); queue(s.b, 1) }), "start a 1"},
		"the lease was revoked":   {paused(func(s *scene) { s.a.Queued = 0 }), "resume"},
		"the unit runs":           {borrowed(func(s *scene) { s.Machine.Offered.Memory = 210 * mib }), ""},
		"another slot frees up":   {borrowed(func(s *scene) { s.Runs = append(s.Runs[:1], s.Runs[2]) }), "resume"},
		"the paused job ends":     {borrowed(func(s *scene) { s.Runs[0].Stopping = true }), "resume"},
		"the allowance runs out":  {borrowed(func(s *scene) { s.Preemption.Until = now }), stop},
		"the owner returns":       {borrowed(func(s *scene) { s.Machine.Offered.Slots = 0 }), stop},
		"less memory is on offer": {borrowed(func(s *scene) { s.Machine.Offered.Memory = 200 * mib }), stop},
	}.check(t)
}

func TestExpressUnitGetsTheMemoryThatIsLeft(t *testing.T) {
	s := newScene()
	paused(func(s *scene) { s.Machine.Offered.Memory, s.a.LeastMemory = 200*mib, 20*mib })(s)
	if got := Decide(s.View).Starts; len(got) != 1 || got[0].Memory != 90*mib {
		t.Errorf("got %+v", got)
	}
}
