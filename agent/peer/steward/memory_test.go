package steward

import (
	"testing"
	"time"

	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

func newGrowingTable(t tester, units uint64) *table {
	b := newTimedTable(t, units, 1, time.Second)
	b.m.Expires = epoch.Add(4 * awaitLargerAgents)
	b.led = ledger.New(ledger.TermsOf(jobs.JobID{1}, b.m, 0))
	b.m.Runtime, b.m.Memory, b.m.MemoryCeiling, b.failure = manifest.RuntimeNative, 1<<30, 64<<30, jobs.FailureMemory
	return b
}

func (b *table) askWithMemory(who int, slots uint32, memory *gridv1.AgentMemory) answer {
	return b.l.exchange(Ask{Agent: agent(who), Slots: slots, Others: others(b.others), memory: memory}, b.led, b.now)
}

func TestOutgrownBundleGoesToAnAgentWithAHigherLimit(t *testing.T) {
	b, fresh := newGrowingTable(t, 3), &gridv1.AgentMemory{CapacityBytes: 8 << 30}
	b.askWithMemory(1, 1, fresh)
	raised := &gridv1.AgentMemory{LimitBytes: 2 << 30, CapacityBytes: 8 << 30, Outgrown: []*gridv1.OutgrownBundle{
		{Bundle: 0, LimitBytes: 1 << 30}, {Bundle: 1, LimitBytes: 8 << 30}, // The second one is not leased to it.
	}}
	b.askWithMemory(1, 0, raised)
	if all, last := b.l.neededMemory(3), b.l.neededMemory(1); all != 0 || last <= 1<<30 {
		t.Errorf("woken PCs need %d bytes for all units, and %d for that one", all, last)
	}
	if got := b.askWithMemory(2, 1, fresh); got.lend[0].First != 1 || got.usualMemory != 2<<30 || len(got.outgrown) != 0 {
		t.Errorf("a new agent got %+v", got)
	}
	if got := b.askWithMemory(1, 1, raised); got.lend[0].First != 0 {
		t.Errorf("the first agent got %+v", got)
	}
}
