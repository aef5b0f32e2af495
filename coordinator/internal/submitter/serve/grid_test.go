package serve

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/records"
	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/jobs"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/record"
	"idlegrid/jobs/testenv"
	gridv1 "idlegrid/proto/grid/v1"
)

func connect(g *gridtest.Grid, o gridclient.Options) *gridclient.Client {
	g.T.Helper()
	c, err := gridclient.Open(context.Background(), o)
	if err != nil {
		g.T.Fatal(err)
	}
	return c
}

func gridSession(g *gridtest.Grid) *session {
	return startSession(g.T, Grid(connect(g, g.User.Login())))
}

// expectEnded checks what the coordinator knows of a job.
func expectEnded(g *gridtest.Grid, submitted event, cancelled, sealed bool) {
	g.T.Helper()
	id, err := jobs.ParseDigest(submitted.Job)
	if err != nil {
		g.T.Fatal(err)
	}
	if c, s, err := g.Coordinator.Node().Store.Query().Over(jobs.JobID(id)); err != nil || c != cancelled || s != sealed {
		g.T.Errorf("job %s: cancelled %t, sealed %t, %v", submitted.Name, c, s, err)
	}
}

func expectOutput(s *session, all map[uint64]event) {
	s.t.Helper()
	for unit, e := range all {
		want := gridtest.Compute(jobs.DigestOf([]byte(emptyModule)), unit).Stdout
		if got := s.file(e, "stdout"); got != string(want) || e.Status != "accepted" || e.Failure != nil {
			s.t.Errorf("%+v has the output %q", e, got)
		}
	}
}

func TestTwoJobsAtOnce(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(time.Second))
		s := gridSession(g)
		a, b := s.submit("a", 9, true), s.submit("b", 3, true)
		ofA, ofB := s.finish("a", "done", 9, 0), s.finish("b", "done", 3, 0)
		s.close("a", requestAck)
		if _, err := os.Stat(ofA[0].Folder); err == nil {
			g.T.Error("a result's folder outlives its handle")
		}
		expectOutput(s, ofB)
		s.close("b", requestDetach)
		s.end()
		expectEnded(g, a, false, true)
		expectEnded(g, b, false, false)
	})
}

func TestResultsFollowAcceptanceClosely(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		const units = 24
		g.Work(func(u gridtest.Unit) gridtest.Result {
			return gridtest.Takes(time.Duration(9000+u.Number*730) * time.Millisecond)(u)
		})
		s := gridSession(g)
		s.submit("long", units, true)
		stored := g.Coordinator.LiveJobs()[0]
		job := g.User.Submitted(stored.ID, stored.Manifest)
		var accepted []time.Time
		for ; len(accepted) < units; time.Sleep(50 * time.Millisecond) {
			for n := job.Accepted(); uint64(len(accepted)) < n; {
				accepted = append(accepted, time.Now())
			}
		}
		for i, at := range accepted {
			if delay := s.next("long", "result").at.Sub(at); delay > 500*time.Millisecond {
				g.T.Errorf("result number %d came %s after its acceptance", i, delay)
			}
		}
	})
}

func TestFailedUnitHasItsOutputAndAckCancels(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		g.Work(func(u gridtest.Unit) gridtest.Result {
			r := gridtest.Takes(time.Second)(u)
			if u.Number == 1 {
				r.Outcome, r.Failure = record.Outcome{Stderr: []byte("oh no")}, jobs.Failure{Kind: jobs.FailureMemory, Text: "too much"}
			}
			return r
		})
		s := gridSession(g)
		job := s.submit("a", 3, false)
		e := s.finish("a", "incomplete", 2, 1)[1]
		if e.Status != "failed" || e.Failure.Kind != "memory" || e.Failure.Text != "too much" || s.file(e, "stderr") != "oh no" {
			g.T.Errorf("%+v", e)
		}
		s.close("a", requestAck)
		expectEnded(g, job, true, false)
		s.attach("again", job.Job)
		s.finish("again", "cancelled", 2, 1)
	})
}

