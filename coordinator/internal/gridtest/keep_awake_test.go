package gridtest_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/coordinator/internal/gridtest"
	userjob "idlegrid/coordinator/internal/submitter/job"
	"idlegrid/coordinator/internal/timing"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

// One PC sleeps while it runs two long units, which then restart on a second.
func TestNightRestartsSuggestKeepAwake(t *testing.T) {
	testenv.Slow(t)
	runNight(t, func(t *testing.T, o *nightOffice) {
		o.addStoringAgent()
		for range 2 {
			o.addPC(peer.Office, homeSubnet, "keep_awake: false", func(m *gridtest.Machine) {
				m.Power.SleepAfter = 45 * time.Minute
				m.WatchProblems = func(_ context.Context, report func([]*gridv1.MachineProblem, bool)) {
					report([]*gridv1.MachineProblem{{Kind: gridv1.ProblemKind_PROBLEM_KIND_SLEEP_TIMEOUT}}, true)
				}
			})
		}
		o.AwaitPool(3)
		j := o.submit(gridtest.Slots, 3*time.Hour)
		expectAdvice := func(want bool) {
			t.Helper()
			const text = "2 office PCs may go to sleep"
			c, job := o.connect(o.User, j)
			defer c.Close()
			all := []userjob.Status{whole(c, job).Status(t.Context())}
			userjob.Explain(t.Context(), all)
			notices := all[0].TimingNotices(false)
			if slices.ContainsFunc(notices, func(n timing.Notice) bool { return strings.Contains(n.Text, text) }) != want {
				t.Errorf("the submitter reads %+v", notices)
			}
			if problems := statusOf(t, o.Coordinator).GetCoordinator().GetProblems(); strings.Contains(strings.Join(problems, "\n"), text) != want {
				t.Errorf("the operator reads %q", problems)
			}
		}
		o.pcs[0].Owner.Types(false)
		o.until(time.Hour, "the first PC sleeps", o.pcs[0].Power.Asleep)
		expectAdvice(false)
		o.pcs[1].Owner.Types(false)
		time.Sleep(10 * time.Minute)
		expectAdvice(true)
	})
}
