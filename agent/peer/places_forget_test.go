package peer

import (
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/jobs"
)

func TestPlacesForgetsUnusedShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Places
		members := []Member{{Role: Agent, Class: AlwaysOn, Reachable: true}}
		running := jobs.ShardID{}
		for minute := range uint32(100) {
			p.See(members)
			if minute > 0 && p.now[running] == nil || len(p.now) > 5 {
				t.Fatalf("after %d minutes it remembers %v", minute, p.now)
			}
			p.Stewards(running)
			p.Stewards(jobs.ShardID{Shard: 1 + minute})
			time.Sleep(time.Minute)
		}
	})
}
