package testenv_test

import (
	"os"
	"testing"

	"idlegrid/jobs/testenv"
)

// recorder notes how a test would have ended.
type recorder struct {
	testing.TB
	result string
}

func (r *recorder) Skipf(string, ...any)  { r.result = "skip" }
func (r *recorder) Fatalf(string, ...any) { r.result = "fail" }

func TestSelection(t *testing.T) {
	missing := func(t testing.TB) { testenv.Missing(t, "no tool") }
	for _, c := range []struct {
		suite, ci string
		want      [3]string // of Slow, Nightly and Missing
	}{
		{"", "", [3]string{"skip", "skip", "skip"}},
		{"fast", "true", [3]string{"skip", "skip", "fail"}},
		{"slow", "1", [3]string{"run", "skip", "fail"}},
		{"nightly", "", [3]string{"run", "run", "skip"}},
		{"slwo", "", [3]string{"fail", "fail", "skip"}},
	} {
		t.Setenv("TEST_SUITE", c.suite)
		t.Setenv("CI", c.ci)
		var got [3]string
		for i, mark := range []func(testing.TB){testenv.Slow, testenv.Nightly, missing} {
			r := &recorder{t, "run"}
			mark(r)
			got[i] = r.result
		}
		if got != c.want {
			t.Errorf("TEST_SUITE=%q CI=%q: %v, expected %v", c.suite, c.ci, got, c.want)
		}
	}
}

func TestRootSkipsForOtherUsersEvenInCI(t *testing.T) {
	t.Setenv("CI", "true")
	want := "skip"
	if os.Geteuid() == 0 {
		want = "run"
	}
	r := &recorder{t, "run"}
	if testenv.Root(r); r.result != want {
		t.Errorf("user %d: got %s, want %s", os.Geteuid(), r.result, want)
	}
}
