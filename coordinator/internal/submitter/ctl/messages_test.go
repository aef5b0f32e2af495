package ctl

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"idlegrid/coordinator/internal/submitter/gridclient"
	"idlegrid/jobs/notice"
)

func TestOnlyScrolledWarningsAreRepeated(t *testing.T) {
	const repeated = "1 warning from above:\nwarning: a\nhint: b\n"
	page := strings.Repeat("line\n", 24)
	file, err := os.Create(filepath.Join(t.TempDir(), "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	for name, c := range map[string]struct {
		between func(*Console)
		want    string
	}{
		"a few messages":      {func(con *Console) { con.say("one\ntwo") }, ""},
		"many messages":       {func(con *Console) { con.say("warning: only quoted\n%s", page) }, repeated},
		"output":              {func(con *Console) { fmt.Fprint(con.output(con.stdout), page) }, repeated},
		"one long line":       {func(con *Console) { fmt.Fprint(con.output(con.stdout), strings.Repeat("x", 2000)) }, repeated},
		"output into a file":  {func(con *Console) { fmt.Fprint(con.output(file), page) }, ""},
		"progress into a log": {func(*Console) { time.Sleep(time.Hour) }, repeated},
	} {
		synctest.Test(t, func(t *testing.T) {
			var stdout, stderr strings.Builder
			con := &Console{stdout: &stdout, stderr: &stderr}
			con.notify(notice.Warningf("a").WithHint("b"))
			c.between(con)
			con.warn("recent")
			stderr.Reset()
			if con.finish(nil); stderr.String() != c.want {
				t.Errorf("%s: ends with %q", name, &stderr)
			}
		})
	}
}

func TestDetailsAndEmptyNoticesAreHidden(t *testing.T) {
	var stderr strings.Builder
	con := &Console{stderr: &stderr}
	con.warn("")
	con.hint("")
	con.notify(notice.Detailf("hidden"))
	con.enableDetails()
	if con.notify(notice.Detailf("shown\x1b")); stderr.String() != "shown?\n" {
		t.Errorf("got %q", &stderr)
	}
}

func TestInstallationNeedsNoHint(t *testing.T) {
	for _, preparing := range []bool{false, true} {
		n := waitReason(gridclient.Status{State: gridclient.StateRunning, Waiting: "a reason", Preparing: preparing})
		if n.Text == "" || (n.Hint == "") != preparing {
			t.Errorf("preparing %t: %q", preparing, n)
		}
	}
}

func TestOneLineJobDelaysItsFirstFailure(t *testing.T) {
	n := notices{waitOptions: waitOptions{replaysErrors: true}}
	for _, c := range []struct {
		state string
		age   time.Duration
		want  bool
	}{
		{gridclient.StateRunning, 0, false},
		{gridclient.StateRunning, time.Minute, true},
		{gridclient.StateIncomplete, time.Minute, false},
	} {
		if n.failedAt = time.Now().Add(-c.age); n.isFailureDue(gridclient.Status{State: c.state}) != c.want {
			t.Errorf("wrong for %+v", c)
		}
	}
}

func TestUnitsWithOneReasonAreOneEntry(t *testing.T) {
	var groups unitGroups
	for unit := range uint64(23) {
		groups.add(unit, "failed", fmt.Sprint("reason ", max(unit, 11)))
	}
	var stderr strings.Builder
	showGroups(&Console{stderr: &stderr}, groups, "the index")
	const first, last = "units 0, 1, 2, 3, 4, 5, 6, 7, 8, 9 and 2 more failed: reason 11\n", "unit 20 failed: reason 20\nand 2 more: see the index\n"
	if got := stderr.String(); !strings.HasPrefix(got, first) || !strings.HasSuffix(got, last) {
		t.Errorf("got %q", got)
	}
}
