package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

// judged runs a probe in this process, and returns its step's result.
func judged(t *testing.T, probe func(prober)) result {
	var out strings.Builder
	probe(prober{&out})
	r := &runner{ctx: t.Context()}
	return r.runStep(step{run: func() error { return r.judgeProbe(out.String(), errWarning) }})
}

func TestProbeLinesReachTheSummary(t *testing.T) {
	got := judged(t, func(p prober) {
		p.report(nil, "first")
		p.report(errors.Join(errors.New("denied"), syscall.Errno(5)), "second")
	})
	want := fmt.Sprintf("needs attention: 1 of 2 checks failed; ok: first; failed: second: denied; %v (error 5)", syscall.Errno(5))
	if got.outcome != warned || got.reason != want {
		t.Error(got)
	}
	if got := judged(t, func(prober) {}); got.outcome != failed {
		t.Errorf("a silent probe: %s", got)
	}
}

func TestLoopbackProbe(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	probe := func(p prober) { p.loopback(portOf(listener)) }
	if got := judged(t, probe); got.outcome != warned || !strings.Contains(got.reason, "the unit connected") {
		t.Errorf("a reachable listener: %s", got)
	}
	listener.Close()
	if got := judged(t, probe); got.outcome != passed || !strings.Contains(got.reason, "(error ") {
		t.Errorf("a closed listener: %s", got)
	}
}

func TestPathLengthProbe(t *testing.T) {
	t.Chdir(t.TempDir())
	const longest = maxPath - 158
	for length, want := range map[int]outcome{longest: passed, longest + 1: warned} {
		t.Setenv("TMPDIR", "short")
		t.Setenv("TEMP", strings.Repeat("ö", length))
		if got := judged(t, prober.pathLengths); got.outcome != want || !strings.Contains(got.reason, fmt.Sprintf("TEMP has %d characters", length)) {
			t.Errorf("%d characters: %s", length, got)
		}
	}
}

func TestNativeJobsFallBackToGridctl(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("its gridctl is a shell script")
	}
	trial := &trial{runner: runner{ctx: t.Context(), dir: t.TempDir()}}
	const gridctl = `#!/bin/sh
[ "$1" != submit ] || exit 0
for folder; do :; done
mkdir -p "$folder/units/000000" && echo "ok $1" >"$folder/units/000000/stdout"
`
	if err := errors.Join(os.Mkdir(filepath.Join(trial.dir, "tools"), 0o700), os.WriteFile(trial.tool("gridctl"), []byte(gridctl), 0o700)); err != nil {
		t.Fatal(err)
	}
	for want, findings := range map[string][]finding{
		"ok: results": {{"sandbox", "ok", ""}, {"sandbox: install", "fault", ""}},
		"run by gridctl, because the service cannot run this job; ok: run": {{"sandbox", "fault", ""}},
	} {
		trial.findings = findings
		if got := trial.runStep(step{run: trial.probeBatchFiles}); got.outcome != passed || got.reason != want {
			t.Errorf("want %q, got %s\n%s", want, got, got.transcript)
		}
	}
}
