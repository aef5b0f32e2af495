package e2e_test

import (
	"fmt"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"idlegrid/coordinator/internal/benchsize"
)

// BenchmarkFiguresHistory compares idle daemons and commands on a new grid with those on one where the same user has sealed many jobs. It alternates
// between the two grids, because a machine's speed drifts.
func BenchmarkFiguresHistory(b *testing.B) {
	count := benchsize.Scale(b, 3000, benchsize.Room{Memory: 0.6, Files: 0.3})
	grids := [2]*grid{nativeGridOf(patientGrid(b, time.Hour), 2), nativeGridOf(patientGrid(b, time.Hour), 2)}
	grids[1].addEarlierJobs(count)
	time.Sleep(6 * time.Minute) // The jobs are archived, and the processes return their free memory.
	f := &figures{}
	f.compareIdle(grids, count)
	var submits, statuses [2][]jobUsage
	for round := range benchRounds(b, 21) {
		for i, g := range grids {
			name := fmt.Sprint("round", round)
			submits[i] = append(submits[i], g.measureJob(g.nativeJob(name, "true", 1), "--seal"))
			statuses[i] = append(statuses[i], g.measureCommand("status", name))
		}
	}
	add := func(subject string, runs [2][]jobUsage, value func(jobUsage) float64) {
		var mean [2]float64 // A median would hide the daemons, whose CPU time has a resolution of 10 ms.
		for i := range runs {
			for _, run := range runs[i] {
				mean[i] += value(run) / float64(len(runs[i]))
			}
		}
		f.add(fmt.Sprintf("%s: on a new grid / after %d jobs", subject, count), "%.3f / %.3f (%.2f times)", mean[0], mean[1], mean[1]/mean[0])
	}
	gridctlCPU := func(u jobUsage) float64 { return u.processes[0].cpu }
	add("status JOB, CPU-seconds of gridctl", statuses, gridctlCPU)
	add("status JOB, CPU-seconds of all processes", statuses, jobUsage.totalCPU)
	add("A one-unit job, CPU-seconds of gridctl", submits, gridctlCPU)
	add("A one-unit job, CPU-seconds of all processes", submits, jobUsage.totalCPU)
	f.print()
}

// compareIdle watches a new grid and one with earlier jobs at the same time. That takes long enough for a sync of the archive.
func (f *figures) compareIdle(grids [2]*grid, count int) {
	const watched = 6 * time.Minute
	before := map[*daemon]time.Duration{}
	for _, g := range grids {
		for _, d := range append([]*daemon{g.coordinator}, g.agents...) {
			before[d] = d.exactCPU()
		}
	}
	time.Sleep(watched)
	add := func(subject string, of func(*grid) []*daemon) {
		var cpu, memory [2]float64
		for i, g := range grids {
			for _, d := range of(g) {
				cpu[i] += 100 * float64(d.exactCPU()-before[d]) / float64(watched) / float64(len(of(g)))
				memory[i] += float64(g.memory(d.cmd.Process.Pid, "Rss:")) / 1024 / float64(len(of(g)))
			}
		}
		subject = fmt.Sprintf("%s on a new grid / after %d jobs", subject, count)
		f.add(subject+", percent of a core", "%.3f / %.3f (%.2f times)", cpu[0], cpu[1], cpu[1]/cpu[0])
		f.add(subject+", MiB", "%.1f / %.1f (%.2f times)", memory[0], memory[1], memory[1]/memory[0])
	}
	add("An idle agent", func(g *grid) []*daemon { return g.agents })
	add("An idle coordinator", func(g *grid) []*daemon { return []*daemon{g.coordinator} })
}

// exactCPU reads the CPU clock of a daemon's process. An idle one uses too few of the ticks in /proc.
func (d *daemon) exactCPU() time.Duration {
	const schedulerClock = 2
	var used unix.Timespec
	if err := unix.ClockGettime(int32(^d.cmd.Process.Pid<<3|schedulerClock), &used); err != nil {
		d.g.t.Fatal(err)
	}
	return time.Duration(used.Nano())
}
