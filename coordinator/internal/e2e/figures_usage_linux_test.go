package e2e_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// jobUsage is what one job took, from submit to results on disk.
type jobUsage struct {
	seconds   float64
	processes []processUsage // gridctl, the coordinator and the agents
	unitsCPU  float64        // seconds, of the units and their sandboxes
}

type processUsage struct {
	name    string
	cpu     float64 // seconds
	peak    float64 // MiB resident, since the process started
	written float64 // MB
}

func (u jobUsage) totalCPU() float64 {
	total := u.unitsCPU
	for _, p := range u.processes {
		total += p.cpu
	}
	return total
}

// measureJob submits a job and waits for its results.
func (g *grid) measureJob(file string, flags ...string) jobUsage {
	g.t.Helper()
	return g.measureCommand(append([]string{"submit", file, "--wait"}, flags...)...)
}

// measureCommand is measureJob for any arguments of gridctl.
func (g *grid) measureCommand(args ...string) jobUsage {
	g.t.Helper()
	daemons := append([]*daemon{g.coordinator}, g.agents...)
	var pids []int
	for _, d := range daemons {
		pids = append(pids, d.cmd.Process.Pid)
	}
	gridctl := exec.CommandContext(g.ctx, g.program("gridctl"), args...)
	gridctl.Dir = g.dir
	gridctl.Env = append(os.Environ(), "GRID_CONFIG="+g.path(g.submitter), "XDG_CACHE_HOME="+g.path("cache"))
	syscall.Sync()

	before, childrenBefore := g.costs(pids), g.descendantTicks(pids)
	var u jobUsage
	u.seconds = timed(func() {
		if out, err := gridctl.CombinedOutput(); err != nil {
			g.t.Fatalf("%v: %v\n%s", gridctl.Args, err, out)
		}
	})
	u.unitsCPU = float64(g.descendantTicks(pids)-childrenBefore) / 100

	state := gridctl.ProcessState
	rusage := state.SysUsage().(*syscall.Rusage)
	u.processes = []processUsage{{"gridctl", (state.UserTime() + state.SystemTime()).Seconds(), float64(rusage.Maxrss) / 1024, float64(rusage.Oublock) * 512 / 1e6}}
	for i, after := range g.costs(pids) {
		u.processes = append(u.processes, processUsage{
			daemons[i].name, float64(after.ticks-before[i].ticks) / 100, float64(peakOf(pids[i])), float64(after.written-before[i].written) / 1e6,
		})
	}
	return u
}

// descendantTicks returns the CPU time of all processes below the given ones, running or ended, in hundredths of a second.
func (g *grid) descendantTicks(roots []int) int {
	g.t.Helper()
	paths, err := filepath.Glob("/proc/[0-9]*/stat")
	if err != nil {
		g.t.Fatal(err)
	}
	own, ended, children := map[int]int{}, map[int]int{}, map[int][]int{}
	for _, path := range paths {
		stat, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
			continue
		} else if err != nil {
			g.t.Fatal(err)
		}
		fields := strings.Fields(string(stat[strings.LastIndex(string(stat), ") ")+2:]))
		pid, parent := g.number(filepath.Base(filepath.Dir(path))), g.number(fields[1])
		own[pid], ended[pid] = g.number(fields[11])+g.number(fields[12]), g.number(fields[13])+g.number(fields[14])
		children[parent] = append(children[parent], pid)
	}
	var below func(pids []int) int
	below = func(pids []int) (ticks int) {
		for _, pid := range pids {
			ticks += ended[pid] + below(children[pid])
			for _, child := range children[pid] {
				ticks += own[child]
			}
		}
		return ticks
	}
	return below(roots)
}

func medianOf[T any](runs []T, value func(T) float64) float64 {
	var values []float64
	for _, run := range runs {
		values = append(values, value(run))
	}
	return middle(values)
}

// addUsage adds each process's median CPU time and disk writes, and its highest peak memory.
func (f *figures) addUsage(runs []jobUsage) {
	var cpu, peaks, written []string
	for i, p := range runs[0].processes {
		for _, run := range runs {
			p.peak = max(p.peak, run.processes[i].peak)
		}
		cpu = append(cpu, fmt.Sprintf("%s %.2f", p.name, medianOf(runs, func(u jobUsage) float64 { return u.processes[i].cpu })))
		written = append(written, fmt.Sprintf("%s %.0f", p.name, medianOf(runs, func(u jobUsage) float64 { return u.processes[i].written })))
		peaks = append(peaks, fmt.Sprintf("%s %.0f", p.name, p.peak))
	}
	f.add("The same: CPU-seconds", "%s, units and sandboxes %.2f", strings.Join(cpu, ", "), medianOf(runs, func(u jobUsage) float64 { return u.unitsCPU }))
	f.add("The same: peak memory in MiB", "%s", strings.Join(peaks, ", "))
	f.add("The same: MB written", "%s", strings.Join(written, ", "))
}
