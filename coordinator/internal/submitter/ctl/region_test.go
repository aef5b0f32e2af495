package ctl

import (
	"os"
	"testing"
	"time"
)

func TestZoneOrLocaleThatNoPCHas(t *testing.T) {
	needsLinuxAgents(t)
	t.Setenv("TZ", "Nowhere/Town")
	t.Setenv("LOCPATH", t.TempDir())
	t.Setenv("LC_ALL", "xx_XX.UTF-8")
	atDesk(t, 1, 3, func(d *desk) {
		began := time.Now()
		d.expect(exitError, "gridctl parallel 0 ::: 1 2").mustMention(d.t, "the time zone Nowhere/Town", "--env TZ=UTC", "cancelled job")
		d.must(os.WriteFile("job.yaml", []byte("name: study\ncommand: ['0', sh, -c, sort]\nunits: 2\nenv: {TZ: UTC}\n"), 0o600))
		d.expect(exitError, "gridctl submit job.yaml --wait").mustMention(d.t, "the locale xx_XX.UTF-8", "--env LC_ALL=C.UTF-8", "gridctl cancel")
		if took := time.Since(began); took > 30*time.Second {
			d.t.Errorf("it took %s", took)
		}
		d.expect(exitDone, "gridctl submit job.yaml --wait --env LC_ALL=C.UTF-8 -d repaired")
	})
}
