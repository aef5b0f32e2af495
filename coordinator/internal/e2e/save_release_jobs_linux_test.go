package e2e_test

import (
	"fmt"
	"math"
	"os"
	"os/exec"
	"slices"

	"google.golang.org/grpc"

	"idlegrid/agent/peer/node"
	"idlegrid/agent/peer/records"
	"idlegrid/agent/peer/steward"
	"idlegrid/jobs"
)

// writeProject writes the programs and inputs of the saved jobs. testdata/saved_unit.c describes them.
func (s *releaseSaver) writeProject() {
	s.put(s.path("project", "factor"), "11")
	s.put(s.path("project", "gate"), "closed")
	s.compileUnit("calls.wasm")
	s.compileUnit("redirect.wasm", "-DREDIRECT")
	for _, name := range []string{"calls.wasm", "redirect.wasm"} {
		path := s.path("project", name)
		s.runTool("wasm-opt", "-O2", "--asyncify", "--pass-arg=asyncify-imports@grid.checkpoint", path, "-o", path)
	}
	// Agents give Go programs other file descriptors, which the first release did not do. A real Go program has megabytes, so
	// this one only has the section by which agents recognize Go.
	s.compileUnit("steps.wasm", "-DSTEPS", "-mexec-model=reactor")
	producers := section(0, text("producers"), []byte{1}, text("processed-by"), []byte{1}, text("Go cmd/compile"), text("go1"))
	s.put(s.path("project", "steps.wasm"), s.read("project", "steps.wasm")+string(producers))
}

func (s *releaseSaver) compileUnit(name string, flags ...string) {
	s.runTool("clang", append(flags, "--target=wasm32-wasi", "--sysroot="+os.Getenv("WASI_SYSROOT"), "-O2", "-Wall", "-Werror",
		"-Wl,--strip-debug,--stack-first", "-I../../../jobs/guest", "-o", s.path("project", name), "testdata/saved_unit.c")...)
}

func (s *releaseSaver) runTool(name string, args ...string) {
	s.t.Helper()
	if out, err := exec.CommandContext(s.ctx, name, args...).CombinedOutput(); err != nil {
		s.t.Fatalf("%s %v: %v\n%s", name, args, err, out)
	}
}

// writeJob writes NAME.yaml in the project folder, and returns its path.
func (s *releaseSaver) writeJob(name, program, keys string) string {
	path := s.path("project", name+".yaml")
	s.put(path, fmt.Sprintf("name: %s\nprogram: %s\ninputs: [factor, gate]\nmemory: 16MiB\ncheckpoint: 1s\n%s\n", name, program, keys))
	return path
}

func (s *releaseSaver) submitJob(name, program, keys string) jobs.JobID {
	id := s.submit(s.writeJob(name, program, keys))
	s.facts.Jobs[name] = id.String()
	return id
}

// runEndedJobs runs the jobs that have no open units when they are saved.
func (s *releaseSaver) runEndedJobs() {
	finished := s.submitJob("finished", "calls.wasm", "units: {count: 4}\nargs: ['${unit}', '9']")
	s.must("gridctl", "results", "finished", "--wait", "--seal=false", "-d", "project/finished-results")
	s.recordReports("finished", finished)
	s.until("the coordinator has accounted for the job", func() bool {
		s.facts.AccountedHours = s.harvested()
		useful := float64(s.summary(s.agents[0], finished).GetUsefulCpuUs()) / 3600e6
		return math.Abs(s.facts.AccountedHours/useful-1) < 1e-6
	})

	s.submitJob("failed", "calls.wasm", "units: {count: 3}\nargs: ['${unit}', '9', fail]\nretries: 0")
	s.exits(3, "gridctl", "wait", "failed")

	s.submitJob("cancelled", "calls.wasm", "units: {count: 1}\nargs: ['${unit}', '0']")
	s.must("gridctl", "cancel", "cancelled")

	sealed := s.submitJob("sealed", "calls.wasm", "units: {count: 2}\nargs: ['${unit}', '9']")
	s.must("gridctl", "results", "sealed", "--wait", "--seal", "-d", s.t.TempDir())
	if s.number >= savesArchive { // This takes over a minute.
		for _, a := range s.agents {
			s.until(a.name+" has archived the sealed job", func() bool { return len(s.summary(a, sealed).GetKeepers()) > 0 })
		}
	}
}

func (s *releaseSaver) recordReports(name string, id jobs.JobID) {
	for report := range s.allReports(id) {
		s.facts.Reports[name] = append(s.facts.Reports[name], report.String())
	}
	slices.Sort(s.facts.Reports[name])
}

