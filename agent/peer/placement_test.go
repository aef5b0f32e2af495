package peer_test

import (
	"fmt"
	"slices"
	"testing"

	"idlegrid/agent/peer"
	"idlegrid/jobs"
)

// site is the idle agents of one subnet.
type site struct{ servers, pcs, laptops int }

func office(sites ...site) (members []peer.Member) {
	for subnet, s := range sites {
		for i, class := range slices.Concat(
			slices.Repeat([]peer.Class{peer.AlwaysOn}, s.servers), slices.Repeat([]peer.Class{peer.Office}, s.pcs), slices.Repeat([]peer.Class{peer.Laptop}, s.laptops),
		) {
			m := member(len(members), class)
			m.Address, m.Cores = fmt.Sprintf("10.0.%d.%d:7745", subnet, i+1), 8
			members = append(members, m)
		}
	}
	return members
}

func digest(i int) jobs.Digest { return jobs.DigestOf(fmt.Append(nil, "blob ", i)) }

func TestShareFollowsWeight(t *testing.T) {
	const keys = 2000
	for _, test := range []struct {
		name         string
		home, remote site
		least, most  float64 // percent of the blobs with a replica at the remote site
	}{
		{"a laptop on a VPN", site{servers: 2, pcs: 12}, site{laptops: 1}, 1, 3},
		{"a laptop and no server", site{pcs: 14}, site{laptops: 1}, 2, 5},
		{"a branch", site{servers: 2, pcs: 197}, site{pcs: 3}, 2, 5},
		{"a branch and no server", site{pcs: 197}, site{pcs: 3}, 6, 10},
		{"a remote server", site{servers: 20, pcs: 20}, site{servers: 1}, 15, 30},
		{"two equal floors", site{pcs: 20}, site{pcs: 20}, 95, 100}, // 88 by weight alone
	} {
		members := office(test.home, test.remote)
		share := func(choose func(jobs.Digest) []peer.Member) (percent float64) {
			for i := range keys {
				if slices.ContainsFunc(choose(digest(i)), func(m peer.Member) bool { return !peer.SameSubnet(m, members[0]) }) {
					percent += 100.0 / keys
				}
			}
			return percent
		}
		blobs := share(func(d jobs.Digest) []peer.Member { return peer.Holders(d, members, peer.Copies) })
		checkpoints := share(func(d jobs.Digest) []peer.Member {
			return peer.CheckpointHolders(jobs.UnitID{Job: jobs.JobID(d)}, members, peer.CheckpointCopies)
		})
		shards := share(func(d jobs.Digest) []peer.Member { return peer.Stewards(jobs.ShardID{Job: jobs.JobID(d)}, members) })
		t.Logf("figure: %s: %.1f %% of the blobs, %.1f %% of the checkpoints, %.1f %% of the shards", test.name, blobs, checkpoints, shards)
		if blobs < test.least || max(blobs, checkpoints, shards) > test.most+0.01 {
			t.Errorf("%s: expected %g to %g %%", test.name, test.least, test.most)
		}
	}
}

func TestDrainingHolderIsAskedAfterTheOthers(t *testing.T) {
	members := office(site{pcs: 10})
	for i := range members {
		members[i].Cores = 0
	}
	members[1].Draining = true
	for i := range 20 {
		if first := peer.Sources(members[0].ID, digest(i), members, members[1].ID, members[2].ID)[0]; first.ID != members[2].ID {
			t.Fatalf("%v is asked first", first)
		}
	}
}
