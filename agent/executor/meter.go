package executor

import (
	"time"

	"idlegrid/agent/executor/internal/host"
)

// meterEvery is how often Unit.Used is told.
const meterEvery = 10 * time.Second

// meter tells how much CPU time the child has had, every so often, until the returned function is called. The child
// itself is not asked: it may be blocked. Nothing is told of one that is frozen.
func (p *process) meter(every time.Duration, used func(time.Duration)) (end func()) {
	done, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		ticker := time.NewTicker(every)
		defer ticker.Stop()
		for {
			select {
			case <-done:
				return
			case <-p.ended:
				return
			case <-ticker.C:
				if cpu, ok := p.cpu(); ok && !p.isFrozen() {
					used(cpu)
				}
			}
		}
	}()
	return func() {
		close(done)
		<-ended
	}
}

// cpu returns the CPU time of a living child and its descendants, and whether the system reports it.
func (p *process) cpu() (time.Duration, bool) {
	if p.tree != nil {
		return p.tree.CPU(), true
	}
	return host.CPUOf(p.cmd.Process.Pid)
}

// memory returns the memory of a living child and its descendants, and whether the system reports it.
func (p *process) memory() (uint64, bool) {
	if p.tree != nil && !p.hasEnded() {
		return p.tree.Memory(), true
	}
	return host.MemoryOf(p.cmd.Process.Pid)
}

// unchargedCPU returns the CPU time of the run that has just ended, given what the child reports. A cgroup also counts
// the processes that nobody waited for.
func (p *process) unchargedCPU(reported time.Duration) time.Duration {
	if p.tree != nil && p.tree.Contained() {
		reported = max(reported, p.tree.CPU()-p.units-time.Duration(p.besides.Load()))
	}
	return reported
}
