package sandbox_test

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
	"idlegrid/jobs/testenv"
)

func solver(inputs ...executor.File) *executor.Program {
	prog := program(inputs...)
	prog.RestartFiles = []string{"state*"}
	return prog
}

// together runs subtests at the same time, whatever -parallel says. They mostly sleep.
func together[T any](t *testing.T, cases map[string]T, test func(*testing.T, T)) {
	var tests sync.WaitGroup
	defer tests.Wait()
	for name, c := range cases {
		tests.Go(func() { t.Run(name, func(t *testing.T) { test(t, c) }) })
	}
}

func TestRestartFilesBringBackTheWholeUnit(t *testing.T) {
	t.Parallel()
	prog := solver(input(t, "state", "0\n"), input(t, "gone", "x"), input(t, "dir/gone", "y"), input(t, "kept", "z"))
	u := shell(`if [ $(cat state) = 0 ]; then
			echo before; echo warning >&2; echo 1 >>log; echo o >/out/o; echo h >~/h; echo t >/tmp/t
			rm -r gone dir; mkdir dir old; touch old/f; chmod +x old/f; touch -d @1000.5 old/f old; ln -s old latest; mkfifo pipe
			echo 1 >state; sleep 600
		fi
		echo 2 >>log; echo * dir/* /tmp/*; cat ~/h; stat -c %.1Y old latest/f; test -x old/f`)
	interrupt(t, newPool(t, executor.Options{}), prog, u)
	other := newPool(t, executor.Options{})
	r := expect(t, other, prog, u, "before\ndir kept latest log old state dir/* /tmp/*\nh\n1000.5\n1000.5\n")
	if files := fmt.Sprintf("%s", r.Outcome.Files); files != "[{log 1\n2\n} {o o\n} {old/f } {state 1\n}]" {
		t.Errorf("files %q", files)
	}
	if !strings.HasPrefix(string(r.Outcome.Stderr), "warning\n[idlegrid restart_files: resumed") {
		t.Errorf("stderr %q", r.Outcome.Stderr)
	}
	if _, err := other.Run(t.Context(), program(), u); !errors.As(err, new(*executor.ResumeError)) {
		t.Errorf("a job without restart files took the checkpoint: %v", err)
	}
	u.Seed[0]++
	if _, err := other.Run(t.Context(), prog, u); !errors.As(err, new(*executor.ResumeError)) {
		t.Errorf("another unit took the checkpoint: %v", err)
	}
	expect(t, other, prog, shell("echo *; cat state"), "dir gone kept state\n0\n")
}

func TestRestartFilesAreNeverHalfWritten(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	together(t, map[string]string{
		"slowly in place":    `{ echo a; sleep 7; echo b; } >state`,
		"renamed":            `echo a >tmp; sleep 7; echo b >>tmp; mv tmp state`,
		"reopened":           `echo a >state; sleep 1; echo b >>state`,
		"reopened, slowly":   `echo a >state; sleep 1; { sleep 7; echo b; } >>state`,
		"two files":          `echo a >state1; sleep 1; echo b >state2`,
		"a result follows":   `echo a >state; sleep 1; echo b >result`,
		"a result is open":   `{ echo a >state; sleep 1; echo b; } >result`,
		"rewritten often":    `while :; do echo a $((++i)) >state; sleep 0.7; echo b >>state; sleep 0.7; done`,
		"in numbered folder": `mkdir state-1; echo a >state-1/a; sleep 1; echo b >state-1/b`,
	}, func(t *testing.T, save string) {
		p, now := newPool(t, executor.Options{}), make(chan struct{})
		u := shell(`if [ -e started ]; then cat state* state*/* result | cut -c1; exit; fi; touch started; ` + save + `; sleep 600`)
		u.Now = now
		close(now)
		interrupt(t, p, solver(), u)
		expect(t, p, solver(), u, "a\nb\n")
	})
}