func TestAttach(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(10 * time.Second))
		first := gridSession(g)
		job := first.submit("named", 8, false)
		first.next("named", "result")
		first.end()

		s := gridSession(g)
		if byName, byID := s.attach("x", "named"), s.attach("y", job.Job); byName.Job != job.Job || byID.State != "running" {
			g.T.Errorf("%+v, %+v", byName, byID)
		}
		expectOutput(s, s.finish("x", "done", 8, 0))
		s.close("x", requestAck)
		expectOutput(s, s.finish("y", "done", 8, 0))
		s.close("y", requestAck)
		expectEnded(g, job, false, true)
		if e := s.attach("x", "named"); e.State != "sealed" {
			g.T.Errorf("%+v", e)
		}
		expectOutput(s, s.finish("x", "sealed", 8, 0))
		s.send(request{Request: requestAttach, ID: "z", Job: "other"})
		if e := s.next("z", "error"); e.Kind != "not_found" {
			g.T.Errorf("%+v", e)
		}
	})
}

func TestExitCancelsOnlyTheJobsThatAskForIt(t *testing.T) {
	for name, exit := range map[string]func(*session){
		"end of input": (*session).end,
		"signal":       func(s *session) { s.signal() },
		"broken output": func(s *session) {
			if err := s.out.Close(); err != nil {
				s.t.Error(err)
			}
			s.write("this causes an event\n")
		},
	} {
		t.Run(name, func(t *testing.T) {
			gridtest.Run(t, 1, func(g *gridtest.Grid) {
				g.Work(gridtest.Takes(5 * time.Minute))
				s := gridSession(g)
				bound, free, pending := s.submit("bound", 1, true), s.submit("free", 1, false), s.submit("pending", 1, false)
				s.send(request{Request: requestCancel, ID: "pending"})
				s.write("\n") // The server has dispatched the previous line when it reads this one.
				exit(s)
				if err := s.wait(); err != nil {
					g.T.Error(err)
				}
				expectEnded(g, bound, true, false)
				expectEnded(g, free, false, false)
				expectEnded(g, pending, true, false)
			})
		})
	}
}

// hookedConn calls a function after each read, and fails if that does.
type hookedConn struct {
	net.Conn
	afterRead func() error
}

func (c hookedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err := c.afterRead(); err != nil {
		return 0, err
	}
	return n, err
}

// hookedSession calls afterRead whenever the server's client has received something.
func hookedSession(g *gridtest.Grid, afterRead func() error) *session {
	o := g.User.Login()
	dial := o.Dial
	o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := dial(ctx, address)
		return hookedConn{conn, afterRead}, err
	}
	return startSession(g.T, Grid(connect(g, o)))
}

func TestCancelAtAnyMomentOfASubmission(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(5 * time.Minute))
		s := hookedSession(g, func() error {
			time.Sleep(10 * time.Millisecond)
			return nil
		})
		before, after := 0, 0
		for delay := time.Duration(0); after < 2; delay += 7 * time.Millisecond {
			id := fmt.Sprint("j", delay.Milliseconds())
			s.send(request{Request: requestSubmit, ID: id, Path: s.writeJob(id, 1, "")})
			time.Sleep(delay)
			s.send(request{Request: requestCancel, ID: id})
			cancelled := time.Now()
			for e := range s.events {
				if e.Event == "submitted" && e.at.Before(cancelled) {
					after++
				}
				if e.Event == "error" {
					g.T.Fatalf("%+v", e)
				} else if e.Event == "closed" {
					break
				}
			}
			time.Sleep(time.Second)
			store := g.Coordinator.Node().Store
			if live := store.RunnableJobs(); len(live) > 0 {
				g.T.Fatalf("a cancel after %s left the job live", delay)
			}
			if len(g.Coordinator.LiveJobs()) == 0 {
				before++
			}
		}
		if before < 2 {
			g.T.Errorf("only %d cancels came before the admission", before)
		}
	})
}

func TestJobIsCancelledIfTheReplyToItsAdmissionIsLost(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		store := g.Coordinator.Node().Store
		var broken atomic.Bool
		s := hookedSession(g, func() error {
			if len(g.Coordinator.LiveJobs()) > 0 && !broken.Swap(true) {
				return net.ErrClosed
			}
			return nil
		})
		s.send(request{Request: requestSubmit, ID: "a", Path: s.writeJob("a", 1, "")})
		if e := s.next("a", "error"); e.Kind != "unavailable" || len(g.Coordinator.LiveJobs()) != 1 || len(store.RunnableJobs()) != 0 {
			g.T.Errorf("%d live jobs after %+v", len(store.RunnableJobs()), e)
		}
	})
}

