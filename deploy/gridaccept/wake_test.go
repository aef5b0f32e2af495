package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"idlegrid/jobs"
)

func TestSleepsOnlyOnRequest(t *testing.T) {
	for _, requested := range []bool{false, true} {
		trial := &trial{withSleep: requested}
		sleeps := slices.ContainsFunc(slices.Concat(trial.phases()...), func(s step) bool { return strings.HasPrefix(s.name, "wake: ") })
		if sleeps != requested {
			t.Errorf("--with-sleep=%t: the wake phase is present: %t", requested, sleeps)
		}
	}
	if _, err := newTrial(t.Context(), "darwin", options{withSleep: true}); jobs.KindOf(err) != jobs.Unsupported {
		t.Errorf("macOS: got %v", err)
	}
}

func TestJudgeWake(t *testing.T) {
	for want, findings := range map[string][]finding{
		"<nil>":                              {{"wake: sleep state", "ok", ""}, {"wake: adapter", "warning", ""}, {"wake: timer", "ok", ""}, {"wake: suspend", "ok", ""}},
		"not ok: wake: timer, wake: suspend": {{"wake: sleep state", "ok", ""}, {"wake: timer", "warning", ""}},
	} {
		if got := fmt.Sprint(judgeWake(findings)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