func TestFrozenTimeDoesNotCompleteASave(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	withAndWithoutCgroup(t, 1, func(t *testing.T, p *executor.Pool) {
		u := shell(`if cat state 2>&-; then exit; fi
			echo a >state; sleep 0.5; echo >&2; for i in {1..10}; do sleep 0.1; done; echo b >>state; sleep 600`)
		var owner sync.WaitGroup
		defer owner.Wait()
		u.Output = func([]byte, bool) {
			owner.Go(func() {
				err := p.Allow(0)
				time.Sleep(6 * time.Second)
				if err := errors.Join(err, p.Allow(1)); err != nil {
					t.Error(err)
				}
			})
		}
		interrupt(t, p, solver(), u)
		u.Output = nil
		expect(t, p, solver(), u, "a\nb\n")
	})
}

func TestResumedCheckpointIsOfferedAgainOnRequest(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	p, u, now := newPool(t, executor.Options{}), shell(`test -e state || echo 1 >state; sleep 600`), make(chan struct{})
	interrupt(t, p, solver(), u)
	saved := make(chan executor.Checkpoint, 1)
	u.Now, u.Interval, u.Save = now, 0, func(c executor.Checkpoint) { saved <- c }
	close(now)
	defer background(t, p, solver(), u)()
	eventually(t, "the checkpoint", func() bool { return len(saved) == 1 })
	if again := <-saved; again.Files[0].Blob != u.Resume.Files[0].Blob || again.CPU != u.Resume.CPU {
		t.Errorf("got %+v, want %+v", again, u.Resume)
	}
}

func TestUnusableRestartFilesAreReported(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	// Python's mmap keeps a descriptor of its own, which closerange closes.
	const mapped = `import mmap, os, time; m = mmap.mmap(os.open("tmp", os.O_RDWR), 0); os.closerange(3, 99); os.rename("tmp", "state"); time.sleep(600)`
	together(t, map[string][2]string{
		"no match":  {`echo 1 >State`, `no file that matches "state*"`},
		"empty":     {`touch state`, "are empty"},
		"open":      {`exec 3>state; echo 1 >&3; sleep 600`, `keeps "state" open`},
		"mapped":    {`echo 1 >tmp; python3 -c '` + mapped + `'`, `keeps "state" open`},
		"too large": {`truncate -s 1G scratch; echo 1 >state; sleep 600`, "at most 10000 files and 960 MiB"},
		"too often": {`while :; do echo 1 >>state; sleep 0.2; done`, "save less often"},
	}, func(t *testing.T, c [2]string) {
		if _, err := exec.LookPath("/usr/bin/python3"); err != nil && strings.Contains(c[0], "python3") {
			testenv.Missing(t, "%v", err)
		}
		u := shell(c[0])
		u.Timeout, u.Folder, u.Interval = 25*time.Second, t.TempDir(), time.Millisecond
		u.Save = func(executor.Checkpoint) { t.Error("there is a checkpoint") }
		r := run(t, newPool(t, executor.Options{}), solver(), u)
		if messages := jobs.RestartMessagesIn(r.Outcome.Stderr); len(messages) != 1 || !strings.Contains(messages[0], c[1]) {
			t.Errorf("stderr %q, want %q", r.Outcome.Stderr, c[1])
		}
	})
}

func TestShortUnitWithRestartFilesGetsNoNotice(t *testing.T) {
	u := shell(`test ! -e state; echo 1 >state; echo done`)
	if r := expect(t, newPool(t, executor.Options{}), solver(), u, "done\n"); len(r.Outcome.Stderr) > 0 {
		t.Errorf("stderr %q", r.Outcome.Stderr)
	}
}

func TestResumedUnitNamesTheFilesThatWereOpen(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	p, u := newPool(t, executor.Options{}), shell(`test -e state && exit; exec 3>rows.csv 4>~/cache; echo 1 >closed; echo 1 >state; sleep 600`)
	interrupt(t, p, solver(), u)
	messages := jobs.RestartMessagesIn(expect(t, p, solver(), u, "").Outcome.Stderr)
	if len(messages) != 2 || !strings.HasPrefix(messages[1], `data may be missing from "rows.csv", which`) {
		t.Errorf("messages %q", messages)
	}
}
