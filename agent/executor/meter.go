package executor

import (
	"time"

	"idlegrid/agent/executor/internal/host"
)

// MeterInterval is how often Unit.Used is called.
const MeterInterval = 10 * time.Second

// Usage is a measurement of a running unit.
type Usage struct {
	// CPU is the total CPU time of the unit's child, which may have run other units before.
	CPU time.Duration
	// Lost is the time since the last measurement that the unit has lost to this machine: it waited for a core, or the machine was far
	// slower than at first. Frozen time is not included.
	Lost time.Duration
}

// meter measures the running unit at intervals, until the returned function is called. It does not ask the child, which may be
// blocked, and skips a frozen one.
func (p *process) meter(interval time.Duration, report func(Usage)) (end func()) {
	done, ended := make(chan struct{}), make(chan struct{})
	m := usageMeter{process: p, at: p.clock(), cpu: p.units}
	go func() {
		defer close(ended)
		ticks := time.Tick(interval)
		for {
			select {
			case <-done:
				return
			case <-p.ended:
				return
			case <-ticks:
				if cpu, ok := p.cpu(); ok && !p.isFrozen() {
					report(Usage{CPU: cpu, Lost: m.lost(cpu)})
				}
			}
		}
	}()
	return func() {
		close(done)
		<-ended
	}
}

// usageMeter holds the last measurement of a child.
type usageMeter struct {
	process *process
	at, cpu time.Duration // at is by the child's clock
	waits   host.CoreWaits
}

// lost returns Usage.Lost, given the child's total CPU time.
func (m *usageMeter) lost(cpu time.Duration) time.Duration {
	now, cores := m.process.clock(), time.Duration(max(1, m.process.kind.cores))
	elapsed, used := min(now-m.at, 2*MeterInterval), max(0, cpu-m.cpu) // The clock of Windows includes a sleep.
	m.at, m.cpu = now, cpu
	lost := machineSpeed.Lost(min(used, elapsed))
	if unused := elapsed - used/cores; unused > elapsed/2 { // A unit that gets most of its cores is not worth the cost of this check.
		lost += m.waits.Waited(m.process.cmd.Process.Pid, cpu/cores, unused)
	}
	return min(lost, elapsed)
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