func TestAgentIsLostMidway(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(5 * time.Second))
		s := gridSession(g)
		s.submit("a", 30, true)
		g.Eventually(time.Minute, "the job is under way", func() bool { return g.Started() > 9 && len(g.InHand(g.Agents[0])) > 0 })
		g.Agents[0].Cut()
		expectOutput(s, s.finish("a", "done", 30, 0))
		s.close("a", requestAck)
	})
}

func TestResultsAreRetriedWhileTheirHoldersAreOff(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		s := gridSession(g)
		s.submit("a", 4, false)
		s.finish("a", "done", 4, 0)
		s.close("a", requestDetach)
		for _, m := range g.Agents {
			m.Cut()
		}
		s.attach("a", "a")
		time.Sleep(2 * time.Minute)
		g.Agents[1].Start()
		expectOutput(s, s.finish("a", "done", 4, 0))
	})
}

func TestEqualSubmissionsInARowAreDifferentJobs(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(time.Minute))
		s, ids := gridSession(g), map[string]bool{}
		for range 3 {
			ids[s.submit("a", 1, false).Job] = true
			s.close("a", requestDetach)
		}
		if len(ids) != 3 {
			g.T.Errorf("%d jobs", len(ids))
		}
	})
}

func TestLostResultsAreRecomputed(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(2 * time.Second))
		s := gridSession(g)
		s.submit("a", 4, false)
		s.finish("a", "done", 4, 0)
		s.close("a", requestDetach)
		time.Sleep(5 * time.Minute)
		started, store := g.Started(), g.Agents[0].Node().Store
		for _, id := range testenv.Must(store.Query().IDs(records.Scope{Shard: jobs.ShardID{Job: g.Agents[0].LiveJobs()[0].ID}, Reports: true})) {
			report, _, _, err := store.Holders(id)
			for _, m := range g.Agents {
				if err == nil && m.Node().Blobs.Has(report.Pack.Digest) {
					err = os.WriteFile(filepath.Join(m.State, "blobs", report.Pack.Digest.String()), []byte("damaged"), 0o600)
				}
			}
			if err != nil {
				g.T.Fatal(err)
			}
		}
		s.attach("a", "a")
		expectOutput(s, s.finish("a", "done", 4, 0))
		if e := s.next("a", "notice"); g.Started() == started || !strings.Contains(e.Message, "recomputed") {
			g.T.Errorf("%d units ran again; %+v", g.Started()-started, e)
		}
	})
}

func TestWaitingAndHeld(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(20 * time.Second))
		g.Agents[0].Stop()
		s, other := gridSession(g), connect(g, g.User.Login())
		defer other.Close()
		s.submit("a", 6, true)
		expect := func(text string) {
			g.T.Helper()
			if e := s.next("a", "waiting"); !strings.Contains(e.Message, text) || (text == "") != (e.Message == "") || e.Held != (text == "held") {
				g.T.Fatalf("expected %q, got %+v", text, e)
			}
		}
		expect("no agent is online")
		g.Agents[0].Start()
		expect("")
		job, err := other.Jobs.FindJob(g.T.Context(), "a")
		for _, text := range []string{"held", ""} {
			if err == nil {
				err = other.Publisher.ChangeControl(g.T.Context(), job.ID, func(c *record.Control) { c.Held = text != "" })
			}
			if err != nil {
				g.T.Fatal(err)
			}
			expect(text)
		}
		s.finish("a", "done", 6, 0)
	})
}

func TestFailureLimitEndsTheResults(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		g.Work(func(gridtest.Unit) gridtest.Result {
			return gridtest.Result{Takes: time.Second, Failure: jobs.Failure{Kind: jobs.FailureTrap, Text: "bad"}}
		})
		s := gridSession(g)
		s.send(request{Request: requestSubmit, ID: "a", Path: s.writeJob("a", 100, "max_failures: 2")})
		for e := range s.events {
			if e.Event == "done" || e.Event == "error" {
				if e.State != "held" || e.Failed < 2 || e.Failed == 100 {
					g.T.Errorf("%+v", e)
				}
				return
			}
		}
	})
}