// startUnfinishedJobs starts the jobs that have gated units, and waits until each of those has a checkpoint.
func (s *releaseSaver) startUnfinishedJobs() {
	if s.number >= savesBackup {
		s.startReusingJob()
	}
	half := s.startHalfDoneJob()
	s.awaitGated(half, 4, 2)
	s.exits(3, "gridctl", "results", "half", "-d", "project/half-results")
	s.recordReports("half", half)

	s.awaitGated(s.submitJob("steps", "steps.wasm", "units: {count: 1}"), 0, 1)
	if s.number >= savesBackup {
		s.awaitGated(s.submitJob("secret", "calls.wasm", "units: {count: 2}\nargs: ['${unit}', '1']\ngroup: finance"), 1, 1)
		s.startJobsWithFeatures()
	}
}

// startJobsWithFeatures submits jobs whose manifests name the features redirect, output-folders and folders.
func (s *releaseSaver) startJobsWithFeatures() {
	// No agent of this grid runs native jobs.
	noError(s.t, os.MkdirAll(s.path("project", "native", "empty"), 0o700))
	native := s.path("project", "native", "job.yaml")
	s.put(native, "name: native\ncommand: [ls, empty]\ninputs: [empty]\nunits: 1\n")
	s.facts.Jobs["native"] = s.submit(native).String()

	const keys = "units: {count: 1}\nargs: ['${unit}', '0', redirect]\noutputs: [tables/, product.txt]"
	s.awaitGated(s.submitJob("features", "redirect.wasm", keys), 0, 1)
}

// startHalfDoneJob submits a job with a command that is killed, if the release saves commands for gridctl resume.
func (s *releaseSaver) startHalfDoneJob() jobs.JobID {
	const keys = "units: {count: 6}\nargs: ['${unit}', '4']"
	if s.number < savesCommands {
		return s.submitJob("half", "calls.wasm", keys)
	}
	s.writeJob("half", "calls.wasm", keys)
	cmd := s.command(s.path("project"), "gridctl", "submit", "half.yaml", "--wait", "--seal=false", "-d", "resumed-results")
	noError(s.t, cmd.Start())
	s.until("the command has downloaded a unit", func() bool {
		_, err := os.Stat(s.path("project", "resumed-results", "units", "000000"))
		return err == nil
	})
	s.killProcess(cmd.Process)
	if cmd.Wait() == nil {
		s.t.Fatal("the command has ended although its job has gated units")
	}
	s.facts.Jobs["half"] = s.status("half").ID
	id, err := jobs.ParseJobID(s.facts.Jobs["half"])
	noError(s.t, err)
	return id
}

// startReusingJob fills the reuse cache with three results, and submits the job again with a further unit.
func (s *releaseSaver) startReusingJob() {
	const keys = "units: {parameters: {n: [%s]}}\nargs: ['${n}', '4']\nreuse: true"
	s.must("gridctl", "submit", s.writeJob("reusing", "calls.wasm", fmt.Sprintf(keys, "1, 2, 3")), "--wait", "-d", s.t.TempDir())
	s.awaitGated(s.submitJob("reusing", "calls.wasm", fmt.Sprintf(keys, "1, 2, 3, 4")), 0, 1)
}

// awaitGated waits until both agents count so many accepted units of a job, and its steward has checkpoints of so many others.
func (s *releaseSaver) awaitGated(id jobs.JobID, accepted uint64, gated int) {
	s.until("the gated units of "+id.Short()+" have checkpoints", func() bool {
		return slices.ContainsFunc(s.agents, func(a *daemon) bool { return s.unitsWithCheckpoints(a, id) == gated })
	})
	for _, a := range s.agents {
		s.until(a.name+" has the results of "+id.Short(), func() bool { return s.summary(a, id).GetAccepted() == accepted })
	}
}

func (s *releaseSaver) unitsWithCheckpoints(a *daemon, id jobs.JobID) int {
	units := map[uint64]bool{}
	err := node.WithSelf(a.state, func(conn grpc.ClientConnInterface) error { // A submitter may not ask.
		reply, err := steward.NotesOf(s.ctx, conn, jobs.ShardID{Job: id})
		for _, encoded := range reply.GetCheckpoints() {
			note, err := records.ReadNote(encoded)
			if err != nil {
				return err
			}
			units[note.Unit] = true
		}
		return err
	})
	noError(s.t, err)
	return len(units)
}
