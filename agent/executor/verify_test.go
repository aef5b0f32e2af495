package executor_test

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/jobs"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func verifiedInput(t testing.TB, path, text string) executor.File {
	f := textInput(t, path, text)
	f.Digest = jobs.DigestOf([]byte(text))
	return f
}

// zeroSector damages a file in place, and keeps its size and modification time.
func zeroSector(t *testing.T, path string) {
	t.Helper()
	info, err := os.Stat(path)
	must(t, err)
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteAt(make([]byte, min(512, info.Size()/2)), info.Size()/2)
	must(t, errors.Join(err, f.Close(), os.Chtimes(path, time.Time{}, info.ModTime())))
}

// refetch replaces a file, as the blob store does with a damaged one.
func refetch(t *testing.T, path, text string) {
	t.Helper()
	must(t, errors.Join(os.Remove(path), os.WriteFile(path, []byte(text), 0o600)))
}

func expectDamageFound(t *testing.T, p *executor.Pool, prog *executor.Program, u *executor.Unit, text string) {
	t.Helper()
	r, err := p.Run(t.Context(), prog, u)
	if !errors.Is(err, executor.ErrSource) || !strings.Contains(err.Error(), text) || r.Failure.Failed() || len(r.Outcome.Stdout) > 0 {
		t.Fatalf("error %v, failure %v, stdout %.80q; want ErrSource with %q", err, r.Failure, r.Outcome.Stdout, text)
	}
}

// placements are the ways in which a unit can get a file.
var placements = map[string]func(executor.File, *executor.Program, *executor.Unit){
	"shared input": func(f executor.File, p *executor.Program, _ *executor.Unit) { p.Inputs = []executor.File{f} },
	"own input":    func(f executor.File, _ *executor.Program, u *executor.Unit) { u.Inputs = []executor.File{f} },
	"shared stdin": func(f executor.File, p *executor.Program, _ *executor.Unit) {
		p.Stdin, p.StdinDigest = f.Source, f.Digest
	},
	"own stdin": func(f executor.File, _ *executor.Program, u *executor.Unit) {
		u.Stdin, u.StdinDigest = f.Source, f.Digest
	},
}

func TestWasmUnitNeverUsesADamagedFile(t *testing.T) {
	text := strings.Repeat("0123456789", 1000)
	for name, place := range placements {
		t.Run(name, func(t *testing.T) {
			p, prog, f, u := newPool(t, 1), goGuest(t), verifiedInput(t, "data", text), unit("read", "/in/data")
			if strings.HasSuffix(name, "stdin") {
				u = unit("stdin")
			}
			place(f, prog, u)
			want := succeed(t, p, prog, u)
			zeroSector(t, f.Source)
			expectDamageFound(t, p, prog, u, "damaged")
			expectDamageFound(t, newPool(t, 1), prog, u, "damaged")
			refetch(t, f.Source, text)
			if got := succeed(t, p, prog, u); got != want {
				t.Errorf("after the repair: %.80q, want %.80q", got, want)
			}
		})
	}
}
