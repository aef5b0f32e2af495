package client_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"idlegrid/agent"
	"idlegrid/agent/executor"
	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity"
	"idlegrid/agent/peer/node"
	"idlegrid/coordinator"
	"idlegrid/coordinator/client"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

// emptyModule is a valid WebAssembly program. The tests' agent runs echo in its place.
const emptyModule = "\x00asm\x01\x00\x00\x00\x01\x04\x01\x60\x00\x00\x03\x02\x01\x00\x05\x03\x01\x00\x01" +
	"\x07\x13\x02\x06_start\x00\x00\x06memory\x02\x00\x0a\x04\x01\x02\x00\x0b"

// echo prints a unit's argument to standard output and its seed to standard error. The argument "big" needs 128 MiB.
// The command "careless" misses a program.
type echo struct{ *executor.Pool }

func (echo) Prepare(context.Context, *executor.Program) error { return nil }

func (echo) Run(_ context.Context, p *executor.Program, u *executor.Unit) (executor.Result, error) {
	r := executor.Result{Outcome: record.Outcome{Stdout: []byte(u.Args[0]), Stderr: u.Seed[:]}}
	if u.Args[0] == "careless" {
		r.Outcome.Stderr = []byte("sh: 1: pdftotext: not found\n")
	}
	if u.Args[0] == "gated" {
		<-gate
	}
	if u.Args[0] == "big" && p.Memory < 128<<20 {
		r.Failure = jobs.Failure{Kind: jobs.FailureTrap, Text: "out of memory"}
	}
	return r, nil
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

// TestMain runs a coordinator and an agent on loopback, in a working directory with the files that the example needs.
func TestMain(m *testing.M) {
	dir := must(os.MkdirTemp("", "client-test-"))
	defer func() { check(errors.Join(os.Chdir(".."), os.RemoveAll(dir))) }()
	check(errors.Join(os.Chdir(dir), os.Mkdir("coordinator", 0o700), os.Mkdir("agent", 0o700), os.WriteFile("echo.wasm", []byte(emptyModule), 0o600)))
	for _, name := range []string{"HOME", "XDG_CACHE_HOME", "LocalAppData"} {
		check(os.Setenv(name, dir))
	}
	writeJob("job.yaml", "greet", "hello ${city}", "Oslo, Lima")
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	quiet := slog.New(slog.DiscardHandler)
	state, agentState := must(os.OpenRoot("coordinator")), must(os.OpenRoot("agent"))
	check(coordinator.Init(state))
	c := must(coordinator.New(ctx, coordinator.Options{State: "coordinator", Network: must(node.Listen("127.0.0.1:0")), Log: quiet}))
	running.Go(func() { check(errors.Join(c.Run(ctx), c.Close())) })
	token := func(grant identity.Grant) string {
		return must(coordinator.Token(state, identity.TokenSpec{Grant: grant, TTL: time.Hour, Addresses: []string{c.Address()}}))
	}
	_, _, err := node.Enrol(ctx, agentState, token(identity.Grant{Role: peer.Agent, Class: peer.AlwaysOn}), nil, peer.Agent)
	check(errors.Join(err, client.Login(ctx, "login", token(identity.Grant{Role: peer.Submitter})), state.Close(), agentState.Close()))
	a := must(agent.New(ctx, agent.Options{
		State: "agent", Network: must(node.Listen("127.0.0.1:0")), Cores: 1, Runtime: "echo", Log: quiet,
		Runner: echo{executor.NewPool(executor.Options{Slots: 1})}, Native: func() error { return nil },
	}))
	running.Go(func() { check(errors.Join(a.Run(ctx), a.Close())) })
	for !slices.ContainsFunc(c.Node().Members(), peer.Member.Eligible) {
		time.Sleep(10 * time.Millisecond)
	}
	m.Run()
}

func writeJob(file, name, argument, cities string) {
	check(os.WriteFile(file, fmt.Appendf(nil, "name: %s\nprogram: echo.wasm\nmemory: 64MiB\nretries: 0\nargs: [%q]\nunits: {parameters: {city: [%s]}}\n",
		name, argument, cities), 0o600))
}

func TestSendFolder(t *testing.T) {
	dir, messages := t.TempDir(), make(chan string, 100)
	check(errors.Join(os.WriteFile(filepath.Join(dir, "echo.wasm"), []byte(emptyModule), 0o600), os.WriteFile(filepath.Join(dir, "rate"), nil, 0o600),
		os.WriteFile(filepath.Join(dir, "job.yaml"), []byte("name: whole\nprogram: echo.wasm\nargs: [a]\nunits: 1\nsend_folder: true\n"), 0o600)))
	grid := must(client.Open(t.Context(), client.Options{Login: "login", Notify: func(message string) { messages <- message }}))
	defer func() { check(grid.Close()) }()
	check(must(grid.Submit(t.Context(), filepath.Join(dir, "job.yaml"))).Cancel(t.Context()))
	if got := <-messages; !strings.Contains(got, ": echo.wasm, rate;") {
		t.Errorf("the first message is %q", got)
	}
}

func TestRetryKeepsNumberParametersAndSeed(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	writeJob("some.yaml", "some", "${city}", "a, b, big, c")
	grid := must(client.Open(ctx, client.Options{Login: "login"}))
	defer func() { check(grid.Close()) }()
	job := must(grid.Submit(ctx, "some.yaml"))
	read := func(want client.Progress) (units [4]string) {
		t.Helper()
		if waited, saved := must(job.Wait(ctx)), must(job.Download(ctx, dir)); waited != want || saved != want {
			t.Fatalf("Wait returned %+v and Download %+v, expected %+v", waited, saved, want)
		}
		check(job.Results(ctx, func(r client.Result) error {
			o, err := r.Outcome.Load()
			units[r.Unit] = fmt.Sprintf("%s %s %x", r.Parameters["city"], o.Stdout, o.Stderr)
			return err
		}))
		return units
	}
	before := read(client.Progress{Units: 4, Accepted: 3, Failed: 1})
	if err := job.Seal(ctx); jobs.KindOf(err) != jobs.Invalid {
		t.Errorf("sealing an incomplete job: %v", err)
	}
	if n := must(job.Retry(ctx, client.RetryOptions{Memory: 128 << 20})); n != 1 {
		t.Errorf("%d units retried", n)
	}
	if after := read(client.Progress{Units: 4, Accepted: 4}); after != before || !strings.HasPrefix(after[2], "big big ") {
		t.Errorf("before the retry: %q, after it: %q", before, after)
	}
	if found := must(grid.Job(ctx, "some-retry")); found.ID() != job.ID() {
		t.Errorf("the retry's name finds job %s", found.ID())
	}
	enough, calls := jobs.Errorf(jobs.NotFound, "enough"), 0
	if err := job.Results(ctx, func(client.Result) error { calls++; return enough }); !errors.Is(err, enough) || calls != 1 {
		t.Errorf("a failing callback was called %d times: %v", calls, err)
	}
	check(job.Cancel(ctx))
	if _, err := job.Retry(ctx, client.RetryOptions{}); jobs.KindOf(err) != jobs.Expired {
		t.Errorf("retrying a cancelled job: %v", err)
	}
}

func TestSealVerifiesIfTheJobAsks(t *testing.T) {
	ctx := t.Context()
	writeJob("checked.yaml", "checked", "${city}", "a")
	check(os.WriteFile("checked.yaml", append(must(os.ReadFile("checked.yaml")), "verify: 2%\n"...), 0o600))
	grid := must(client.Open(ctx, client.Options{Login: "login"}))
	defer func() { check(grid.Close()) }()
	job := must(grid.Submit(ctx, "checked.yaml"))
	must(job.Wait(ctx))
	if err := job.Seal(ctx); err == nil || !strings.Contains(err.Error(), `verdict "incomplete"`) {
		t.Errorf("sealing on a grid of one agent: %v", err)
	}
}

func TestLinksNeedTheOptionAllow(t *testing.T) {
	dir, drive := t.TempDir(), t.TempDir()
	file := filepath.Join(dir, "job.yaml")
	writeJob(file, "far", "${city}", "a")
	check(os.WriteFile(filepath.Join(drive, "echo.wasm"), []byte(emptyModule), 0o600))
	if err := os.Symlink(filepath.Join(drive, "echo.wasm"), filepath.Join(dir, "echo.wasm")); err != nil {
		t.Skip("no symbolic links here: ", err)
	}
	for _, allow := range [][]string{nil, {drive}} {
		grid := must(client.Open(t.Context(), client.Options{Login: "login", Allow: allow}))
		if _, err := grid.Submit(t.Context(), file); (err == nil) != (allow != nil) {
			t.Errorf("with %q allowed: %v", allow, err)
		}
		check(grid.Close())
	}
}

func TestPrivateFilesNeedTheOptionAcceptRisks(t *testing.T) {
	dir := t.TempDir()
	check(errors.Join(os.WriteFile(filepath.Join(dir, "echo.wasm"), []byte(emptyModule), 0o600), os.WriteFile(filepath.Join(dir, "token.json"), nil, 0o600),
		os.WriteFile(filepath.Join(dir, "job.yaml"), []byte("name: private\nprogram: echo.wasm\nargs: [a]\nunits: 1\ninputs: '*.json'\n"), 0o600)))
	for accepted, wantHint := range map[string]string{"other.json": `set Options.AcceptRisks to ["other.json", "token.json"]`, "token.json": ""} {
		grid := must(client.Open(t.Context(), client.Options{Login: "login", AcceptRisks: []string{accepted}}))
		if _, err := grid.Submit(t.Context(), filepath.Join(dir, "job.yaml")); (err == nil) != (wantHint == "") || !strings.HasSuffix(jobs.HintOf(err), wantHint) {
			t.Errorf("with %s accepted: %v, hint: %s", accepted, err, jobs.HintOf(err))
		}
		check(grid.Close())
	}
}

func TestUnsentFilesAreRisks(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("a PC's own commands run only on Linux")
	}
	ctx, dir := t.Context(), t.TempDir()
	for name, text := range map[string]string{"job.yaml": "name: unsent\ncommand: sh fit.sh\nunits: 5\n", "fit.sh": "cat rates.csv", "rates.csv": ""} {
		check(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	var messages string
	grid := must(client.Open(ctx, client.Options{Login: "login", Notify: func(m string) { messages += m + "\n" }}))
	defer func() { check(grid.Close()) }()
	expect := func(texts ...string) {
		t.Helper()
		for _, text := range texts {
			if strings.Count(messages, text) != 1 {
				t.Errorf("expected %q once in:\n%s", text, messages)
			}
		}
		messages = ""
	}
	if _, err := grid.Submit(ctx, filepath.Join(dir, "job.yaml")); jobs.KindOf(err) != jobs.Denied || !strings.Contains(jobs.HintOf(err), "send_folder: false") {
		t.Fatalf("without a decision: %v", err)
	}
	t.Setenv("GRID_SEND_FOLDER", "false")
	job := must(grid.Submit(ctx, filepath.Join(dir, "job.yaml")))
	expect("not sent, which is a risk unless the units write them: rates.csv")
	must(job.Wait(ctx))
	for range 2 {
		_, err := job.Download(ctx, filepath.Join(dir, "out"))
		if jobs.KindOf(err) != jobs.Denied || !strings.Contains(jobs.HintOf(err), `set Options.AcceptRisks to ["missing:rates.csv"]`) {
			t.Fatalf("got %v, with the hint %q", err, jobs.HintOf(err))
		}
	}
	if err := job.Results(ctx, func(client.Result) error { return nil }); jobs.KindOf(err) != jobs.Denied {
		t.Errorf("Results: got %v", err)
	}
	accepting := must(client.Open(ctx, client.Options{Login: "login", AcceptRisks: []string{"missing:rates.csv"}}))
	defer func() { check(accepting.Close()) }()
	if p := must(must(accepting.Job(ctx, "unsent")).Download(ctx, filepath.Join(dir, "out"))); !p.Complete() {
		t.Errorf("got %+v", p)
	}
}
