package testenv_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"idlegrid/jobs/testenv"
)

// seededTest records its log, and leaves its cleanup to the caller.
type seededTest struct {
	recorder
	name, log string
	cleanup   func()
}

func (s *seededTest) Name() string                    { return s.name }
func (s *seededTest) Cleanup(cleanup func())          { s.cleanup = cleanup }
func (s *seededTest) Logf(format string, args ...any) { s.log += fmt.Sprintf(format, args...) }

// runSeededTest runs a test that takes two seeds.
func runSeededTest(t *testing.T, name, suite, seed string) ([2]uint64, *seededTest) {
	t.Setenv("TEST_SUITE", suite)
	t.Setenv("TEST_SEED", seed)
	test := &seededTest{recorder: recorder{TB: t}, name: name}
	seeds := [2]uint64{testenv.Seed(test), testenv.Seed(test)}
	test.cleanup()
	return seeds, test
}

func TestSeedsRepeatExceptInTheNightlySuite(t *testing.T) {
	first, _ := runSeededTest(t, "TestA", "slow", "")
	if first[0] == first[1] {
		t.Errorf("a test got the seed %d twice", first[0])
	}
	for _, c := range []struct {
		name, suite, seed string
		same              bool
	}{
		{"TestA", "slow", "", true},
		{"TestA", "", "", true},
		{"TestA", "nightly", "1", true},
		{"TestA", "nightly", "", false},
		{"TestA", "slow", "2", false},
		{"TestB", "slow", "", false},
	} {
		if seeds, _ := runSeededTest(t, c.name, c.suite, c.seed); (seeds == first) != c.same {
			t.Errorf("%+v: got %v, and the first run got %v", c, seeds, first)
		}
	}
}

func TestLogShowsHowToRepeatTheSeeds(t *testing.T) {
	const name = "TestA/owner's_PC_(1+1)"
	drawn, test := runSeededTest(t, name, "nightly", "")
	command := regexp.MustCompile(`TEST_SUITE=(\w+) TEST_SEED=(\d+) go test -count 1 idlegrid/jobs/testenv -run '(.*)'$`).FindStringSubmatch(test.log)
	if command == nil || command[3] != `^TestA$/^owner.s_PC_\(1\+1\)$` {
		t.Fatalf("the test logged %q", test.log)
	}
	if repeated, _ := runSeededTest(t, name, command[1], command[2]); repeated != drawn {
		t.Errorf("%s gives %v, expected %v", command[0], repeated, drawn)
	}
}

func TestRepeatCommandKeepsTheSettingsOfTests(t *testing.T) {
	t.Setenv("CHAOS_SEED", "41000")
	t.Setenv("API_TOKEN", "secret")
	_, test := runSeededTest(t, "TestChaos/41000", "nightly", "")
	if !strings.Contains(test.log, ` CHAOS_SEED="41000" `) || strings.Contains(test.log, "secret") {
		t.Errorf("the test logged %q", test.log)
	}
}

func TestMalformedSeedFailsTheTest(t *testing.T) {
	if _, test := runSeededTest(t, "TestA", "slow", "one"); test.result != "fail" {
		t.Error("TEST_SEED=one was accepted")
	}
}
