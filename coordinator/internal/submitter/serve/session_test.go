package serve

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"idlegrid/coordinator/internal/submitter/draft/unsent"
	"idlegrid/coordinator/internal/submitter/flush"
	"idlegrid/coordinator/internal/submitter/results"
)

// emptyModule is a valid WebAssembly program. The tests' pools run a function in its place.
const emptyModule = "\x00asm\x01\x00\x00\x00\x01\x04\x01\x60\x00\x00\x03\x02\x01\x00\x05\x03\x01\x00\x01" +
	"\x07\x13\x02\x06_start\x00\x00\x06memory\x02\x00\x0a\x04\x01\x02\x00\x0b"

// event has the fields of all events.
type event struct {
	Stopped                                                                   bool
	Event, ID, Scratch, Job, Name, State, Status, Folder, Kind, Message, Hint string

	Held bool

	Protocol, Cores               int
	Units, Unit, Accepted, Failed uint64
	TimeoutSeconds                float64 `json:"timeout_seconds"`
	Failure                       *results.MetaFailure
	Problems                      []problem

	Cache                 string
	Requests              []string
	Summary, Warning      string
	Risks                 []string
	Remedy                string
	Backups               string
	Companions            map[string][]string
	Missing               []unsent.Missing
	Withheld              []withheldFile
	Folders, Listed       []string
	Files, Unsent         []string
	Shares, Agreed, Final bool
	Undecided             *noticeParts
	Question, Scope       string

	Mentioned, Reported []unsent.Missing

	Template string
	Named    []uint64 `json:"named_units"`

	at time.Time
}

// session is a client of a server that runs in a synctest bubble.
type session struct {
	t      testing.TB
	hello  event
	in     *io.PipeWriter
	out    *io.PipeReader
	signal context.CancelFunc
	wait   func() error // for Run
	events chan event
	unread []event // that next has skipped
}

func startSession(t testing.TB, backend Backend) *session {
	t.Helper()
	return startSessionWith(t, backend, flush.Method{})
}

func startSessionWith(t testing.TB, backend Backend, method flush.Method) *session {
	t.Helper()
	requests, in := io.Pipe()
	out, events := io.Pipe()
	ctx, signal := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	s := &session{t: t, in: in, out: out, signal: signal, events: make(chan event, 1000), wait: sync.OnceValue(func() error { return <-ended })}
	go func() {
		open := func(context.Context) (Backend, error) { return backend, nil }
		ended <- errors.Join(Run(ctx, Options{In: requests, Out: events, Open: open, Flush: method, Warn: func(err error) { t.Log(err) }}), events.Close())
	}()
	go func() {
		defer close(s.events)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			e := event{at: time.Now()}
			if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
				t.Errorf("event %q: %v", lines.Text(), err)
			}
			s.events <- e
		}
	}()
	t.Cleanup(s.end)
	if s.hello = <-s.events; s.hello.Event != "hello" || s.hello.Protocol != 1 {
		t.Fatalf("first event: %+v", s.hello)
	}
	return s
}

// end closes the input, and checks that the server ends and leaves no files.
func (s *session) end() {
	s.t.Helper()
	if err := errors.Join(s.in.Close(), s.wait()); err != nil {
		s.t.Error(err)
	}
	if _, err := os.Stat(filepath.Dir(s.hello.Scratch)); !errors.Is(err, os.ErrNotExist) {
		s.t.Errorf("the temporary folder after the end: %v", err)
	}
}

func (s *session) write(text string) {
	s.t.Helper()
	if _, err := io.WriteString(s.in, text); err != nil {
		s.t.Fatal(err)
	}
}

func (s *session) send(r request) {
	s.t.Helper()
	line, err := json.Marshal(r)
	if err != nil {
		s.t.Fatal(err)
	}
	s.write(string(line) + "\n")
}

// next returns the next event of a handle, which must have that name. It skips notice, waiting and pool events unless they are wanted.
func (s *session) next(id, name string) event {
	s.t.Helper()
	skipped := []string{"notice", "waiting", "pool"}
	if name == "waiting" { // The status is polled, so a result can overtake it.
		skipped = append(skipped, "result")
	}
	relevant := func(e event) bool {
		return e.ID == id && (e.Event == name || !slices.Contains(skipped, e.Event))
	}
	for timeout := time.After(30 * time.Minute); ; {
		if i := slices.IndexFunc(s.unread, relevant); i >= 0 {
			e := s.unread[i]
			if s.unread = slices.Delete(s.unread, i, i+1); e.Event != name {
				s.t.Fatalf("expected %s of %q, got %+v", name, id, e)
			}
			return e
		}
		select {
		case e, ok := <-s.events:
			if !ok {
				s.t.Fatalf("the output ended before %s of %q", name, id)
			}
			s.unread = append(s.unread, e)
		case <-timeout:
			s.t.Fatalf("no %s of %q; other events: %+v", name, id, s.unread)
		}
	}
}

// writeJob writes a job.yaml with more keys into the scratch folder.
func (s *session) writeJob(name string, units int, more string) string {
	s.t.Helper()
	if !strings.Contains(more, "args:") {
		more += "\nargs: ['${unit}']" // as gridtest expects
	}
	dir, err := os.MkdirTemp(s.hello.Scratch, "job-")
	path := filepath.Join(dir, "job.yaml")
	text := fmt.Appendf(nil, "name: %s\nprogram: p.wasm\nmemory: 64MiB\nretries: 0\nbundle: 1\nunits: {count: %d}\n%s\n", name, units, more)
	if err := errors.Join(err, os.WriteFile(path, text, 0o600), os.WriteFile(filepath.Join(dir, "p.wasm"), []byte(emptyModule), 0o600)); err != nil {
		s.t.Fatal(err)
	}
	return path
}

// submit submits a job whose name is the handle's id.
func (s *session) submit(id string, units int, cancelOnExit bool) event {
	s.t.Helper()
	s.send(request{Request: requestSubmit, ID: id, Path: s.writeJob(id, units, ""), CancelOnExit: cancelOnExit})
	e := s.next(id, "submitted")
	if e.Name != id || e.Units != uint64(units) || e.State != "running" || len(e.Job) != 64 {
		s.t.Fatalf("%+v", e)
	}
	return e
}

func (s *session) attach(id, job string) event {
	s.t.Helper()
	s.send(request{Request: requestAttach, ID: id, Job: job})
	return s.next(id, "submitted")
}

// finish reads so many results, each of another unit, and the done event.
func (s *session) finish(id, state string, accepted, failed uint64) map[uint64]event {
	s.t.Helper()
	all := map[uint64]event{}
	for range accepted + failed {
		e := s.next(id, "result")
		if _, again := all[e.Unit]; again {
			s.t.Errorf("unit %d came twice", e.Unit)
		}
		all[e.Unit] = e
	}
	if e := s.next(id, "done"); e.State != state || e.Accepted != accepted || e.Failed != failed {
		s.t.Errorf("expected %s with %d accepted and %d failed, got %+v", state, accepted, failed, e)
	}
	return all
}

func (s *session) close(id, how string) {
	s.t.Helper()
	s.send(request{Request: how, ID: id})
	s.next(id, "closed")
}

func (s *session) file(result event, name string) string {
	s.t.Helper()
	text, err := os.ReadFile(filepath.Join(result.Folder, name))
	if err != nil {
		s.t.Error(err)
	}
	return string(text)
}
