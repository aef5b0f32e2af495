package e2e_test

import (
	"testing"

	"idlegrid/jobs/testenv"
)

func TestVerifyNativeJobs(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := nativeGrid(t, 3)
	steady := g.nativeJob("steady", `sh -c 'echo ${unit} > result; date +%N >&2'`, 12, "verify: 100%")
	g.must("gridctl", "submit", steady, "--wait", "-d", "steady-out").says(t, "12 of 12 sampled units confirmed")
	g.must("gridctl", "describe", "steady").says(t, "the job sealed")
	clock := g.nativeJob("clock", `sh -c 'date +%N > result'`, 12, "verify: 2%")
	g.exits(3, "gridctl", "submit", clock, "--wait", "-d", "clock-out").says(t, "this program is not reproducible", "not sealed")
}
