package sandbox_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

const (
	countFilters = "grep Seccomp_filters /proc/self/status"
	lookupLoop   = "while test ! -e none; do :; done"
)

// onlyInTrial returns a unit that prints "result", and whose trial run then goes on with a script. It tells them apart by the
// observer's filter.
func onlyInTrial(t *testing.T, p *executor.Pool, script string) *executor.Unit {
	plain := strings.TrimSpace(string(run(t, p, program(), shell(countFilters)).Outcome.Stdout))
	return observed(shell(fmt.Sprintf(`echo result; [ "$(%s)" != '%s' ] || exit 0; %s`, countFilters, plain, script)))
}

// findProcess describes the process with that name. Its state is a letter such as "R", or "" if there is no such process.
func findProcess(name string) (pid int, state string, parent int) {
	paths, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range paths {
		stat, _ := os.ReadFile(path) // It may have ended.
		if _, err := fmt.Sscanf(string(stat), "%d ("+name+") %s %d", &pid, &state, &parent); err == nil {
			return pid, state, parent
		}
	}
	return 0, "", 0
}

func stateOfProcess(name string) string {
	_, state, _ := findProcess(name)
	return state
}

// namedLookupLoop returns a script that looks up a file for ever, and the unique name of its process.
func namedLookupLoop() (script, name string) {
	name = rand.Text()[:12]
	return fmt.Sprintf("ln -s /bin/bash /tmp/%s; exec /tmp/%[1]s -c '%s'", name, lookupLoop), name
}

func TestTrialChangesNeitherItsUnitNorLaterOnes(t *testing.T) {
	p, prog := newPool(t, executor.Options{}), program()
	const script = countFilters + `; cat - own; for f in b /out/c /tmp/b ~/b /checkpoint/b; do test ! -e $f; echo 2 >$f; done; test ! -e none`
	var live [3]strings.Builder
	var results [3]executor.Result
	for i := range results {
		u := shell(script)
		u.Inputs, u.Stdin = []executor.File{input(t, "own", "1\n")}, input(t, "", "2\n").Source
		u.Output = func(data []byte, _ bool) { live[i].Write(data) }
		if i == 1 {
			observed(u)
		}
		results[i] = run(t, p, prog, u)
		if r := results[i]; r.Failure.Failed() || r.Outcome.Digest() != results[0].Outcome.Digest() || live[i].String() != live[0].String() {
			t.Errorf("run %d: %+v with the live output %q", i, r, &live[i])
		}
	}
	if got := summary(t, results[1]); got != "none" || results[2].Observation != "" {
		t.Errorf("observed %q, and then %q", got, results[2].Observation)
	}
}

// The observation is partial, and the unit and the next one succeed.
func TestTrialThatEndsDifferently(t *testing.T) {
	for name, script := range map[string]string{
		"exit code":   "exit 3",
		"more output": "echo",
		"checkpoint":  "date >/checkpoint/state; exit 85",
		"killed":      "kill -9 $$",
		"memory":      "tail /dev/zero",
		"flood":       "yes",
		"left-overs":  "ipcmk -Q",
	} {
		t.Run(name, func(t *testing.T) {
			p := newPool(t, executor.Options{})
			u := onlyInTrial(t, p, "test ! -e none; "+script)
			u.Folder, u.Interval, u.Save = t.TempDir(), time.Millisecond, func(executor.Checkpoint) { t.Error("a checkpoint was saved") }
			if r := expect(t, p, program(), u, "result\n"); summary(t, r) != "none partial" || r.Killed || r.Memory > 128<<20 {
				t.Errorf("got %+v", r)
			}
			expect(t, p, program(), shell("ls /checkpoint; tail -n +2 /proc/sysvipc/msg"), "")
		})
	}
}

func TestTrialEndsAtItsLimitsAndCountsAsOverhead(t *testing.T) {
	testenv.Slow(t)
	const limit = 200 * time.Millisecond
	for name, script := range map[string]string{"busy": lookupLoop + " & " + lookupLoop, "asleep": "test ! -e none; sleep 1000"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withAndWithoutCgroup(t, 1, func(t *testing.T, p *executor.Pool) {
				u := onlyInTrial(t, p, script)
				u.TrialCPU = limit
				r := expect(t, p, program(), u, "result\n")
				next := expect(t, p, program(), command("true"), "")
				if got := summary(t, r); got != "none partial" || r.Times.CPU >= limit || next.Times.CPU >= limit {
					t.Errorf("observed %q; the unit used %v of CPU time, and the next one %v", got, r.Times.CPU, next.Times.CPU)
				}
			})
		})
	}
}

func TestStoppedTrialIsKilledAndTheResultKept(t *testing.T) {
	withAndWithoutCgroup(t, 1, func(t *testing.T, p *executor.Pool) {
		for _, cause := range []string{"freeze", "checkpoint request", "cancellation"} {
			script, name := namedLookupLoop()
			u, now := onlyInTrial(t, p, script), make(chan struct{})
			u.Now, u.Frozen = now, func(frozen bool) {
				if frozen {
					t.Errorf("%s: the trial run was frozen", cause)
				}
			}
			ctx, cancel := context.WithCancel(t.Context())
			wait := sync.OnceValues(func() (executor.Result, error) { return p.Run(ctx, program(), u) })
			go wait()
			eventually(t, "the trial run", func() bool { return stateOfProcess(name) != "" })
			switch cause {
			case "freeze":
				must(t, p.Allow(0))
				if state := stateOfProcess(name); state != "" {
					t.Errorf("after Allow, the trial run is in the state %s", state)
				}
			case "checkpoint request":
				close(now)
			default:
				cancel()
			}
			if r, err := wait(); err != nil || r.Failure.Failed() || r.Killed || string(r.Outcome.Stdout) != "result\n" || r.Observation != "" {
				t.Errorf("%s: %+v, %v", cause, r, err)
			}
			cancel()
			must(t, p.Allow(1))
		}
	})
}

