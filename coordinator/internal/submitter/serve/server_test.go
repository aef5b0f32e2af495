package serve

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/coordinator/internal/timing"
	"idlegrid/jobs"
	"idlegrid/jobs/record"
)

const byteOrderMark = "\ufeff"

// sleepers is a pool whose units take a minute, print their argument and write it into a file. The argument "bad1" fails.
type sleepers struct{ running atomic.Int32 }

func (*sleepers) Prepare(context.Context, *executor.Program) error { return nil }

func (p *sleepers) Run(ctx context.Context, _ *executor.Program, u *executor.Unit) (r executor.Result, _ error) {
	p.running.Add(1)
	defer p.running.Add(-1)
	select {
	case <-ctx.Done():
		return r, ctx.Err()
	case <-time.After(time.Minute):
	}
	text := []byte(strings.Join(u.Args, " "))
	r.Outcome = record.Outcome{Stdout: text, Files: []record.File{{Path: "value", Data: text}}}
	switch string(text) {
	case "bad1":
		r.Failure = jobs.Failure{Kind: jobs.FailureTimeout, Text: "late"}
	case "broken":
		return r, jobs.Errorf(jobs.Exhausted, "the disk is full")
	}
	return r, nil
}

func withLocalSession(t *testing.T, test func(*session, *sleepers)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		pool := &sleepers{}
		test(startSession(t, Local(pool, 2, func() error { return nil })), pool)
	})
}

func TestLocalResults(t *testing.T) {
	withLocalSession(t, func(s *session, _ *sleepers) {
		s.send(request{Request: requestSubmit, ID: "a", Path: s.writeJob("a", 3, "args: ['bad${unit}']\ngroup: ignored")})
		s.next("a", "submitted")
		for unit, e := range s.finish("a", "incomplete", 2, 1) {
			if want := fmt.Sprint("bad", unit); s.file(e, "stdout") != want || s.file(e, "out/value") != want || (e.Failure != nil) != (unit == 1) {
				s.t.Errorf("%+v", e)
			}
		}
		s.close("a", requestAck)
		s.send(request{Request: requestAttach, ID: "a", Job: "a"})
		if e := s.next("a", "error"); e.Kind != "not_found" || s.hello.Cores != 2 {
			s.t.Errorf("%+v after %+v", e, s.hello)
		}
	})
}

func TestClosingALocalHandleStopsItsUnits(t *testing.T) {
	withLocalSession(t, func(s *session, pool *sleepers) {
		for _, how := range []string{requestAck, requestCancel, requestDetach} {
			s.submit("a", 5, false)
			time.Sleep(time.Second)
			before := pool.running.Load()
			if s.close("a", how); before != 2 || pool.running.Load() != 0 {
				s.t.Errorf("%d units ran before %s, and %d after it", before, how, pool.running.Load())
			}
		}
	})
}

func TestErrorWhileAJobRunsFreesItsID(t *testing.T) {
	withLocalSession(t, func(s *session, _ *sleepers) {
		s.send(request{Request: requestSubmit, ID: "a", Path: s.writeJob("a", 1, "args: [broken]")})
		s.next("a", "submitted")
		if e := s.next("a", "error"); e.Kind != "exhausted" {
			s.t.Errorf("%+v", e)
		}
		s.submit("a", 1, false)
	})
}

func TestBadLinesDoNotEndTheServer(t *testing.T) {
	withLocalSession(t, func(s *session, _ *sleepers) {
		s.submit("open", 1, false)
		padded := func(size int) string { return (`{"request":"ack","id":"big"}` + strings.Repeat(" ", size))[:size] }
		for _, test := range []struct{ line, id, kind, message string }{
			{"nonsense", "", "invalid", "not a JSON object"},
			{"[]", "", "invalid", "not a JSON object"},
			{`{"request":"ack","id":"a"} {}`, "", "invalid", "not a JSON object"},
			{"{\"request\":\"ack\",\"id\":\"\xff\"}", "", "invalid", "UTF-8"},
			{`{"request":"ack"}`, "", "invalid", `field "id"`},
			{`{"request":"ack","id":1}`, "", "invalid", "wrong type"},
			{`{"request":"dance","id":"a"}`, "a", "invalid", "unknown request"},
			{`{"request":"submit","id":"a"}`, "a", "invalid", `field "path"`},
			{`{"request":"attach","id":"a"}`, "a", "invalid", `field "job"`},
			{`{"request":"submit","allow":"/","id":"a","path":"p"}`, "a", "invalid", `field "allow"`},
			{byteOrderMark + "\r\n \n" + byteOrderMark + `{"request":"cancel","id":"a","new":[1]}` + "\r", "a", "not_found", "no open handle"},
			{padded(maxLine) + "\r", "big", "not_found", "no open handle"},
			{padded(maxLine + 1), "", "invalid", "longer than"},
			{padded(3 * maxLine), "", "invalid", "longer than"},
			{`{"request":"attach","id":"open","job":"j"}`, "", "exists", `"open" is in use`},
			{`{"request":"dance","id":"open"}`, "", "invalid", `id "open"`},
		} {
			s.write(test.line + "\n")
			if e := s.next(test.id, "error"); e.Kind != test.kind || !strings.Contains(e.Message, test.message) {
				s.t.Errorf("%.60q: %+v", test.line, e)
			}
		}
		s.finish("open", "done", 1, 0)
	})
}

