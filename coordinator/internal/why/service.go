// Package why explains why jobs wait. The coordinator asks the agents and passes on only counts, so a submitter never learns
// the answer of one PC.
package why

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

const (
	// surveyTimeout bounds one round of questions to all agents, and askTimeout each question.
	surveyTimeout = 3 * time.Second
	askTimeout    = 1500 * time.Millisecond
	parallelAsks  = 64
	// cachePerAgent keeps the questions about one job below ten a second, whatever the size of the pool.
	cachePerAgent = 100 * time.Millisecond
)

// Options are the dependencies of a Service.
type Options struct {
	Store   *records.Store
	Members func() []peer.Member
	Dial    func(address string, id jobs.AgentID) (grpc.ClientConnInterface, error)
	Leases  func() map[jobs.AgentID][]jobs.JobID // the jobs that each agent works on
	// Excluded returns the agents from which stewards withhold a job's open units.
	Excluded func(records.Job) map[jobs.AgentID]gridv1.AgentHealth
	// Machines returns the inventory. It is optional: without it, offline PCs are not counted, and store-only agents are.
	Machines func() []*gridv1.EnrolledMachine
	// CanWake reports whether a PC could be woken to run a job. It is required with Machines.
	CanWake func(jobs.JobID, *manifest.Manifest) bool
}

// Service answers Scheduling.Why on the coordinator.
type Service struct {
	gridv1.UnimplementedSchedulingServer
	o Options

	turn    chan struct{} // a lock that a caller can stop waiting for; guards cache and lacking
	cache   map[jobs.JobID]survey
	lacking lackingCommand
}

type survey struct {
	counts  *gridv1.JobObstacles
	expires time.Time
}

// NewService returns a Service.
func NewService(o Options) *Service {
	return &Service{o: o, turn: make(chan struct{}, 1), cache: map[jobs.JobID]survey{}, lacking: lackingCommand{}}
}

// Why counts the agents by obstacle, for jobs that the caller may see.
func (s *Service) Why(ctx context.Context, req *gridv1.WaitingRequest) (*gridv1.WaitingReply, error) {
	who, err := rpc.Allow(ctx, gridv1.Scheduling_Why_FullMethodName)
	if err != nil {
		return nil, err
	}
	ids, err := records.JobIDsFromProto(req.GetJobs())
	if err != nil {
		return nil, err
	}
	list := make([]records.Job, len(ids))
	for i, id := range ids {
		if list[i], err = s.o.Store.Job(id); err != nil {
			return nil, err
		}
		if who.Role == peer.Submitter && who.ID != list[i].Manifest.Submitter {
			return nil, jobs.Errorf(jobs.Denied, "job %s is another submitter's", id.Short())
		}
	}
	counts, err := s.Count(ctx, list)
	return &gridv1.WaitingReply{Jobs: counts}, err
}

// Count counts the agents by obstacle for each of at most records.MaxJobIDs jobs. The caller must not modify the counts.
func (s *Service) Count(ctx context.Context, list []records.Job) (counts []*gridv1.JobObstacles, err error) {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	maps.DeleteFunc(s.cache, func(_ jobs.JobID, old survey) bool { return time.Now().After(old.expires) })
	if stale := slices.DeleteFunc(slices.Clone(list), func(j records.Job) bool { return s.cache[j.ID].counts != nil }); len(stale) > 0 {
		s.survey(context.WithoutCancel(ctx), stale) // Other callers get the result too, so it must be complete.
	}
	for _, job := range list {
		counts = append(counts, s.cache[job.ID].counts)
	}
	return counts, nil
}