// An uninterruptible thread would keep the machine from sleeping.
func TestPausesLeaveNoUninterruptibleThread(t *testing.T) {
	testenv.Slow(t)
	withAndWithoutCgroup(t, 1, func(t *testing.T, p *executor.Pool) {
		script, name := namedLookupLoop()
		defer background(t, p, program(), observed(shell(script)))()
		eventually(t, "the unit", func() bool { return stateOfProcess(name) != "" })
		for pause := range 100 {
			must(t, p.Allow(0))
			eventually(t, fmt.Sprint("an interruptible state in pause ", pause), func() bool { return strings.ContainsAny(stateOfProcess(name), "ST") })
			must(t, p.Allow(1))
			time.Sleep(time.Millisecond) // for some lookups
		}
	})
}

// The kernel cannot freeze a wait that only SIGKILL ends. After a signal, such a wait shows as the state D.
func TestObservedLookupsWaitInterruptibly(t *testing.T) {
	testenv.Slow(t)
	p := newPool(t, executor.Options{})
	script, name := namedLookupLoop()
	defer background(t, p, program(), onlyInTrial(t, p, script))()
	var loop, observer int
	eventually(t, "the trial run", func() bool {
		loop, _, observer = findProcess(name)
		return loop != 0
	})
	for round := range 100 {
		// The stopped observer cannot answer a call that it has received, as when the kernel has frozen it first.
		for _, pid := range []int{observer, loop} {
			must(t, syscall.Kill(pid, syscall.SIGSTOP))
			time.Sleep(time.Millisecond)
		}
		eventually(t, fmt.Sprint("the loop's stop in round ", round), func() bool { return stateOfProcess(name) == "T" })
		for _, pid := range []int{observer, loop} {
			must(t, syscall.Kill(pid, syscall.SIGCONT))
		}
		time.Sleep(time.Millisecond) // for some lookups
	}
}

// Python's signal handlers do not restart system calls, and os.path.exists takes EINTR for a missing file.
func TestSignalsNeitherChangeNorRepeatAUnit(t *testing.T) {
	testenv.Slow(t)
	needPython(t, "signal")
	u := command("/usr/bin/python3", "-c", `if True:
		import os, signal
		os.write(2, b"started\n")
		signal.signal(signal.SIGALRM, lambda *_: None)
		signal.setitimer(signal.ITIMER_REAL, 0.0002, 0.0002)
		found = sum(os.path.exists("a") for _ in range(20_000))
		signal.setitimer(signal.ITIMER_REAL, 0)
		print(found)`)
	var live strings.Builder
	u.Observe, u.Output = true, func(data []byte, _ bool) { live.Write(data) }
	expect(t, newPool(t, executor.Options{}), program(input(t, "a", "")), u, "20000\n")
	if strings.Count(live.String(), "started") != 1 {
		t.Errorf("the live output is %q", &live)
	}
}

func TestTrialOfAResumedUnitStartsFromTheBeginning(t *testing.T) {
	var saved []executor.Checkpoint
	p := newPool(t, executor.Options{})
	u := observed(shell(`if [ -e /checkpoint/state ]; then test ! -e late; exit; fi; test ! -e early
		until [ -e $GRID_STOP ]; do sleep 0.01; done; date >/checkpoint/state; exit 85`))
	u.Observe, u.Folder, u.Interval, u.Save = false, t.TempDir(), time.Millisecond, func(c executor.Checkpoint) { saved = append(saved, c) }
	expect(t, p, program(), u, "")
	u.Observe, u.TrialCPU, u.Resume = true, 100*time.Millisecond, &saved[0]
	if got := summary(t, expect(t, p, program(), u, "")); got != "early partial" {
		t.Errorf("got %q", got)
	}
}

func TestOnlyAFinalFailureGetsATrial(t *testing.T) {
	p, u := newPool(t, executor.Options{}), observed(shell("test ! -e tested; cat opened"))
	o, _ := jobs.DecodeObservation(run(t, p, program(), u).Observation)
	if !slices.Equal(o.Missing, []string{"opened", "tested"}) || o.Opened != 1 || o.Partial {
		t.Errorf("observed %+v", o)
	}
	u.RetriedOnFailure = true
	if r := run(t, p, program(), u); r.Observation != "" {
		t.Errorf("a run that will be retried has the observation %s", r.Observation)
	}
}

// The signals of the background processes interrupt observed lookups.
func TestLongStepCompletesOncePerUnit(t *testing.T) {
	testenv.Slow(t)
	p := newPool(t, executor.Options{})
	var live strings.Builder
	for range 4 {
		u := command("sh", "-c", `i=0; while [ $i -lt 500000 ]; do i=$((i + 1)); done; echo completed >&2; test -e completed
			seq 40 | split -l 1 - part; for f in part*; do [ -s $f ] && gzip $f & done; wait; ls part*.gz | wc -l`)
		u.Observe, u.TrialCPU, u.Output = true, 20*time.Millisecond, func(data []byte, _ bool) { live.Write(data) }
		if got := summary(t, expect(t, p, program(), u, "40\n")); got != "partial" {
			t.Errorf("the trial run has completed the long step: %s", got)
		}
	}
	if n := strings.Count(live.String(), "completed"); n != 4 {
		t.Errorf("the long step has completed %d times", n)
	}
}
