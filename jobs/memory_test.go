package jobs

import "testing"

func TestExceededMemory(t *testing.T) {
	for failure, want := range map[Failure]uint64{
		{FailureMemory, MemoryExceededText(3<<30) + ", and so on"}:                             3 << 30,
		{FailureMemory, "used more than its 512 MiB of memory; raise memory: in the job file"}: 512 << 20, // as released
		{FailureMemory, MemoryExceededText(1 << 62)}:                                           0,
		{FailureMemory, MemoryExceededText(1000)}:                                              0,
		{FailureExit, MemoryExceededText(1 << 30)}:                                             0,
	} {
		if got, ok := failure.ExceededMemory(); ok != (want > 0) || ok && got != want {
			t.Errorf("%v: got %d, %v, want %d", failure, got, ok, want)
		}
	}
}
