package testenv_test

import (
	"fmt"
	"regexp"
	"testing"

	"idlegrid/jobs/testenv"
)

// failedTest is a test that has failed, and whose cleanup the caller runs.
type failedTest struct {
	recorder
	name, log string
	cleanup   func()
}

func (f *failedTest) Name() string                    { return f.name }
func (f *failedTest) Failed() bool                    { return true }
func (f *failedTest) Cleanup(cleanup func())          { f.cleanup = cleanup }
func (f *failedTest) Logf(format string, args ...any) { f.log += fmt.Sprintf(format, args...) }

// runSeededTest runs a test that takes two seeds and fails.
func runSeededTest(t *testing.T, name, suite, seed string) ([2]uint64, *failedTest) {
	t.Setenv("TEST_SUITE", suite)
	t.Setenv("TEST_SEED", seed)
	test := &failedTest{recorder: recorder{TB: t}, name: name}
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

func TestFailedTestPrintsHowToRepeatItsSeeds(t *testing.T) {
	const name = "TestA/owner's_PC_(1+1)"
	drawn, test := runSeededTest(t, name, "nightly", "")
	command := regexp.MustCompile(`TEST_SUITE=(\w+) TEST_SEED=(\d+) go test -count 1 -run '(.*)'$`).FindStringSubmatch(test.log)
	if command == nil || command[3] != `^TestA$/^owner.s_PC_\(1\+1\)$` {
		t.Fatalf("the test logged %q", test.log)
	}
	if repeated, _ := runSeededTest(t, name, command[1], command[2]); repeated != drawn {
		t.Errorf("%s gives %v, expected %v", command[0], repeated, drawn)
	}
}

func TestMalformedSeedFailsTheTest(t *testing.T) {
	if _, test := runSeededTest(t, "TestA", "slow", "one"); test.result != "fail" {
		t.Error("TEST_SEED=one was accepted")
	}
}
