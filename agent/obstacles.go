package agent

import (
	"context"
	"errors"

	"idlegrid/agent/executor"
	"idlegrid/agent/internal/worker"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/rpc"
	"idlegrid/agent/stage"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/region"
	gridv1 "idlegrid/proto/grid/v1"
)

// scheduling tells the coordinator why this agent cannot run a job.
type scheduling struct {
	gridv1.UnimplementedSchedulingServer
	agent *Agent
}

// Obstacles returns the main obstacle of each job. It ignores whether the owner is present.
func (s *scheduling) Obstacles(ctx context.Context, req *gridv1.WaitingRequest) (*gridv1.ObstaclesReply, error) {
	if _, err := rpc.Allow(ctx, gridv1.Scheduling_Obstacles_FullMethodName); err != nil {
		return nil, err
	}
	ids, err := records.JobIDsFromProto(req.GetJobs())
	if err != nil {
		return nil, err
	}
	found := make([]worker.Obstacles, len(ids))
	if w := s.agent.worker; w != nil {
		if found, err = w.Obstacles(ctx, ids); err != nil {
			return nil, err
		}
	}
	reply := &gridv1.ObstaclesReply{}
	for i, id := range ids {
		reply.Obstacles = append(reply.Obstacles, s.agent.mainObstacle(id, found[i]))
	}
	return reply, nil
}

func (a *Agent) mainObstacle(id jobs.JobID, o worker.Obstacles) gridv1.Obstacle {
	job, unknown := a.node.Store.Job(id)
	if errors.Is(unknown, records.ErrRead) {
		a.log.Warn("cannot read a job to find its obstacle", "job", id, "err", unknown)
		return gridv1.Obstacle_OBSTACLE_FAULT
	}
	if unknown == nil {
		if refusal := a.refusalOf(job.Manifest); refusal != gridv1.Obstacle_OBSTACLE_NONE {
			return refusal
		}
	}
	switch {
	case o.Packages:
		return gridv1.Obstacle_OBSTACLE_SANDBOX
	case o.Memory:
		return gridv1.Obstacle_OBSTACLE_MEMORY
	case o.Cores:
		return gridv1.Obstacle_OBSTACLE_CORES
	case o.Disk:
		return gridv1.Obstacle_OBSTACLE_DISK
	case unknown != nil:
		return gridv1.Obstacle_OBSTACLE_UNKNOWN_JOB
	case errors.Is(o.Fault, executor.ErrNoCommand):
		return gridv1.Obstacle_OBSTACLE_COMMAND
	case errors.Is(o.Fault, region.ErrMissing):
		return gridv1.Obstacle_OBSTACLE_REGION
	case errors.Is(o.Fault, executor.ErrNoScripts):
		return gridv1.Obstacle_OBSTACLE_SCRIPTS
	case o.Stewards:
		return gridv1.Obstacle_OBSTACLE_FIREWALL
	case o.Fault != nil:
		return gridv1.Obstacle_OBSTACLE_FAULT
	case o.Installing:
		return gridv1.Obstacle_OBSTACLE_INSTALLING
	case o.Fetching:
		return gridv1.Obstacle_OBSTACLE_FETCHING
	}
	return gridv1.Obstacle_OBSTACLE_NONE
}

// refusalOf classifies the reasons that follow from a job's manifest alone.
func (a *Agent) refusalOf(m *manifest.Manifest) gridv1.Obstacle {
	asWasm := *m
	asWasm.Runtime = manifest.RuntimeWasm
	switch {
	case !m.Group.Admits(a.node.ID()):
		return gridv1.Obstacle_OBSTACLE_GROUP
	case m.Supported() != nil:
		return gridv1.Obstacle_OBSTACLE_VERSION
	case m.IsNative() && stage.CheckPlatform(m) != nil:
		return gridv1.Obstacle_OBSTACLE_PLATFORM
	case a.takes(&asWasm) != nil || m.Avoids(a.node.ID()):
		return gridv1.Obstacle_OBSTACLE_POLICY
	case a.takes(m) != nil || errors.Is(a.canRun(m), errNativeOff):
		return gridv1.Obstacle_OBSTACLE_NATIVE_OFF
	case a.canRun(m) != nil:
		return gridv1.Obstacle_OBSTACLE_SANDBOX
	}
	return gridv1.Obstacle_OBSTACLE_NONE
}
