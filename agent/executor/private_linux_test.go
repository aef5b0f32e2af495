package executor_test

import (
	"sync/atomic"
	"testing"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
)

func TestPrivateEnvironmentsAreDeletedWithTheirJobs(t *testing.T) {
	p, _ := newNativePool(t)
	var ended atomic.Bool
	p.SetLiveJobs(func(id jobs.JobID) bool { return !id.IsZero() && !ended.Load() })
	public, private := programWithScript(t, "true public"), programWithScript(t, "true private")
	public.Job, private.Job, private.PrivatePackages = jobs.JobID{1}, jobs.JobID{2}, true
	const project = "lib/python3.12/site-packages/tool-1.dist-info/"
	unrecorded := programWithPackage(t, map[string]string{project + "INSTALLER": "pip", project + "direct_url.json": `{"url": "tool.whl"}`})
	for _, prog := range []*executor.Program{public, private, unrecorded} {
		must(t, p.Prepare(t.Context(), prog))
	}
	for _, hasEnded := range []bool{false, true} {
		ended.Store(hasEnded)
		p.PurgeEnvironments(t.Context())
		got := [...]bool{p.IsInstalled(public.Packages), p.IsInstalled(private.Packages), p.IsInstalled(unrecorded.Packages)}
		if want := [...]bool{true, !hasEnded, false}; got != want {
			t.Errorf("the jobs have ended: %v; the public, private and unrecorded environments exist: %v, want %v", hasEnded, got, want)
		}
	}
}
