package serve

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"idlegrid/coordinator/internal/gridtest"
	"idlegrid/coordinator/internal/submitter/flush/flushtest"
)

func TestFilesAreFlushedOnceBeforeASeal(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(time.Second))
		r := &flushtest.Recorder{Fail: func(string) error { return errors.New("the disk has failed") }}
		s := startSessionWith(g.T, Grid(connect(g, g.User.Login())), r.Method())
		into := folderWith(g.T, "kept/own=1", "other=1")
		job := s.submit("job", 1, false)
		s.finish("job", "done", 1, 0)
		s.ask(request{Request: requestCollect, Path: folderWith(g.T, "collected=1"), Into: into}, "answer")
		s.ask(request{Request: requestFlush, Path: filepath.Join(into, "kept"), Into: into}, "answer")
		s.send(request{Request: requestAck, ID: "job"})
		if e := s.next("job", "error"); !strings.Contains(e.Message, "the disk has failed") {
			g.T.Errorf("%+v", e)
		}
		expectEnded(g, job, false, false)

		r.Fail = nil
		s.attach("again", job.Job)
		s.ask(request{Request: requestCollect, Path: folderWith(g.T, "collected=1"), Into: into}, "answer")
		s.ask(request{Request: requestFlush, Path: filepath.Join(into, "kept"), Into: into}, "answer")
		s.close("again", requestAck)
		expectEnded(g, job, false, true)
		s.ask(request{Request: requestCollect, Path: folderWith(g.T, "queued=1"), Into: into}, "answer")
		s.ask(request{Request: requestCollect, Path: folderWith(g.T, "urgent=1"), Into: into, Now: true}, "answer")
		for name, want := range map[string]int{"collected": 1, "kept/own": 1, "queued": 0, "urgent": 1, "other": 0} {
			if got := r.Counts()[filepath.Join(into, name)]; got != want {
				g.T.Errorf("%s was flushed %d times, want %d", name, got, want)
			}
		}
	})
}

func TestFailedFlushKeepsEveryOpenJobUnsealed(t *testing.T) {
	gridtest.Run(t, 2, func(g *gridtest.Grid) {
		g.Work(gridtest.Takes(time.Second))
		r := &flushtest.Recorder{Fail: func(string) error { return errors.New("the disk has failed") }}
		s := startSessionWith(g.T, Grid(connect(g, g.User.Login())), r.Method())
		open := map[string]event{}
		for _, id := range []string{"first", "second"} {
			open[id] = s.submit(id, 1, false)
			s.finish(id, "done", 1, 0)
			s.ask(request{Request: requestCollect, Path: folderWith(g.T, "a=1"), Into: folderWith(g.T)}, "answer")
		}
		for id, job := range open {
			s.send(request{Request: requestAck, ID: id})
			s.next(id, "error")
			expectEnded(g, job, false, false)
		}
		later := s.submit("later", 1, false)
		s.finish("later", "done", 1, 0)
		s.close("later", requestAck)
		expectEnded(g, later, false, true)
	})
}

func TestFlushRequestNeedsAFolderThatHasItsPath(t *testing.T) {
	withLocalSession(t, func(s *session, _ *sleepers) {
		for _, into := range []string{"", folderWith(s.t)} {
			if e := s.ask(request{Request: requestFlush, Path: folderWith(s.t), Into: into}, "error"); e.Kind != "invalid" {
				s.t.Errorf("into %q: %+v", into, e)
			}
		}
	})
}
