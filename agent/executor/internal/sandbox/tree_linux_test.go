package sandbox_test

import (
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
)

// burn uses half as much again as burnTime. The margin covers the difference between /proc and a cgroup.
const (
	burn     = `while read -a s </proc/self/stat; ((s[13] + s[14] < 15)); do :; done`
	burnTime = 100 * time.Millisecond
)

// startPrinting starts a script and waits for its first output.
func startPrinting(t *testing.T, p *executor.Pool, prog *executor.Program, script string) func() (executor.Result, error) {
	var printed atomic.Bool
	u := shell(script)
	u.Output = func([]byte, bool) { printed.Store(true) }
	stop := background(t, p, prog, u)
	eventually(t, "output", printed.Load)
	return stop
}

func TestFreezeCoversDescendants(t *testing.T) {
	for name, cgroup := range map[string]func(*testing.T) string{"signals": func(*testing.T) string { return "" }, "cgroup": newCgroup} {
		t.Run(name, func(t *testing.T) {
			scratch := t.TempDir()
			p := newPool(t, executor.Options{Scratch: scratch, Cgroup: cgroup(t)})
			stop := startPrinting(t, p, program(), `: >/tmp/ticks; (setsid sh -c 'while :; do /bin/echo >>/tmp/ticks; done' &); echo; sleep 600`)
			files, err := filepath.Glob(scratch + "/*/*/w/tmp/ticks")
			must(t, err)
			ticks := func() int64 {
				info, err := os.Stat(files[0])
				must(t, err)
				return info.Size()
			}
			for range 3 {
				before := ticks()
				must(t, p.Allow(1))
				eventually(t, "progress", func() bool { return ticks() > before })
				must(t, p.Allow(0))
				before = ticks()
				if time.Sleep(50 * time.Millisecond); ticks() > before+1 { // one write may have been waiting for the disk
					t.Fatal("a detached process ran while the unit was frozen")
				}
			}
			if p.FrozenMemory() == 0 {
				t.Error("frozen processes have no memory")
			}
			p.EvictFrozen(0, nil)
			eventually(t, "the end of the sandbox", func() bool { _, err := os.Stat(files[0]); return err != nil })
			if _, err := stop(); !errors.Is(err, executor.ErrDropped) {
				t.Errorf("error %v", err)
			}
		})
	}
}

func TestCPUCoversDescendants(t *testing.T) {
	withAndWithoutCgroup(t, 1, func(t *testing.T, p *executor.Pool) {
		first := expect(t, p, program(), shell(`(`+burn+`) & wait`), "").Times.CPU
		if first < burnTime {
			t.Errorf("a finished unit used %v", first)
		}
		if cpu := expect(t, p, program(), command("true"), "").Times.CPU; cpu >= first {
			t.Errorf("the next unit used %v", cpu)
		}
		stop := startPrinting(t, p, program(), `(`+burn+`; echo; sleep 600) & wait`)
		if r, _ := stop(); r.Times.CPU < burnTime/2 { // /proc rounds down to ticks
			t.Errorf("a cancelled unit used %v", r.Times.CPU)
		}
	})
	t.Run("unwaited", func(t *testing.T) {
		p := newPool(t, executor.Options{Cgroup: newCgroup(t)})
		if cpu := expect(t, p, program(), helper("unwaited", burn), "").Times.CPU; cpu < burnTime {
			t.Errorf("the unit used %v", cpu)
		}
	})
}

func TestMemoryCoversDescendants(t *testing.T) {
	withAndWithoutCgroup(t, 1, func(t *testing.T, p *executor.Pool) {
		small, large := program(), program()
		small.Memory, large.Memory = 32<<20, 6<<30
		const hold = `dd if=/dev/zero bs=12M | sleep 600 & `
		for _, u := range []*executor.Unit{shell(hold + hold + hold + "wait"), helper("hold", "100", "100", "600000")} {
			r := run(t, p, small, u)
			if expectFailure(t, r, jobs.FailureMemory, "32 MiB"); r.Killed {
				t.Error("the system is blamed")
			}
		}
		// Pages that forked processes share count once.
		expect(t, p, small, shell(`printf -v big %4000000s; for i in {1..12}; do (sleep 0.3; :) & done; wait`), "")
		if r := expect(t, p, large, helper("hold", "5120", "40", "0"), ""); r.Memory < 40<<20 || r.Memory > 1<<30 {
			t.Errorf("peak memory %d", r.Memory)
		}
	})
}

// spinningModule is a WebAssembly program whose _start never returns.
const spinningModule = "\x00asm\x01\x00\x00\x00\x01\x04\x01\x60\x00\x00\x03\x02\x01\x00\x05\x03\x01\x00\x01" +
	"\x07\x13\x02\x06memory\x02\x00\x06_start\x00\x00\x0a\x09\x01\x07\x00\x03\x40\x0c\x00\x0b\x0b"

func TestRuntimesShareSlots(t *testing.T) {
	p := newPool(t, executor.Options{Slots: 3, Cache: t.TempDir()})
	start := func(prog *executor.Program) (*atomic.Bool, func() (executor.Result, error)) {
		runs, u := new(atomic.Bool), command("sleep", "600")
		u.Frozen = func(frozen bool) { runs.Store(!frozen) }
		return runs, background(t, p, prog, u)
	}
	wide := program()
	wide.Cores = 2
	native, stopNative := start(wide)
	eventually(t, "the native unit", native.Load)
	wasm, _ := start(&executor.Program{Path: input(t, "", spinningModule).Source, Digest: jobs.DigestOf([]byte(spinningModule)), Memory: 1 << 20})
	eventually(t, "the wasm unit", wasm.Load)
	third, _ := start(program())
	for allowed, want := range [][3]bool{{false, false}, {false, true}, {true, false}, {true, true}} {
		must(t, p.Allow(allowed))
		time.Sleep(20 * time.Millisecond) // for the third unit to start, if it wrongly can
		if got := [3]bool{native.Load(), wasm.Load(), third.Load()}; got != want {
			t.Errorf("with %d cores these run: %v, want %v", allowed, got, want)
		}
	}
	stopNative()
	eventually(t, "the waiting unit", third.Load)
}
