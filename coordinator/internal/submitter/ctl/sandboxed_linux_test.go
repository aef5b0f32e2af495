package ctl_test

import (
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"idlegrid/agent"
	"idlegrid/agent/executor"
	"idlegrid/coordinator/internal/submitter/ctl"
	"idlegrid/jobs/testenv"
)

// TestSandboxedScripts runs the scripts whose units run in real sandboxes, on this machine and on a grid.
func TestSandboxedScripts(t *testing.T) {
	testenv.Slow(t)
	notShort(t)
	grid := ctl.NewGridWith(t, func(_ int, pool *executor.Pool, o *agent.Options) {
		if err := pool.CheckNative(t.Context(), false); err != nil {
			testenv.Missing(t, "no sandbox: %v", err)
		}
		o.Runner, o.Native = pool, func() error { return nil }
	})
	testscript.Run(t, gridParams(t, grid, testscript.Params{Dir: filepath.Join("testdata", "sandboxed")}))
}
