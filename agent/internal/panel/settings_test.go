package panel

import (
	"fmt"
	"html"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/agent/internal/harvest"
	"idlegrid/agent/internal/harvest/policy"
	"idlegrid/agent/internal/harvest/signals"
	"idlegrid/agent/internal/owner"
	gridv1 "idlegrid/proto/grid/v1"
)

// policyOwner is a fakeOwner with a real policy.
type policyOwner struct {
	*fakeOwner
	real *owner.Owner
}

func (o policyOwner) Policy() *gridv1.PolicyReply { return o.real.Policy() }
func (o policyOwner) ValidPolicy() *policy.Policy { return o.real.ValidPolicy() }

func (o policyOwner) SetPolicy(key string, value *string) (*gridv1.SetPolicyReply, error) {
	return o.real.SetPolicy(key, value)
}

type noSignals struct{}

func (noSignals) Changed() <-chan struct{}              { return nil }
func (noSignals) Observe(time.Time) signals.Observation { return signals.Observation{} }

func newPolicyOwner(t testing.TB, machine string) policyOwner {
	t.Helper()
	dir := t.TempDir()
	paths := policy.Paths{Machine: []string{filepath.Join(dir, "machine.yaml")}, Owner: filepath.Join(dir, policy.OwnerFile)}
	if err := os.WriteFile(paths.Machine[0], []byte(machine), 0o600); err != nil {
		t.Fatal(err)
	}
	state, err := os.OpenRoot(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { state.Close() })
	h, err := harvest.New(harvest.Options{Signals: noSignals{}, Policy: policy.Open(paths), State: state, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return policyOwner{working(time.Now()), owner.New(owner.Options{Harvest: h})}
}

func hoursForm(monday string) url.Values {
	form := url.Values{"key": {"hours"}}
	for _, d := range week(policy.Hours{}, url.Values{"mon": {monday}}) {
		form.Set(d.Key, d.Text)
		form.Set("saved-"+d.Key, d.Saved)
	}
	return form
}

func TestSettings(t *testing.T) {
	half := url.Values{"key": {"away.cores"}, "value": {"50%"}}
	for name, c := range map[string]struct {
		machine string
		form    url.Values
		value   string // of the key afterwards
		shows   string
	}{
		"half the cores":               {"", half, "50%", `value="50%" selected`},
		"locked":                       {"locked: [away]", half, "100%", "IT has locked this setting"},
		"not among the shares":         {"away.cores: 3", url.Values{"key": {"away.cores"}, "unset": {""}}, "3", `value="3" selected`},
		"awake":                        {"", url.Values{"key": {"keep_awake"}, "value": {"true"}}, "true", "You have set this"},
		"evenings":                     {"", hoursForm(" 18:00-24:00 AND 0:00-7:30"), "{mon: 00:00-07:30 and 18:00-24:00}", `value="00:00-07:30 and 18:00-24:00" list`},
		"IT's hours lifted":            {"hours: {mon: none}", url.Values{"key": {"hours"}, "mon": {"All"}, "saved-mon": {"none"}}, "{}", `name="mon" value="all"`},
		"a day that has changed since": {"hours: {sun: none}", hoursForm("9-17"), "{sun: none, mon: 09:00-17:00}", `name="sun" value="none"`},
		"over midnight":                {"", hoursForm("18:00-07:00"), "{}", `Not saved: on Monday, "18:00-07:00" is not within one day`},
		"bad input is kept":            {"hours: {mon: none}", hoursForm("evenings"), "{mon: none}", `name="mon" value="evenings"`},
		"a field is one value":         {"", hoursForm("none, tue: none"), "{}", "is not understood"},
		"waking keeps it awake":        {"wake: true", url.Values{"key": {"wake"}, "value": {"true"}}, "true", `<fieldset disabled><legend id="awake">`},
	} {
		t.Run(name, func(t *testing.T) {
			o := newPolicyOwner(t, c.machine)
			text := html.UnescapeString(click(newPanel(t, o), "set", c.form))
			if got, _ := o.ValidPolicy().Setting(c.form.Get("key")); got.Value != c.value || !strings.Contains(text, c.shows) {
				t.Errorf("the value is %s, expected %s and %q in:\n%s", got.Value, c.value, c.shows, text)
			}
		})
	}
}

func TestThePageSaysSinceWhenTheDayIsRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // which begins at midnight
		f := working(time.Now())
		f.decisions = f.decisions[1:]
		p := newPanel(t, f)
		if text := ask(p, p.path, nil, nil).Body.String(); !strings.Contains(text, "count since Fri 31 Dec 23:00.") {
			t.Error(text)
		}
	})
}

