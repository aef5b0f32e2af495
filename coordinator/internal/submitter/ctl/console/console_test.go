package console

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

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
		"a few messages":      {func(con *Console) { con.Infof("one\ntwo") }, ""},
		"many messages":       {func(con *Console) { con.Infof("warning: only quoted\n%s", page) }, repeated},
		"output":              {func(con *Console) { fmt.Fprint(con.Wrap(con.Stdout), page) }, repeated},
		"one long line":       {func(con *Console) { fmt.Fprint(con.Wrap(con.Stdout), strings.Repeat("x", 2000)) }, repeated},
		"output into a file":  {func(con *Console) { fmt.Fprint(con.Wrap(file), page) }, ""},
		"progress into a log": {func(*Console) { time.Sleep(time.Hour) }, repeated},
	} {
		synctest.Test(t, func(t *testing.T) {
			var stdout, stderr strings.Builder
			con := &Console{Stdout: &stdout, Stderr: &stderr}
			con.Notify(notice.Warningf("a").WithHint("b"))
			c.between(con)
			con.Warn("recent")
			stderr.Reset()
			if con.Finish(nil); stderr.String() != c.want {
				t.Errorf("%s: ends with %q", name, &stderr)
			}
		})
	}
}

func TestDetailsAndEmptyNoticesAreHidden(t *testing.T) {
	var stderr strings.Builder
	con := &Console{Stderr: &stderr}
	con.Warn("")
	con.Hint("")
	con.Notify(notice.Detailf("hidden"))
	con.EnableDetails()
	if con.Notify(notice.Detailf("shown\x1b")); stderr.String() != "shown?\n" {
		t.Errorf("got %q", &stderr)
	}
}
