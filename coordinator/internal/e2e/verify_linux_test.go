package e2e_test

import (
	"testing"

	"idlegrid/jobs/testenv"
)

// TestVerifyDuringAnUpgrade has released agents run a job with the key verify. They must not run its checks.
func TestVerifyDuringAnUpgrade(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	g := releasedGrid(t, secondRelease, 2)
	g.upgrade()
	g.exits(1, "gridctl", "submit", g.job("checked", 12, 1, "verify: 2%"), "--wait", "-d", "out").says(t, "not sealed", "upgrade the coordinator")
	g.upgrade(g.coordinator)
	g.exits(3, "gridctl", "results", "checked", "-d", "out", "--seal").says(t, "not sealed", "gridagent is too old")
	g.upgrade(g.agents...)
	g.must("gridctl", "results", "checked", "-d", "out", "--seal").says(t, "confirmed by other PCs", "sealed job")
}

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