func TestTypedHours(t *testing.T) {
	for typed, want := range map[string]string{
		"9-17": "09:00-17:00", "09:00–17:00": "09:00-17:00", " 9.30 - 17 ": "09:30-17:00", "18:00-00:00": "18:00-24:00", "0-0": "00:00-24:00", "NONE": "none",
		"0-7, 18-24": "00:00-07:00 and 18:00-24:00", "0-7; 12-13, and 18-0": "00:00-07:00 and 12:00-13:00 and 18:00-24:00",
		"9-5": "", "9-9": "", "18-25": "", "18-24:30": "", "9:60-17": "", "9am-5pm": "", "9-17,": "", "9": "", "": "",
	} {
		if got, err := spansOf(typed); got != want || (err == nil) != (want != "") {
			t.Errorf("%q: got %q, %v; want %q", typed, got, err, want)
		}
	}
}

func FuzzTypedHours(f *testing.F) {
	f.Add("0-7, 18.30–24")
	o := newPolicyOwner(f, "")
	f.Fuzz(func(t *testing.T, typed string) {
		if spans, err := spansOf(typed); err == nil {
			if _, err := o.SetPolicy("hours", new("{mon: "+spans+"}")); err != nil {
				t.Errorf("the policy refuses %q, which was typed as %q: %v", spans, typed, err)
			}
		}
	})
}

func TestRefusedHoursShowAnotherTabsDay(t *testing.T) {
	text := click(newPanel(t, newPolicyOwner(t, "hours: {wed: none}")), "set", hoursForm("9-5"))
	if !strings.Contains(text, `name="mon" value="9-5"`) || !strings.Contains(text, `name="wed" value="none"`) {
		t.Error(text)
	}
}

func TestTheLastClickWins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPanel(t, working(time.Now()))
		var state atomic.Value
		press := func(name string, ago, takes time.Duration) {
			r := &http.Request{PostForm: url.Values{"clicked": {time.Now().Add(-ago).Format(time.RFC3339Nano)}}}
			err := p.inOrder(func(*http.Request) error {
				time.Sleep(takes)
				state.Store(name)
				return nil
			})(r)
			if err != nil {
				t.Error(err)
			}
		}
		expect := func(when, want string) {
			if time.Sleep(time.Minute); state.Load() != want {
				t.Errorf("%s: %s has won, want %s", when, state.Load(), want)
			}
		}
		press("stop", time.Second, 0)
		press("pause", 9*time.Second, 0)
		expect("an earlier click arrives later", "stop")

		done := make(chan struct{})
		go func() {
			defer close(done)
			press("resume", time.Second, time.Second)
		}()
		synctest.Wait()
		press("second stop", 0, 0)
		<-done
		expect("an earlier click ends later", "second stop")

		press("resume", -time.Hour, 0)
		press("pause", 0, 0)
		expect("the clock was set back", "pause")
	})
}

// Without scripts, the Resume of a page does not undo a click that came after the page.
func TestResumeOfAnOlderPage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := working(time.Now())
		p := newPanel(t, f)
		resumeOf := func(page string) url.Values {
			return url.Values{"clicked": {regexp.MustCompile(`name="clicked" value="(.*?)"`).FindStringSubmatch(page)[1]}}
		}
		older := click(p, "pause", url.Values{"until": {"hour"}})
		time.Sleep(time.Second)
		newer := click(p, "stop", url.Values{})
		click(p, "resume", resumeOf(older))
		click(p, "resume", resumeOf(newer))
		if got := fmt.Sprint(f.told); got != "[pause until 1 Jan 01:00 stop until resumed resume]" {
			t.Errorf("the owner's side got %s", got)
		}
	})
}