func TestMistakesInAJobFileAreListed(t *testing.T) {
	withLocalSession(t, func(s *session, _ *sleepers) {
		path := s.writeJob("a", 1, "timeout: soon")
		s.send(request{Request: requestSubmit, ID: "a", Path: path})
		e := s.next("a", "error")
		if p := e.Problems; e.Kind != "invalid" || len(p) != 1 || p[0].File != path || p[0].Line != 7 || p[0].Field != "timeout" {
			s.t.Errorf("%+v", e)
		}
	})
}

func TestClientThatDoesNotReadCannotBlockTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unread, out := io.Pipe()
		defer unread.Close()
		in := strings.NewReader(strings.Repeat("bad\n", 10000))
		open := func(context.Context) (Backend, error) { return Local(&sleepers{}, 1, func() error { return nil }), nil }
		if err := Run(t.Context(), Options{In: in, Out: out, Open: open}); err != nil || in.Len() > 0 {
			t.Errorf("%d bytes of requests are unread: %v", in.Len(), err)
		}
	})
}

func TestFailedStartIsTheOnlyEvent(t *testing.T) {
	var out bytes.Buffer
	cause := jobs.WithHint(jobs.Errorf(jobs.NotFound, "no login"), "log in")
	err := Run(t.Context(), Options{In: os.Stdin, Out: &out, Open: func(context.Context) (Backend, error) { return nil, cause }})
	if want := `{"event":"error","kind":"not_found","message":"no login","hint":"log in"}` + "\n"; !errors.Is(err, cause) || out.String() != want {
		t.Errorf("%q, %v", out.String(), err)
	}
}

func FuzzReadRequests(f *testing.F) {
	f.Add(`{"request":"submit","id":"a","path":"p","allow":["d"],"cancel_on_exit":true}` + "\r\n\nnull\n{")
	f.Add(byteOrderMark + `{"request":"attach","id":"\ud800","job":"j"}`)
	f.Fuzz(func(t *testing.T, input string) {
		lines := 0
		for line := range strings.Lines(input) {
			if strings.TrimSpace(strings.TrimPrefix(line, byteOrderMark)) != "" {
				lines++
			}
		}
		err := readRequests(strings.NewReader(input), func(r request, err error) {
			if lines--; err == nil && (r.ID == "" || r.opens() && r.Request != requestFlush && r.Path+r.Job == "") || err != nil && jobs.KindOf(err) != jobs.Invalid {
				t.Errorf("%+v, %v", r, err)
			}
		})
		if err != nil || lines != 0 {
			t.Errorf("%d lines without an answer, %v", lines, err)
		}
	})
}

// lineChecker fails the test if a write ends inside a line.
type lineChecker struct{ t *testing.T }

func (c lineChecker) Write(p []byte) (int, error) {
	if !bytes.HasSuffix(p, []byte("\n")) {
		c.t.Errorf("a write of %d bytes ends inside a line", len(p))
	}
	return len(p), nil
}

// A client may read standard error through the same pipe, and a message must not land inside an event.
func TestEventsAreWrittenWhole(t *testing.T) {
	out := newOutput(lineChecker{t})
	out.mu.Lock()
	for range 100 { // one batch
		out.queue = append(out.queue, messageEvent{header{"notice", "a"}, strings.Repeat("x", 100)})
	}
	out.mu.Unlock()
	out.close()
}

func TestSleepNoticeIsAPlainWarning(t *testing.T) {
	var sent strings.Builder
	h := &handle{server: &server{out: newOutput(&sent)}}
	h.sendTiming(timing.Notice{Kind: timing.Sleep, Text: "PCs sleep", Hint: "ask"})
	h.server.out.close()
	if got := sent.String(); !strings.Contains(got, `"warning: PCs sleep\nhint: ask"`) || strings.Contains(got, "template") {
		t.Errorf("sent %s", got)
	}
}
