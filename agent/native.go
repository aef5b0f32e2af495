package agent

import (
	"fmt"
	"math"
	"sync"
	"sync/atomic"

	"idlegrid/agent/executor"
	"idlegrid/agent/stage"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
)

var errNativeOff = jobs.Errorf(jobs.Denied, "native jobs are not allowed; an administrator allows them with gridagent join --native")

// canRun returns why this machine cannot run a job, whatever its owner allows.
func (a *Agent) canRun(m *manifest.Manifest) error {
	if !m.IsNative() {
		return nil
	}
	if err := stage.CheckPlatform(m); err != nil {
		return err
	}
	if !a.offersNative() {
		return errNativeOff
	}
	if err := a.o.Native(); err != nil {
		return fmt.Errorf("no sandbox for native jobs: %w", err)
	}
	return nil
}

// NativeState reports whether this agent's flags or policy allow native jobs, and why its sandbox cannot run them.
func (a *Agent) NativeState() (allowed bool, selfTest error) {
	if !a.offersNative() {
		return false, errNativeOff
	}
	return true, a.o.Native()
}

// SandboxChecks returns the result of the self-test of real jobs, or nil if this agent runs no native jobs.
func (a *Agent) SandboxChecks() executor.SandboxChecks {
	if _, err := a.NativeState(); err != nil || a.o.SandboxChecks == nil {
		return nil
	}
	return a.o.SandboxChecks()
}

// canInstall returns why this machine cannot run native jobs that have packages.
func (a *Agent) canInstall() error { return a.SandboxChecks().PackagesError() }

func (a *Agent) offersNative() bool {
	switch {
	case a.o.Native == nil || a.StoreOnly():
		return false
	case !a.owned || a.o.Owner.Policy == nil:
		return !a.owned || a.o.OwnerAway
	}
	p, _ := a.o.Owner.Policy.Policy() // The last valid policy applies; status shows the error.
	return p != nil && p.Native
}

// environmentStore is a Runner that installs environments on this agent's disk.
type environmentStore interface {
	EnvironmentBytes() int64
	SetEnvironmentQuota(func() int64)
}

// expirePrivateEnvironments has the Runner delete private packages once their jobs are sealed, cancelled or expired.
func (a *Agent) expirePrivateEnvironments() {
	if store, ok := a.o.Runner.(interface{ SetLiveJobs(func(jobs.JobID) bool) }); ok {
		store.SetLiveJobs(func(id jobs.JobID) bool { return a.node.Store.IsRunnable(id) })
	}
}

// diskQuota is the disk space that blobs and installed environments share.
type diskQuota struct {
	total atomic.Int64 // bytes; 0: no limit

	mu    sync.Mutex
	blobs int64 // the quota that the blob store has
}

// shareQuota lets environments take the space that blobs leave. A tenth of the quota stays free for results.
func (a *Agent) shareQuota() {
	a.disk.total.Store(a.o.Quota)
	a.disk.blobs = a.o.Quota
	if store, ok := a.o.Runner.(environmentStore); ok {
		store.SetEnvironmentQuota(func() int64 {
			total := a.disk.total.Load()
			if total == 0 {
				return math.MaxInt64
			}
			a.disk.mu.Lock()
			defer a.disk.mu.Unlock()
			return max(1, total-a.disk.blobs+min(total, a.node.Blobs.Room())-min(total/10, maxResultReserve))
		})
	}
}

// maxResultReserve bounds the space that environments leave for results.
const maxResultReserve = 1 << 30

// updateBlobQuota gives blobs the space that environments leave.
func (a *Agent) updateBlobQuota() {
	var installed int64
	if store, ok := a.o.Runner.(environmentStore); ok {
		installed = store.EnvironmentBytes()
	}
	a.disk.mu.Lock()
	defer a.disk.mu.Unlock()
	quota := a.disk.total.Load()
	if quota > 0 {
		quota = max(1, quota-installed)
	}
	if quota != a.disk.blobs {
		a.disk.blobs = quota
		a.node.Blobs.SetQuota(quota)
	}
}
