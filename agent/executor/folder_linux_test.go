package executor_test

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"idlegrid/agent/executor"
)

func TestUnitsStartInASubfolderAtTheSubmittersPath(t *testing.T) {
	for _, absolute := range []string{"", "/home/anna/my study", "/work/anna", "/tmp/study", "/tmp/a/b/study", "/dev/shm/a/study"} {
		t.Run(absolute, func(t *testing.T) {
			p, _ := newNativePool(t)
			prog, dir := nativeProgram(), cmp.Or(absolute, "/work")
			prog.StartFolder, prog.AbsolutePath, prog.Command = "sims/a", absolute, "../run.sh"
			prog.Inputs = []executor.File{verifiedInput(t, "rate", "3\n"), verifiedInput(t, "sims/run.sh", `#!/bin/sh -e
				pwd -P; find "$1" -name rate -exec cat {} +; ls /tmp/left* ../../new 2>/dev/null || true
				echo >new; mv new "$1/new"; echo >here; echo >/out/out; echo >/tmp/left`)}
			must(t, p.Prepare(t.Context(), prog))
			for range 2 { // The second unit must find nothing of the first.
				r := mustRun(t, p, prog, unit("../run.sh", dir))
				var files []string
				for _, f := range r.Outcome.Files {
					files = append(files, f.Path)
				}
				if r.Failure.Failed() || string(r.Outcome.Stdout) != dir+"/sims/a\n3\n" || !slices.Equal(files, []string{"new", "sims/a/here", "sims/a/out"}) {
					t.Fatalf("failure %v, files %q, output %q, errors %q", r.Failure, files, r.Outcome.Stdout, r.Outcome.Stderr)
				}
			}
			if r := mustRun(t, p, prog, unit("printenv", "PWD")); string(r.Outcome.Stdout) != dir+"/sims/a\n" || len(r.Outcome.Stderr) > 0 {
				t.Errorf("a unit without files has the output %q and the errors %q", r.Outcome.Stdout, r.Outcome.Stderr)
			}
		})
	}
}

func TestParentsOfTheWorkingDirectoryAreFixed(t *testing.T) {
	p, _ := newNativePool(t)
	prog := nativeProgram()
	prog.AbsolutePath = "/tmp/a/b/study"
	got := succeed(t, p, prog, unit("sh", "-c", "mv /tmp/a /tmp/c; mv /tmp/a/b /tmp/a/c; rm -f /work; cd /work; pwd -P"))
	if strings.TrimSpace(got) != prog.AbsolutePath {
		t.Errorf("/work leads to %q", got)
	}
	succeed(t, p, prog, unit("true"))
}
