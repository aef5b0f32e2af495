package why

import (
	"maps"
	"slices"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// CommandMissing reports whether every machine that could run the job has declined it for lack of its command or interpreter.
func (e Explanation) CommandMissing() bool { return e.allDeclined("command") }

// RegionMissing reports whether every machine that could run the job has declined it, some for lack of its time zone or locale.
func (e Explanation) RegionMissing() bool {
	return e.allDeclined("command", "region") && !e.CommandMissing()
}

func (e Explanation) allDeclined(codes ...string) bool {
	declined := agentsWith(e.Reasons, codes...)
	unsuited := agentsWith(e.Reasons, "version", "group", "platform", "native_off", "sandbox", "scripts", "policy", "memory", "cores")
	return declined > 0 && declined+unsuited == agentsIn(e.Reasons) && e.Offline.WithWake+e.Offline.WithoutWake == 0
}

// lackingCommand holds, for each job, the agents whose latest answer was that they lack its command, time zone or locale. A PC that has
// declined a job is thus not awaited after it has gone to sleep.
type lackingCommand map[jobs.JobID]map[jobs.AgentID]gridv1.Obstacle

func (l lackingCommand) record(job jobs.JobID, agent jobs.AgentID, answer gridv1.Obstacle) {
	switch {
	case answer == gridv1.Obstacle_OBSTACLE_NO_ANSWER:
	case answer != gridv1.Obstacle_OBSTACLE_COMMAND && answer != gridv1.Obstacle_OBSTACLE_REGION:
		delete(l[job], agent)
	case l[job] == nil:
		l[job] = map[jobs.AgentID]gridv1.Obstacle{agent: answer}
	default:
		l[job][agent] = answer
	}
}

func (l lackingCommand) forgetEnded(store *records.Store) {
	maps.DeleteFunc(l, func(job jobs.JobID, _ map[jobs.AgentID]gridv1.Obstacle) bool { return !store.IsRunnable(job) })
}

// countCandidates changes the counts of a job that some agents have declined for lack of its command, so that they cover exactly the
// machines that could run it; CommandMissing relies on that. It leaves out drained agents and machines that have been off for days,
// and adds the offline machines that CountOffline ignores. It returns the offline PCs that have yet to try the job.
func (s *Service) countCandidates(job records.Job, obstacles map[jobs.AgentID]gridv1.Obstacle, agents []peer.Member, machines []*gridv1.EnrolledMachine) Offline {
	for _, m := range agents {
		isDrained := func(e *gridv1.EnrolledMachine) bool {
			return jobs.AgentID(e.GetId()) == m.ID && IsDrained(e)
		}
		if m.Draining && s.lacking[job.ID][m.ID] == gridv1.Obstacle_OBSTACLE_NONE && slices.ContainsFunc(machines, isDrained) { // A metered PC drains only for a while.
			delete(obstacles, m.ID)
		}
	}
	var awaited []*gridv1.EnrolledMachine
	canWake := len(machines) > 0 && s.o.CanWake(job.ID, job.Manifest)
	for _, m := range machines {
		id := jobs.AgentID(m.GetId())
		mayReturn := s.o.Store.SeenLately(id, time.Now()) || canWake && m.GetEntry().GetDetails().GetWake()
		switch {
		case !isAbsent(m) || !IsOpenTo(job.Manifest, m) || m.GetEntry().GetDetails().GetStoreOnly():
		case s.lacking[job.ID][id] != gridv1.Obstacle_OBSTACLE_NONE:
			obstacles[id] = s.lacking[job.ID][id]
		case !mayReturn:
		case supportsWake(m):
			awaited = append(awaited, m)
		default:
			obstacles[id] = gridv1.Obstacle_OBSTACLE_NO_CORES_OFFERED
		}
	}
	return CountOffline(awaited, job.Manifest)
}
