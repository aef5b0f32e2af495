package sandbox_test

import (
	"fmt"
	"testing"

	"golang.org/x/sys/unix"

	"idlegrid/agent/executor"
)

func TestUnitsRunAtIdlePriority(t *testing.T) {
	// Fields 19 and 41 of /proc/PID/stat are the nice value and the scheduling policy.
	unit := shell("cut -d ' ' -f 19,41 /proc/self/stat; ionice")
	expect(t, newPool(t, executor.Options{Background: true}), program(), unit, fmt.Sprintf("19 %d\nidle\n", unix.SCHED_IDLE))
}
