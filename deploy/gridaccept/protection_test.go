package main

import (
	"errors"
	"strings"
	"syscall"
	"testing"
)

func TestProtectionOnlyWarns(t *testing.T) {
	r := &runner{ctx: t.Context()}
	defender := func(out string, err error) func() error { return func() error { return r.judgeDefender(out, err) } }
	control := func(state string, blocks bool, err error) func() error {
		return func() error { return r.judgeProtection(state, blocks, err) }
	}
	for want, c := range map[string]struct {
		run     func() error
		outcome outcome
	}{
		"AMRunningMode=Normal, RealTime": {defender("AMRunningMode=Normal\nRealTimeProtectionEnabled=True\n", nil), passed},
		"real-time protection is off":    {defender("RealTimeProtectionEnabled=False\n", nil), warned},
		"did not print":                  {defender("", nil), warned},
		"0x800106ba":                     {defender("cannot query Defender: HRESULT 0x800106ba\n", errors.New("exit status 1")), warned},
		"audit only":                     {control("audit only", false, nil), passed},
		"unsigned programs: enforced":    {control("enforced", true, nil), warned},
		"(error 5)":                      {control("", false, syscall.Errno(5)), warned},
	} {
		if got := r.runStep(step{run: c.run}); got.outcome != c.outcome || !strings.Contains(got.reason, want) {
			t.Errorf("want %s with %q, got %s", c.outcome, want, got)
		}
	}
}

func TestGridEvents(t *testing.T) {
	const text = "Event[0]:\n  Event ID: 1116\n  Path: file:_C:\\Users\\ann\\private.exe\n" +
		"Event[1]\n  Event ID: 1117\n  Path: file:_C:\\Program Files\\IDLEGRID\\GRIDAGENT.EXE\n"
	if got := gridEvents(text); len(got) != 1 || !strings.Contains(got[0], "1117") || strings.Contains(got[0], "private") {
		t.Errorf("got %q", got)
	}
}
