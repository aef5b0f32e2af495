package throughput_test

import (
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/jobs/manifest"
	gridv1 "idlegrid/proto/grid/v1"
)

func TestTallyReplacesTheSummariesOfAllShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(t)
		job := p.Admit("sharded", func(m *manifest.Manifest) { m.Units = manifest.ShardBundles + 1 })
		defer p.start(nil)()
		time.Sleep(time.Minute)
		p.Archive(job.ID, &gridv1.ShardTally{UsefulCpuUs: 2e6}, &gridv1.ShardTally{UsefulCpuUs: 5e6})
		if c, err := p.gatherer.Job(job); err != nil || !c.Known || c.Open > 0 || c.CPU != 7*time.Second {
			t.Errorf("%+v, %v", c, err)
		}
	})
}
