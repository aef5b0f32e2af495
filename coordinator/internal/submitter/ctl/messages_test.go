package ctl

import (
	"errors"
	"strings"
	"testing"

	"idlegrid/jobs/notice"
)

func TestWarningsComeLast(t *testing.T) {
	for _, c := range []struct {
		messages string
		err      error
		added    string
	}{
		{"done", nil, ""},
		{"done|warning: a|hint: b", nil, ""},
		{"warning: a", errors.New("bad"), "gridctl: bad\n"},
		{"warning: a|hint: b|done|warning: c|warning: a", nil, "this run had 2 warnings:\nwarning: a\nwarning: c\n"},
		{"warning: a|running", errors.New("bad"), "gridctl: bad\nthis run had 1 warning:\nwarning: a\n"},
	} {
		var stderr strings.Builder
		a := &app{stderr: &stderr}
		for message := range strings.SplitSeq(c.messages, "|") {
			a.say("%s", message)
		}
		stderr.Reset()
		if a.finish(c.err); stderr.String() != c.added {
			t.Errorf("%s: ends with %q", c.messages, &stderr)
		}
	}
}

func TestOneLineJobJoinsRoutineMessages(t *testing.T) {
	var stderr strings.Builder
	a := &app{stderr: &stderr, oneLine: &oneLineJob{}}
	for _, message := range []notice.Notice{notice.Infof("first"), notice.Progressf("solving packages"), notice.Infof("second")} {
		a.notifyPreparing(message)
	}
	if a.finish(nil); stderr.String() != "solving packages\nfirst; second\n" {
		t.Errorf("got %q", &stderr)
	}
}
