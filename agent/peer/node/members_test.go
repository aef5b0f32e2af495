package node

import (
	"slices"
	"testing"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestMemberListHoldsTheLargestPoolAndItsCoordinator(t *testing.T) {
	listOf := func(n int) *gridv1.ListReply {
		return &gridv1.ListReply{Members: slices.Repeat([]*gridv1.Member{memberToProto(peer.Member{ID: jobs.KeyID{1}})}, n)}
	}
	if members, err := MembersFromProto(listOf(1001)); err != nil || len(members) != 1001 {
		t.Errorf("read %d of 1001 members: %v", len(members), err)
	}
	if _, err := MembersFromProto(listOf(maxMembers + 1)); err == nil {
		t.Error("a list above the limit was accepted")
	}
}
