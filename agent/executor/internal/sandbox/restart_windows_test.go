package sandbox_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// solve saves slowly into an open file and then waits, with its log still open. After a restart it prints what it finds.
func solve() error {
	if state, err := os.ReadFile("state"); err == nil {
		inputs, err := filepath.Glob("data/*")
		fmt.Printf("%s %s", state, inputs)
		return err
	}
	fmt.Print("before ")
	log, errLog := os.Create("log")
	state, errState := os.Create("state")
	if err := errors.Join(errLog, errState, os.Rename("data/b.txt", "data/a.txt")); err != nil {
		return err
	}
	fmt.Fprint(log, "line")
	fmt.Fprint(state, "a")
	time.Sleep(7 * time.Second)
	fmt.Fprint(state, "b")
	err := state.Close()
	time.Sleep(time.Hour)
	return errors.Join(err, log.Close())
}

func TestUnitsResumeFromRestartFiles(t *testing.T) {
	pool, prog, _ := setUp(t)
	prog.RestartFiles = []string{"state"}
	// This input replaces another with the same size and time.
	twin, date := prog.Inputs[1], time.Unix(1e9, 0)
	twin.Path, twin.Source = "data/b.txt", filepath.Join(t.TempDir(), "blob")
	must(t, errors.Join(os.WriteFile(twin.Source, []byte("other"), 0o600), os.Chtimes(twin.Source, date, date), os.Chtimes(prog.Stdin, date, date)))
	prog.Inputs = append(prog.Inputs, twin)

	u := helper("solve")
	interrupt(t, pool, prog, u)
	if size := u.Resume.Files[0].Blob.Size; size >= prog.Inputs[0].Size {
		t.Errorf("the checkpoint has %d bytes, so it includes unchanged inputs", size)
	}
	r, err := pool.Run(t.Context(), prog, u)
	const want = `before ab [data\a.txt] [{data/a.txt other} {log line} {state ab}]`
	if got := fmt.Sprintf("%s %s", r.Outcome.Stdout, r.Outcome.Files); got != want || err != nil {
		t.Errorf("got %s, want %s; stderr %q, error %v", got, want, r.Outcome.Stderr, err)
	}
}

// iterate saves often, in place and by renaming in turn. Either fails if the sandbox has the file open.
func iterate() (err error) {
	if state, err := os.ReadFile("state"); err == nil {
		fmt.Printf("%.4s", state)
		return nil
	}
	for step := 0; err == nil; step++ {
		if state := fmt.Append(nil, "step ", step, "."); step%2 == 0 {
			err = os.WriteFile("state", state, 0o600)
		} else {
			err = errors.Join(os.WriteFile("next", state, 0o600), os.Rename("next", "state"))
		}
		time.Sleep(2 * time.Second)
	}
	return err
}

func TestUnitsResumeFromAFrequentlyRewrittenFile(t *testing.T) {
	pool, prog, _ := setUp(t)
	prog.RestartFiles = []string{"state"}
	u := helper("iterate")
	interrupt(t, pool, prog, u)
	if r, err := pool.Run(t.Context(), prog, u); string(r.Outcome.Stdout) != "step" || err != nil {
		t.Errorf("stdout %q, stderr %q, error %v", r.Outcome.Stdout, r.Outcome.Stderr, err)
	}
}
