package e2e_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"idlegrid/jobs"
)

const (
	// sleepingScript prints the job's marker $1 with seven times the unit's number $2, and sleeps for $3 seconds. awk needs the math
	// library, so a unit fails at once on a PC where that is damaged.
	sleepingScript = `awk -v job="$1" -v unit="$2" 'BEGIN { print job, unit * 7 }' && sleep "$3"; exit $?`
	// runSampleInterval is how often the machine's processes are searched for runs.
	runSampleInterval = 500 * time.Millisecond
	// sleepingJobTimeout ends the wait for a job that is stuck.
	sleepingJobTimeout = 10 * time.Minute
)

var finishedUnitsLine = regexp.MustCompile(`(?m)^(\d+) of \d+ units, `)

// sleepingJob is a native job whose units sleep, so that two cores can carry a large pool. A gridctl waits for its results.
type sleepingJob struct {
	g        *grid
	id       jobs.JobID
	marker   string // identifies the job's processes, and names its folders
	units    int
	unitTime time.Duration
	began    time.Time

	ended chan struct{} // closed when gridctl has ended; only then may the fields below be read
	err   error
	took  time.Duration
	runs  map[string]sampledRun // by the process's folder in /proc
}

// sampledRun is a run of a unit, as seen from outside the grid.
type sampledRun struct {
	unit        string
	first, last time.Time
}

func (g *grid) startSleepingJob(units int, unitTime time.Duration) *sleepingJob {
	g.t.Helper()
	j := &sleepingJob{
		g: g, marker: "sleeping-" + strings.ToLower(rand.Text()), units: units, unitTime: unitTime,
		ended: make(chan struct{}), runs: map[string]sampledRun{},
	}
	file := g.path(j.marker, "job.yaml")
	g.put(file, fmt.Sprintf("name: sleeping\ncommand: [sh, -c, %q, sh, %s, '${unit}', '%g']\nunits: %d\n",
		sleepingScript, j.marker, unitTime.Seconds(), units))
	j.began = time.Now()
	j.id = g.submit(file)

	log, err := os.Create(g.path(j.marker + ".log"))
	if err != nil {
		g.t.Fatal(err)
	}
	defer log.Close() // The process has a copy.
	cmd := g.command(g.dir, "gridctl", "results", j.id.String(), "--wait", "--timeout", sleepingJobTimeout.String(), "-d", j.resultsFolder())
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		g.t.Fatal(err)
	}
	waiting, stopSampling := context.WithCancel(g.ctx)
	exited := make(chan error)
	go func() {
		err := cmd.Wait()
		stopSampling()
		exited <- err
	}()
	go func() {
		defer close(j.ended)
		j.sampleRuns(waiting)
		j.err, j.took = <-exited, time.Since(j.began)
	}()
	g.t.Cleanup(func() {
		g.killProcess(cmd.Process)
		<-j.ended
	})
	return j
}

func (j *sleepingJob) resultsFolder() string { return j.marker + "-results" }

// sampleRuns records the job's processes until ctx ends.
func (j *sleepingJob) sampleRuns(ctx context.Context) {
	for tick := time.Tick(runSampleInterval); ; {
		processes, err := filepath.Glob("/proc/[0-9]*")
		if err != nil {
			panic(err) // a bad pattern
		}
		for _, process := range processes {
			command, _ := os.ReadFile(filepath.Join(process, "cmdline")) // A process may end meanwhile.
			if args := strings.Split(string(command), "\x00"); len(args) > 5 && args[2] == sleepingScript && args[4] == j.marker {
				run, known := j.runs[process]
				if run.last = time.Now(); !known {
					run.unit, run.first = args[5], run.last
				}
				j.runs[process] = run
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
	}
}

// progress returns the counts of finished units that the waiting command has printed.
func (j *sleepingJob) progress() (counts []int) {
	for _, match := range finishedUnitsLine.FindAllStringSubmatch(j.g.read(j.marker+".log"), -1) {
		counts = append(counts, j.g.number(match[1]))
	}
	return counts
}

// awaitMidway waits until the job has reached an age and has its first results. It fails the test if the job ends first, because a
// fault would then test nothing.
func (j *sleepingJob) awaitMidway(age time.Duration) {
	j.g.t.Helper()
	j.g.until("the job has its first results", func() bool {
		select {
		case <-j.ended:
			j.g.t.Fatalf("the job ended before the fault: %v\n%s", j.err, j.g.read(j.marker+".log"))
		default:
		}
		return time.Since(j.began) >= age && slices.ContainsFunc(j.progress(), func(count int) bool { return count > 0 })
	})
}

// finish waits for the job, checks its progress and all its results, and returns the time from the submission to the results.
func (j *sleepingJob) finish() time.Duration {
	t := j.g.t
	t.Helper()
	<-j.ended
	t.Logf("%d units took %.0f s; running every 10 s: %v", j.units, j.took.Seconds(), j.runningEvery(10*time.Second))
	if counts := j.progress(); len(counts) == 0 || !slices.IsSorted(counts) {
		t.Errorf("the waiting command's progress is missing or goes backwards: %v", counts)
	}
	if j.err != nil {
		t.Fatalf("wait for the results: %v\n%s", j.err, j.g.read(j.marker+".log"))
	}
	j.checkResults()
	return j.took
}

func (j *sleepingJob) checkResults() {
	j.g.t.Helper()
	for unit := range j.units {
		got, want := j.g.read(j.resultsFolder(), "units", fmt.Sprintf("%06d", unit), "stdout"), fmt.Sprintln(j.marker, unit*7)
		if got != want {
			j.g.t.Errorf("unit %d printed %q, expected %q", unit, got, want)
		}
	}
}

// runningEvery returns the number of runs at each multiple of an interval since the submission.
func (j *sleepingJob) runningEvery(interval time.Duration) []int {
	counts := make([]int, j.took/interval)
	for _, run := range j.runs {
		for i := range counts {
			if at := j.began.Add(time.Duration(i+1) * interval); run.first.Before(at) && run.last.After(at) {
				counts[i]++
			}
		}
	}
	return counts
}

// repeatedAfter returns the number of units that had finished at a moment, and how many of them started again afterwards.
func (j *sleepingJob) repeatedAfter(moment time.Time) (finished, repeated int) {
	const samplingError = 4 * runSampleInterval
	runs, done := slices.Collect(maps.Values(j.runs)), map[string]bool{}
	for _, run := range runs {
		if run.last.Before(moment) && run.last.Sub(run.first) > j.unitTime-samplingError {
			done[run.unit] = true
		}
	}
	for unit := range done {
		if slices.ContainsFunc(runs, func(run sampledRun) bool { return run.unit == unit && run.first.After(moment) }) {
			repeated++
		}
	}
	return len(done), repeated
}
