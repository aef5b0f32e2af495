package groups

import (
	"bytes"
	"context"
	"slices"
	"time"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/rpc"
	"idlegrid/jobs"
	"idlegrid/jobs/lists"
	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

// List returns the groups that the caller may see.
func (s *Service) List(ctx context.Context, req *gridv1.GroupListRequest) (*gridv1.GroupListReply, error) {
	who, err := rpc.Allow(ctx, gridv1.Groups_List_FullMethodName)
	if err != nil {
		return nil, err
	}
	if name := req.GetName(); name != "" {
		group, err := s.loadFor(name, who)
		if err == nil && who.Role == peer.Submitter { // who is about to encrypt a job for these machines
			err = s.checkUsable(ctx, group)
		}
		if err != nil {
			return nil, err
		}
		return &gridv1.GroupListReply{Groups: []*gridv1.GroupState{s.state(group)}}, nil
	}
	var visible []*gridv1.StoredGroup
	err = s.each(func(group *gridv1.StoredGroup) {
		if isVisibleTo(group, who) {
			visible = append(visible, group)
		}
	})
	return &gridv1.GroupListReply{Groups: lists.Map(visible, s.state)}, err
}

// Add adds machines and submitters to a group. After an error nothing has changed.
func (s *Service) Add(ctx context.Context, req *gridv1.GroupChange) (*gridv1.GroupState, error) {
	who, err := rpc.Allow(ctx, gridv1.Groups_Add_FullMethodName)
	if err == nil {
		err = manifest.CheckGroupName(req.GetName())
	}
	if err != nil {
		return nil, err
	}
	if err := s.checkSpelling(req.GetName()); err != nil {
		return nil, err
	}
	keys, err := s.publicKeys(req.GetMachines())
	if err != nil {
		return nil, err
	}
	submitters, err := lists.TryMap(req.GetSubmitters(), s.submitterEntry)
	if err != nil {
		return nil, err
	}
	s.o.Restores.Check(ctx, time.Now()) // The reply shows whether the group is suspended.
	revoked, now := s.o.Store.Revoked(), time.Now()
	if restored := s.o.Restores.RestoredAt(); restored.After(now) { // The clock was restored too.
		now = restored
	}
	group, err := s.update(req.GetName(), func(group *gridv1.StoredGroup, exists bool) error {
		if !exists && len(keys)+len(submitters) == 0 {
			return errNoGroup(req.GetName())
		}
		if !exists || req.GetConfirm() {
			group.Confirmed = now.UnixNano()
		}
		group.PublicKeys = slices.DeleteFunc(sortedSet(append(group.PublicKeys, keys...)), func(key []byte) bool { return revoked.Has(idOf(key)) })
		group.Submitters = slices.Compact(slices.Sorted(slices.Values(append(group.Submitters, submitters...))))
		if len(group.GetPublicKeys()) > manifest.MaxGroupMachines || len(group.GetSubmitters()) > maxSubmitters {
			return jobs.Errorf(jobs.Denied, "a group can have at most %d machines and %d submitters", manifest.MaxGroupMachines, maxSubmitters)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.o.Log.Info("group extended", "group", req.GetName(), "machines", len(keys), "submitters", submitters, "operator", who.Owner)
	return s.state(group), nil
}

// Remove removes machines and submitters from a group, or the whole group. After an error nothing has changed.
func (s *Service) Remove(ctx context.Context, req *gridv1.GroupChange) (*gridv1.GroupState, error) {
	who, err := rpc.Allow(ctx, gridv1.Groups_Remove_FullMethodName)
	if err == nil {
		err = manifest.CheckGroupName(req.GetName())
	}
	if err != nil {
		return nil, err
	}
	name, remaining := req.GetName(), &gridv1.StoredGroup{Name: req.GetName()}
	if len(req.GetMachines())+len(req.GetSubmitters()) == 0 {
		err = s.removeGroup(name)
	} else {
		remaining, err = s.update(name, func(group *gridv1.StoredGroup, exists bool) error {
			if !exists {
				return errNoGroup(name)
			}
			return removeFrom(group, req)
		})
	}
	if err != nil {
		return nil, err
	}
	s.o.Restores.Record(ctx)
	s.o.Log.Info("group reduced", "group", name, "machines", len(req.GetMachines()), "submitters", req.GetSubmitters(), "operator", who.Owner)
	state := s.state(remaining)
	state.ExposedJobs = s.exposedJobs(req)
	return state, nil
}

func (s *Service) removeGroup(name string) error {
	return s.o.Store.UpdateBucket(bucketGroups, func(b *bbolt.Bucket) error {
		if b.Get([]byte(name)) == nil {
			return errNoGroup(name)
		}
		return b.Delete([]byte(name))
	})
}

// removeFrom refuses a machine or submitter that is not in the group, because the operator probably meant another.
func removeFrom(group *gridv1.StoredGroup, req *gridv1.GroupChange) error {
	before := proto.CloneOf(group)
	for _, raw := range req.GetMachines() {
		id, err := jobs.KeyIDFromBytes(raw)
		if err != nil {
			return err
		}
		isMachine := func(key []byte) bool { return idOf(key) == id }
		if !slices.ContainsFunc(before.GetPublicKeys(), isMachine) {
			return jobs.Errorf(jobs.NotFound, "machine %s is not in group %s", id.Short(), req.GetName())
		}
		group.PublicKeys = slices.DeleteFunc(group.PublicKeys, isMachine)
	}
	for _, name := range req.GetSubmitters() {
		isSubmitter := func(entry string) bool { return entry == name || isPrefixOfKey(name, entry) }
		if !slices.ContainsFunc(before.GetSubmitters(), isSubmitter) {
			return jobs.WithHint(jobs.Errorf(jobs.NotFound, "%.80q is not a submitter of group %s", name, req.GetName()),
				"gridctl group list %s shows them", req.GetName())
		}
		group.Submitters = slices.DeleteFunc(group.Submitters, isSubmitter)
	}
	return nil
}

// exposedJobs returns the unsealed jobs that were encrypted for a machine which a request has removed.
func (s *Service) exposedJobs(req *gridv1.GroupChange) (ids [][]byte) {
	wholeGroup := len(req.GetMachines())+len(req.GetSubmitters()) == 0
	for _, job := range s.o.Store.RunnableJobs() {
		group := job.Manifest.Group
		if group == nil || group.Name != req.GetName() {
			continue
		}
		if wholeGroup || slices.ContainsFunc(req.GetMachines(), func(id []byte) bool { return group.Admits(jobs.AgentID(id)) }) {
			ids = append(ids, bytes.Clone(job.ID[:]))
		}
	}
	return ids
}
