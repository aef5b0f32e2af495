package e2e_test

import (
	"fmt"
	"testing"
	"time"

	"idlegrid/coordinator/internal/benchsize"
)

// BenchmarkFiguresHistory compares commands on a new grid with those on one where the same user has sealed many jobs. It alternates
// between the two grids, because a machine's speed drifts.
func BenchmarkFiguresHistory(b *testing.B) {
	count := benchsize.Scale(b, 3000, benchsize.Room{Memory: 0.6, Files: 0.3})
	grids := [2]*grid{nativeGridOf(patientGrid(b, time.Hour), 2), nativeGridOf(patientGrid(b, time.Hour), 2)}
	grids[1].addEarlierJobs(count)
	time.Sleep(90 * time.Second) // The coordinator polls a job for a minute after its seal.
	var submits, statuses [2][]jobUsage
	for round := range benchRounds(b, 21) {
		for i, g := range grids {
			name := fmt.Sprint("round", round)
			submits[i] = append(submits[i], g.measureJob(g.nativeJob(name, "true", 1), "--seal"))
			statuses[i] = append(statuses[i], g.measureCommand("status", name))
		}
	}
	f := &figures{}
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
