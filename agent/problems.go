package agent

import (
	"idlegrid/jobs/await"
	gridv1 "idlegrid/proto/grid/v1"
)

// setProblems stores the problems for the next check-ins, and requests one if they are urgent. See Options.WatchProblems.
func (a *Agent) setProblems(problems []*gridv1.MachineProblem, urgent bool) {
	a.problems.Store(&problems)
	if urgent {
		await.Wake(a.problemsChanged)
	}
}
