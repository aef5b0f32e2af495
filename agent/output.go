package agent

import (
	"context"

	"idlegrid/agent/peer/node"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	"idlegrid/jobs/confidential"
	gridv1 "idlegrid/proto/grid/v1"
)

// outputService serves the output of running units.
type outputService struct {
	gridv1.UnimplementedOutputServer
	agent *Agent
}

// Read answers those who may read the job's results. Of a confidential job that is only its submitter.
func (s *outputService) Read(ctx context.Context, req *gridv1.OutputRequest) (*gridv1.OutputReply, error) {
	caller, err := rpc.Allow(ctx, gridv1.Output_Read_FullMethodName)
	if err != nil {
		return nil, err
	}
	job, err := jobs.JobIDFromBytes(req.GetJob())
	if err != nil {
		return nil, err
	}
	if err := (node.PeerPolicy{Store: s.agent.node.Store}).MayRead(caller, job); err != nil {
		return nil, err
	}
	if stored, err := s.agent.node.Store.Job(job); err != nil {
		return nil, err
	} else if m := stored.Manifest; m.IsEncrypted() && caller.ID != m.Submitter {
		return nil, confidential.ErrNoKey
	}
	return s.agent.output.Read(jobs.UnitID{Job: job, Unit: req.GetUnit()}, req)
}