func TestPoolCountsOnlyAgentsWithASandbox(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		s := gridSession(g)
		s.submit("a", 1, true)
		m := g.Agents[0]
		m.Stop()
		m.Native = func() error { return nil }
		m.Start()
		s.finish("a", "done", 1, 0)
		if e := s.next("", "pool"); s.hello.Cores != 0 || e.Cores != gridtest.Slots {
			g.T.Errorf("%d cores at first, then %d", s.hello.Cores, e.Cores)
		}
	})
}

func TestCheckSubmitsNothing(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		s := gridSession(g)
		s.send(request{Request: requestCheck, ID: "a", Path: s.writeJob("a", 1, "timeout: 90s")})
		if e := s.next("a", "checked"); e.TimeoutSeconds != 90 || e.Cores != 1 {
			g.T.Errorf("%+v", e)
		}
		s.send(request{Request: requestCheck, ID: "a", Path: s.writeJob("a", 1, "group: finance")})
		if e := s.next("a", "error"); !strings.Contains(e.Message, "finance") {
			g.T.Errorf("%+v", e)
		}
		if live := g.Coordinator.LiveJobs(); len(live) > 0 {
			g.T.Errorf("%d jobs", len(live))
		}
	})
}

func TestJobEndsAndIsSealedWhileTheCoordinatorIsOff(t *testing.T) {
	gridtest.Run(t, 3, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(30 * time.Second))
		s := gridSession(g)
		job := s.submit("a", 12, true)
		time.Sleep(10 * time.Second)
		g.Coordinator.Cut()
		expectOutput(s, s.finish("a", "done", 12, 0))
		s.close("a", requestAck)
		s.send(request{Request: requestSubmit, ID: "b", Path: s.writeJob("b", 1, "")})
		if e := s.next("b", "error"); e.Kind != "unavailable" {
			g.T.Errorf("%+v", e)
		}
		g.Coordinator.Start()
		time.Sleep(2 * time.Minute)
		s.submit("b", 1, true)
		s.finish("b", "done", 1, 0)
		expectEnded(g, job, false, true)
	})
}

func TestJobThatEndsWithoutItsResults(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		g.Agents[0].Stop()
		s, other := gridSession(g), gridSession(g)
		s.submit("a", 1, true)
		other.attach("a", "a")
		other.close("a", requestCancel)
		s.finish("a", "cancelled", 0, 0)
		s.close("a", requestAck)

		short := g.Submit(1, func(m *manifest.Manifest) { m.Expires = m.Created.Add(2 * time.Minute) })
		s.attach("b", short.ID.String())
		s.finish("b", "expired", 0, 0)
		s.close("b", requestAck)
	})
}

func TestConfidentialJob(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		time.Sleep(5 * time.Second) // The machines check in.
		operator, member := connect(g, g.NewUser(peer.Operator, "it").Login()), g.Agents[0].Node().ID()
		defer operator.Close()
		change := &gridv1.GroupChange{Name: "hr", Confirm: true, Machines: [][]byte{member[:]}, Submitters: []string{g.User.Identity.ID().String()}}
		if _, err := operator.AskCoordinator(g.T.Context(), "a group", gridv1.NewGroupsClient, gridv1.GroupsClient.Add, change); err != nil {
			g.T.Fatal(err)
		}
		s := gridSession(g)
		s.send(request{Request: requestSubmit, ID: "a", Path: s.writeJob("a", 3, "group: hr")})
		job := s.next("a", "submitted")
		expectOutput(s, s.finish("a", "done", 3, 0))
		s.attach("b", "a")
		expectOutput(s, s.finish("b", "done", 3, 0))
		s.close("b", requestAck)
		expectEnded(g, job, false, true)
	})
}

func TestRunawayNotice(t *testing.T) {
	gridtest.Run(t, 1, func(g *gridtest.Grid) {
		g.Work(func(u gridtest.Unit) gridtest.Result {
			return gridtest.Takes(time.Second + time.Duration(u.Number)*time.Hour)(u)
		})
		submitted := g.Submit(2, func(m *manifest.Manifest) { m.Timeout = 24 * time.Hour })
		time.Sleep(16 * time.Minute)
		s := gridSession(g)
		s.attach("a", submitted.ID.Short())
		e := s.next("a", "notice")
		if e.Kind != "runaway" || fmt.Sprint(e.Named) != "[1]" || e.Message != strings.Replace(e.Template, "{units}", "unit 1", 1) {
			g.T.Errorf("got %+v", e)
		}
		submitted.Cancel()
		s.finish("a", "cancelled", 1, 0)
	})
}
