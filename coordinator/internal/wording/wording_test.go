package wording

import (
	"slices"
	"testing"
)

func TestPercent(t *testing.T) {
	for share, want := range map[float64]string{0: "0.0 %", 0.0004: "< 0.1 %", 0.0006: "0.1 %", 0.2718: "27.2 %", 1: "100.0 %"} {
		if got := Percent(share); got != want {
			t.Errorf("Percent(%v) = %q, want %q", share, got, want)
		}
	}
}

func TestEither(t *testing.T) {
	for want, names := range map[string][]string{"": nil, "a": {"a"}, "a or b": {"a", "b"}, "a, b or c": {"a", "b", "c"}} {
		if got := Either(names); got != want {
			t.Errorf("%v: %q, expected %q", names, got, want)
		}
	}
}

func TestSuggest(t *testing.T) {
	known := []string{"status", "submit", "results", "run"}
	for typed, want := range map[string][]string{
		"staus": {"status"}, "subm": {"submit"}, "frobnicate": {}, "r": {"results", "run"}, "RUN": {"run"},
	} {
		if got := Suggest(typed, known); !slices.Equal(got, want) {
			t.Errorf("%s: suggests %q, expected %q", typed, got, want)
		}
	}
}
