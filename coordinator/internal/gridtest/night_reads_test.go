package gridtest_test

import (
	"testing"
	"time"

	"idlegrid/coordinator/internal/submitter/gridclient/sleepers"
)

// gridctl status samples a unit's result in this way.
func TestNightReadWithoutWaking(t *testing.T) {
	runNight(t, func(t *testing.T, o *nightOffice) {
		o.addPCs(1, homeSubnet, wakePolicy)
		o.goHome(0)
		j := o.submit(2, 10*time.Second)
		o.awaitRuns(j, 3*time.Minute)
		o.awaitAllAsleep(5 * time.Minute)
		c, err := o.User.Connect()
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		job, err := c.Jobs.FindJob(t.Context(), j.ID.String())
		if err != nil {
			t.Fatal(err)
		}
		before := o.total().Packets
		tries, err := c.Progress.Tries(sleepers.WithoutWaking(t.Context()), job, 0, false)
		time.Sleep(10 * time.Second)
		if packets := o.total().Packets - before; packets > 0 || len(tries) > 0 {
			t.Errorf("a read without waking sent %d packets and returned %d tries, %v", packets, len(tries), err)
		}
		if tries, err := c.Progress.Tries(t.Context(), job, 0, false); err != nil || len(tries) == 0 {
			t.Errorf("an ordinary read returned %d tries, %v", len(tries), err)
		}
	})
}
