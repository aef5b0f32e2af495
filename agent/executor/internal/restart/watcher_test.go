package restart

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"
)

const ms, second, minute = time.Millisecond, time.Second, time.Minute

// step is an action of a simulated program, followed by a wait.
type step struct {
	file                      string // written; empty: none
	appends, open, unfinished bool
	empties                   bool
	wait                      time.Duration
	frozen, starved           bool // during the wait
}

// solver is a Unit that follows steps in virtual time.
type solver struct {
	files           Files
	current, copied step
	rewritten       bool
	cpu, copyTime   time.Duration
	copyErr         error
	copies, saves   int
}

var errOpen = errors.New("open")

func (s *solver) Scan() (Files, time.Duration) { return maps.Clone(s.files), s.cpu }

func (s *solver) Copy(Files) error {
	time.Sleep(s.copyTime)
	s.copied, s.rewritten, s.copies = s.current, false, s.copies+1
	return s.ConfirmUnchanged()
}

func (s *solver) ConfirmUnchanged() error {
	if s.current.open {
		return errOpen
	}
	return s.copyErr
}

func (s *solver) ConfirmRewritten() error {
	if !s.rewritten {
		return ErrChanging
	}
	return nil
}

// run fails the test if an unfinished save becomes a checkpoint. It returns the watcher's problem.
func (s *solver) run(t *testing.T, entries Entries, steps []step, hasUnsent bool) (problem error) {
	synctest.Test(t, func(t *testing.T) {
		s.files = Files{}
		w := NewWatcher(entries, s)
		for i, step := range steps {
			if s.current = step; step.file != "" {
				s.files[step.file], s.rewritten = File{Name: step.file, Size: 1, Modified: int64(i)}, s.rewritten || !step.appends
			}
			if step.empties {
				s.files[step.file] = File{Name: step.file}
			}
			for left := step.wait; left > 0; {
				wait := min(left, w.UntilDue())
				if step.frozen {
					wait = left
				} else if !step.starved {
					s.cpu += wait
				}
				time.Sleep(wait)
				if left -= wait; w.UntilDue() == 0 && w.Poll(hasUnsent && s.saves > 0) {
					if s.saves++; s.copied.unfinished {
						t.Fatalf("step %d: an unfinished save became a checkpoint", i)
					}
				}
			}
		}
		w.Finish()
		problem = w.Problem()
	})
	return problem
}

func repeat(n int, steps ...step) []step { return slices.Repeat(steps, n) }

func TestOnlyCompleteSavesBecomeCheckpoints(t *testing.T) {
	start := []step{{wait: 3 * minute}}
	half := func(wait time.Duration) step { return step{file: "a", unfinished: true, wait: wait} }
	for name, c := range map[string]struct {
		steps   []step
		atLeast int
		problem error
	}{
		"rare saves":           {repeat(3, step{file: "a", wait: 3 * minute}), 3, nil},
		"frequent saves":       {repeat(100, step{file: "a", wait: 200 * ms}), 70, nil},
		"after a slow start":   {slices.Concat(start, repeat(130, step{file: "a", wait: 10 * second})), 5, nil},
		"slow while open":      {repeat(3, step{file: "a", open: true, unfinished: true, wait: 2 * minute}, step{wait: 3 * minute}), 3, nil},
		"reopens to append":    {repeat(20, half(second), step{file: "a", appends: true, wait: second}), 15, nil},
		"reopens to patch":     {slices.Concat(start, repeat(50, half(second)), repeat(1, step{file: "a", wait: 2 * minute})), 1, nil},
		"two files":            {repeat(3, half(4*second), step{file: "b", wait: 7 * second}), 3, nil},
		"two files, far apart": {slices.Concat(start, repeat(3, half(50*second), step{file: "b", wait: 3 * minute})), 3, nil},
		"frozen in a save": {repeat(3, half(second), step{unfinished: true, frozen: true, wait: time.Hour},
			step{unfinished: true, wait: second}, step{file: "b", wait: 10 * second}), 3, nil},
		"starved in a save": {slices.Concat(start,
			repeat(2, step{file: "a", unfinished: true, starved: true, wait: 2 * minute}, step{file: "b", wait: 3 * minute})), 2, nil},
		"two files, too often": {repeat(20, half(second), step{file: "b", wait: second}), 0, ErrChanging},
		"faster than polls":    {repeat(2000, half(5*ms)), 0, ErrChanging},
		"faster than polls, stalls in a save": {repeat(5, slices.Concat(repeat(600, step{file: "a", wait: 5 * ms}),
			[]step{half(503 * ms), {file: "a", appends: true, wait: ms}})...), 0, ErrChanging},
		"too often, once seen empty": {slices.Concat(repeat(9, half(5*ms)), repeat(1, step{file: "a", empties: true, wait: 30 * ms}),
			repeat(2000, half(5*ms))), 0, ErrChanging},
		"always open":         {repeat(3, step{file: "a", open: true, unfinished: true, wait: minute}), 0, errOpen},
		"ends after its save": {repeat(1, step{wait: second}, step{file: "a"}), 0, nil},
	} {
		t.Run(name, func(t *testing.T) {
			var s solver
			if problem := s.run(t, Entries{"*"}, c.steps, false); s.saves < c.atLeast || !errors.Is(problem, c.problem) {
				t.Errorf("%d checkpoints, want at least %d; problem %v, want %v", s.saves, c.atLeast, problem, c.problem)
			}
		})
	}
}

func TestEveryEntryMustMatch(t *testing.T) {
	var s solver
	if problem := s.run(t, Entries{"a", "typo"}, repeat(2, step{file: "a", wait: minute}), false); s.saves > 0 || !strings.Contains(fmt.Sprint(problem), `"typo"`) {
		t.Errorf("%d checkpoints, problem %v", s.saves, problem)
	}
}

func TestCopiesAreRationed(t *testing.T) {
	tenMinutes := repeat(60, step{file: "a", wait: 10 * second})
	for name, c := range map[string]struct {
		solver    solver
		hasUnsent bool
		most      int
	}{
		"slow copies":    {solver{copyTime: 2 * second}, false, 8},
		"not requested":  {solver{}, true, 20},
		"always refused": {solver{copyErr: ErrTooLarge}, false, 130},
	} {
		s := &c.solver
		if problem := s.run(t, Entries{"a"}, tenMinutes, c.hasUnsent); s.copies < 4 || s.copies > c.most || !errors.Is(problem, s.copyErr) {
			t.Errorf("%s: %d copies, want 4 to %d; problem %v", name, s.copies, c.most, problem)
		}
	}
}

func TestFind(t *testing.T) {
	fsys := fstest.MapFS{"w/a.chk": {}, "w/save-1/deep/b.chk": {}, "w/x[1]/c": {}, "other/a.chk": {}}
	for entry, want := range map[string]string{
		"a.chk": "a.chk", "*.chk": "a.chk", "**/*.chk": "a.chk save-1/deep/b.chk", "save-*": "save-1/deep/b.chk", "x[1]": "x[1]/c",
		"{save-1/deep,y}/*": "save-1/deep/b.chk", ".": "a.chk save-1/deep/b.chk x[1]/c", "save": "",
	} {
		var names []string
		Entries{entry}.Find(fsys, "w", func(name string, _ fs.FileInfo) { names = append(names, name) })
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%s: got %q, want %q", entry, got, want)
		}
	}
}
