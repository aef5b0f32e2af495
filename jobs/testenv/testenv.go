// Package testenv decides which of this module's tests run, and with which seeds. It is for tests only.
//
// There are three suites, and each includes the one before. The variable TEST_SUITE selects one:
//
//	fast     the default, and make test
//	slow     make test-slow, and CI
//	nightly  make test-all, and make nightly
package testenv

import (
	"cmp"
	"os"
	"slices"
	"testing"
)

const suiteVariable = "TEST_SUITE"

// Slow skips a test in the fast suite. It is for tests that take seconds, and for most simulations.
func Slow(t testing.TB) {
	t.Helper()
	require(t, "slow")
}

// Nightly skips a test in all but the nightly suite. It is for tests that take too long for every commit.
func Nightly(t testing.TB) {
	t.Helper()
	require(t, "nightly")
}

func selectedSuite() string { return cmp.Or(os.Getenv(suiteVariable), "fast") }

func require(t testing.TB, suite string) {
	t.Helper()
	suites := []string{"fast", "slow", "nightly"}
	selected := selectedSuite()
	switch level := slices.Index(suites, selected); {
	case level < 0:
		t.Fatalf("%s is %q, expected one of %q", suiteVariable, selected, suites)
	case level < slices.Index(suites, suite):
		t.Skipf("runs with %s=%s", suiteVariable, suite) // deploy/tools/test.sh looks for this text
	}
}

// Root skips a test unless it runs as root. make test lists such tests, and make test-root runs that list. CI does both.
func Root(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skipf("needs root: make test-root") // deploy/tools/test.sh looks for this text
	}
}

// Missing ends a test that lacks a tool or a kernel feature. The test is skipped on a developer's machine. It fails when the
// variable CI is set, because CI has to provide what the tests need.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	if os.Getenv("CI") != "" {
		t.Fatalf("CI must run this test: "+format, args...)
	} else {
		t.Skipf(format, args...)
	}
}
