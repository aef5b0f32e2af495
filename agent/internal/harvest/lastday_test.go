package harvest

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/internal/harvest/policy"
	"idlegrid/jobs/lists"
)

func TestLastDayAfterARestart(t *testing.T) {
	whole := []string{"in use", "nobody uses this PC", "the agent was stopped", "in use"}
	for name, c := range map[string]struct {
		off     time.Duration
		change  func(path string) error
		reasons []string
		samples int
	}{
		"at once":            {reasons: whole, samples: 7},
		"after 23.5 hours":   {off: 23*time.Hour + 30*time.Minute, reasons: whole[1:], samples: 7},
		"after two days":     {off: 48 * time.Hour, reasons: whole[:1]},
		"after a crash":      {change: os.Remove, reasons: whole[:1]},
		"with a broken file": {change: func(path string) error { return os.WriteFile(path, []byte(`{"stopped`), 0o600) }, reasons: whole[:1]},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := start(t, t.TempDir(), true)
				path := filepath.Join(b.dir, lastDayFile)
				expectNoFile := func() {
					if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
						t.Errorf("the file of a running agent: %v", err)
					}
				}
				time.Sleep(65 * time.Minute)
				expectNoFile()
				b.stop()
				if c.change != nil {
					if err := c.change(path); err != nil {
						t.Fatal(err)
					}
				}
				time.Sleep(c.off)
				b = start(t, b.dir, true)
				defer b.stop()
				synctest.Wait()
				expectNoFile()
				reasons := lists.Map(b.History(), func(e Entry) string { return e.Reason })
				if !slices.Equal(reasons, c.reasons) || len(b.Samples()) != c.samples {
					t.Errorf("%q and %d samples, expected %q and %d", reasons, len(b.Samples()), c.reasons, c.samples)
				}
				time.Sleep(time.Hour)
				for i, s := range b.Samples() {
					if time.Since(s.From) > historyAge+sampleEvery || i > 0 && !s.From.After(b.Samples()[i-1].From) {
						t.Errorf("sample %d of %s is too old, or overlaps the one before", i, s.From)
					}
				}
			})
		})
	}
}

func TestAPauseThatCannotBeSavedApplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, t.TempDir(), false)
		defer b.stop()
		if err := os.Mkdir(filepath.Join(b.dir, pauseFile), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := b.Pause(time.Time{}); err == nil || !strings.Contains(err.Error(), "applies now, but only until the agent restarts") {
			t.Errorf("got %v", err)
		}
		if err := b.Redecide(t.Context()); err != nil || b.Status().Decision.Why != "Paused by the owner" {
			t.Errorf("%q, %v", b.Status().Decision.Why, err)
		}
	})
}

func TestTheLastSecondOfAWait(t *testing.T) {
	var s State
	in, p := Input{Now: morning, Cores: 1}, policy.Defaults()
	s.waits.update([]Rule{{Name: RuleSeen, Text: "blind", wait: waitToSettle}}, in, p)
	end, _ := s.waits.longest(p)
	in.Now = end.Add(-time.Millisecond)
	if rules := s.rules(in, p, true, presence{}, 1); rules[len(rules)-1].Text != "waits 1 s more after: blind" {
		t.Error(rules[len(rules)-1].Text)
	}
}

func TestOneCore(t *testing.T) {
	if d, _ := Decide(Input{Now: morning, NoOwner: true, Cores: 1, Most: 1}, State{}); d.Why != "1 of 1 core: this machine has no owner" {
		t.Error(d.Why)
	}
}