func (s *Service) survey(ctx context.Context, list []records.Job) {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	var machines []*gridv1.EnrolledMachine
	if s.o.Machines != nil {
		machines = s.o.Machines()
	}
	agents := workingAgents(s.o.Members(), machines)
	answers, slots := make([][]gridv1.Obstacle, len(agents)), make(chan struct{}, parallelAsks)
	var asks sync.WaitGroup
	for i, m := range agents {
		slots <- struct{}{}
		asks.Go(func() {
			answers[i] = s.ask(ctx, m, list)
			<-slots
		})
	}
	asks.Wait()
	leases, problems := s.o.Leases(), problemsByAgent(agents, machines)
	tooOld := map[jobs.AgentID]bool{}
	for _, m := range machines {
		tooOld[jobs.AgentID(m.GetId())] = m.GetTooOld()
	}
	s.lacking.forgetEnded(s.o.Store)
	for j, job := range list {
		obstacles, excluded := map[jobs.AgentID]gridv1.Obstacle{}, s.o.Excluded(job)
		for i, m := range agents {
			if !job.Manifest.Group.Admits(m.ID) { // It may not answer.
				answers[i][j] = gridv1.Obstacle_OBSTACLE_GROUP
			} else if tooOld[m.ID] {
				answers[i][j] = gridv1.Obstacle_OBSTACLE_VERSION
			}
			s.lacking.record(job.ID, m.ID, answers[i][j])
			obstacles[m.ID] = classify(answers[i][j], m, job.ID, leases[m.ID], excluded[m.ID])
		}
		offline := CountOffline(machines, job.Manifest)
		if len(s.lacking[job.ID]) > 0 {
			offline = s.countCandidates(job, obstacles, agents, machines)
		}
		tally := map[gridv1.Obstacle]uint32{}
		for _, o := range obstacles {
			tally[o]++
		}
		counts := &gridv1.JobObstacles{OfflineWithWake: uint32(offline.WithWake), OfflineWithoutWake: uint32(offline.WithoutWake)}
		counts.WithoutKeepAwake = uint32(CountWithoutKeepAwake(machines, job.Manifest))
		counts.NoneWakeable = offline.WithWake > 0 && !s.o.CanWake(job.ID, job.Manifest)
		for _, o := range slices.Sorted(maps.Keys(tally)) {
			counts.Counts = append(counts.Counts, &gridv1.ObstacleCount{Obstacle: o, Agents: tally[o], Causes: countCauses(o, obstacles, problems)})
		}
		s.cache[job.ID] = survey{counts, time.Now().Add(time.Duration(len(agents)) * cachePerAgent)}
	}
}

// workingAgents returns the agents among the members, except the store-only ones, which no remedy would make run a job.
func workingAgents(members []peer.Member, machines []*gridv1.EnrolledMachine) []peer.Member {
	storeOnly := map[string]bool{}
	for _, m := range machines {
		storeOnly[string(m.GetId())] = m.GetEntry().GetDetails().GetStoreOnly()
	}
	return slices.DeleteFunc(slices.Clone(members), func(m peer.Member) bool {
		return m.Role != peer.Agent || m.Cores == 0 && storeOnly[string(m.ID[:])]
	})
}

// ask returns one agent's obstacle for each job.
func (s *Service) ask(ctx context.Context, m peer.Member, list []records.Job) []gridv1.Obstacle {
	answers := slices.Repeat([]gridv1.Obstacle{gridv1.Obstacle_OBSTACLE_NO_ANSWER}, len(list))
	conn, err := s.o.Dial(m.Address, m.ID)
	if err != nil {
		return answers
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	reply, err := gridv1.NewSchedulingClient(conn).Obstacles(ctx, &gridv1.WaitingRequest{Jobs: records.JobIDsToProto(list)})
	if err == nil {
		copy(answers, reply.GetObstacles())
	}
	return answers
}

// classify completes an agent's answer with what gossip and the stewards' summaries show anyway.
func classify(answer gridv1.Obstacle, m peer.Member, job jobs.JobID, leases []jobs.JobID, health gridv1.AgentHealth) gridv1.Obstacle {
	preparing := answer == gridv1.Obstacle_OBSTACLE_FETCHING || answer == gridv1.Obstacle_OBSTACLE_INSTALLING
	switch {
	case answer == gridv1.Obstacle_OBSTACLE_FIREWALL && m.Draining: // It finds no steward if all others are drained too.
		return gridv1.Obstacle_OBSTACLE_NO_CORES_OFFERED
	case answer != gridv1.Obstacle_OBSTACLE_NONE && answer != gridv1.Obstacle_OBSTACLE_NO_ANSWER && !preparing:
		return answer
	case health == gridv1.AgentHealth_AGENT_HEALTH_FAULTY:
		return gridv1.Obstacle_OBSTACLE_UNITS_FAIL
	case m.Cores == 0 || m.Draining: // An installation is frozen too.
		return gridv1.Obstacle_OBSTACLE_NO_CORES_OFFERED
	case preparing:
		return answer
	case health == gridv1.AgentHealth_AGENT_HEALTH_SUSPECT:
		return gridv1.Obstacle_OBSTACLE_FAILURES_UNEXPLAINED
	case answer == gridv1.Obstacle_OBSTACLE_NO_ANSWER && m.Reachable:
		return answer // It could answer, so its leases do not show that it is working.
	case slices.Contains(leases, job):
		return gridv1.Obstacle_OBSTACLE_NONE
	case len(leases) > 0:
		return gridv1.Obstacle_OBSTACLE_OTHER_JOB
	case answer == gridv1.Obstacle_OBSTACLE_NO_ANSWER && !m.Reachable:
		return gridv1.Obstacle_OBSTACLE_FIREWALL
	}
	return answer
}
