package restores

import (
	"bytes"
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/peer"
	"idlegrid/agent/peer/identity/identitytest"
	"idlegrid/agent/peer/records"
	"idlegrid/jobs"
)

// fixture is a detector and one agent.
type fixture struct {
	*Detector
	options   Options
	agent     peer.Member
	agentOff  bool
	held      []byte // the agent's stamp
	note      string
	recovered []string
	restores  int

	unwritable *records.Store // stands in for a full disk
}

func run(t *testing.T, test func(*testing.T, *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		grid, log := identitytest.NewGrid(t), slog.New(slog.DiscardHandler)
		own := grid.Role(peer.Coordinator, "")
		f := &fixture{agent: peer.Member{ID: jobs.AgentID{1}, Role: peer.Agent}}
		members := func() []peer.Member {
			if f.agentOff {
				return nil
			}
			return []peer.Member{f.agent}
		}
		open := func() *records.Store {
			store, err := records.Open(records.Options{Path: filepath.Join(t.TempDir(), "records.db"), Root: grid.Root(), Self: own.ID(), Members: members, Log: log})
			if err != nil {
				t.Fatal(err)
			}
			return store
		}
		store := open()
		f.unwritable = open()
		if err := f.unwritable.Close(); err != nil {
			t.Fatal(err)
		}
		f.options = Options{Store: store, Key: own.Key, Members: members, Log: log, Exchange: func(_ context.Context, _ peer.Member, stamp []byte) ([]byte, error) {
			previous := f.held
			f.held = slices.MaxFunc([][]byte{previous, stamp}, bytes.Compare)
			return previous, nil
		}}
		f.restart(t)
		test(t, f)
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	})
}

func (f *fixture) restart(t *testing.T) {
	t.Helper()
	var err error
	if f.Detector, err = New(f.options); err != nil {
		t.Fatal(err)
	}
	f.AddPart("test", Part{
		Note:     func() []byte { return []byte(f.note) },
		Recover:  func(note []byte, _ time.Time) error { f.recovered = append(f.recovered, string(note)); return nil },
		Restored: func() error { f.restores++; return nil },
	})
}

// forget records a change for each note, rolls them all back in memory, and returns their stamps.
func (f *fixture) forget(ctx context.Context, notes ...string) (stamps [][]byte) {
	snapshot := f.history
	snapshot.Serials = slices.Clone(snapshot.Serials)
	for _, f.note = range notes {
		time.Sleep(time.Minute)
		f.Record(ctx)
		stamps = append(stamps, f.held)
	}
	time.Sleep(time.Minute)
	f.history = snapshot
	return stamps
}

func TestKnownStampsAreNoRestore(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.Record(t.Context())
		first := f.held
		for range maxSerials + 1 {
			f.Record(t.Context())
		}
		f.restart(t)
		damaged := slices.Clone(f.held)
		damaged[0]++
		for _, stamp := range [][]byte{nil, {1}, first, damaged} {
			if latest := f.Observe(f.agent.ID, stamp); !bytes.Equal(latest, f.held) {
				t.Errorf("the stamp %x was answered with %x", stamp, latest)
			}
		}
		if latest := f.Observe(f.agent.ID, f.held); latest != nil || !f.RestoredAt().IsZero() {
			t.Errorf("restored at %s; latest stamp %x", f.RestoredAt(), latest)
		}
	})
}

func TestRestoreIsDetectedOnceAndEachNoteRecovered(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		lost := f.forget(t.Context(), "first", "second")
		f.Record(t.Context()) // A new change must not hide the restore.
		detected := time.Now()
		time.Sleep(time.Hour)
		f.restart(t)
		f.Observe(jobs.AgentID{2}, lost[0])
		f.Observe(jobs.AgentID{3}, lost[0])
		if !f.RestoredAt().Equal(detected) || f.restores != 1 || !slices.Equal(f.recovered, []string{"second", "first"}) {
			t.Errorf("restored at %s, %d times; recovered %q", f.RestoredAt(), f.restores, f.recovered)
		}
		f.forget(t.Context(), "third")
		if f.Check(t.Context(), time.Now()); f.restores != 2 {
			t.Errorf("%d restores were detected, expected 2", f.restores)
		}
	})
}

func TestKnownLossIsNoRestore(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.forget(t.Context(), "before the loss")
		f.o.LostAt = time.Now()
		if f.Check(t.Context(), time.Now()); !f.RestoredAt().IsZero() || len(f.recovered) > 0 {
			t.Errorf("restored at %s; recovered %q", f.RestoredAt(), f.recovered)
		}
	})
}

func TestFullDiskIsNoRestore(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.Record(t.Context())
		f.o.Store = f.unwritable
		f.Record(t.Context())
		if latest := f.Observe(f.agent.ID, f.held); latest != nil {
			t.Error("a check-in got a stamp that is not stored")
		}
		f.restart(t)
		if f.Check(t.Context(), time.Now()); !f.RestoredAt().IsZero() {
			t.Errorf("restored at %s", f.RestoredAt())
		}
	})
}

func TestStampFollowsWhenTheDiskHasSpace(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.o.Store = f.unwritable
		f.Record(t.Context())
		f.o.Store = f.options.Store
		latest := f.Observe(f.agent.ID, nil)
		if f.restart(t); latest == nil || !bytes.Equal(latest, f.history.Latest) {
			t.Errorf("a check-in got the stamp %x, and %x is stored", latest, f.history.Latest)
		}
	})
}

func TestRestoreOnAFullDiskIsDetectedOnce(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.forget(t.Context(), "lost")
		f.o.Store = f.unwritable
		for range 2 {
			f.Check(t.Context(), time.Now())
		}
		if f.RestoredAt().IsZero() || f.restores != 1 || len(f.recovered) != 1 {
			t.Errorf("restored at %s, %d times; recovered %q", f.RestoredAt(), f.restores, f.recovered)
		}
	})
}

func TestCheckNeedsAnAwaitedAgent(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		old := time.Now().Add(-time.Second)
		f.Await(map[jobs.AgentID]bool{f.agent.ID: true})
		f.agentOff = true
		f.Observe(jobs.AgentID{2}, nil)
		if f.Check(t.Context(), old) || !f.Check(t.Context(), time.Now()) {
			t.Error("without the agent, only what is newer than the start must pass")
		}
		if f.agentOff = false; !f.Check(t.Context(), old) {
			t.Error("the agent's answer did not count")
		}
	})
}
