package testenv

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"testing"
)

const seedVariable = "TEST_SEED"

// settingName matches the variables that select a test's cases or size. Without them, a repeated test may run nothing.
var settingName = regexp.MustCompile(`^((CHAOS|GRID|OFFICE|WEEK)_\w+|E2E_CHURN|E2E_KILLS|FIGURES)$`)

// generators holds the generator of each running test, by the test's name.
var generators = struct {
	sync.Mutex
	byTest map[string]*rand.PCG
}{byTest: map[string]*rand.PCG{}}

// nightlySeed replaces TEST_SEED for all tests of a process in the nightly suite.
var nightlySeed = rand.Uint64()

// Seed returns the next seed for a test's random choices. The seeds depend only on the test's name and on the variable
// TEST_SEED. Its default is 1, but the nightly suite draws a new value. The test's log has the command that repeats the seeds.
//
// The sequence restarts when t ends. Consecutive synctest bubbles share a name, so they get the same seeds.
func Seed(t testing.TB) uint64 {
	t.Helper()
	generators.Lock()
	defer generators.Unlock()
	name := t.Name()
	if generators.byTest[name] == nil {
		base, hash := baseSeed(t), fnv.New64a()
		_, _ = hash.Write([]byte(name)) // never fails
		generators.byTest[name] = rand.NewPCG(base, hash.Sum64())
		t.Cleanup(func() {
			generators.Lock()
			defer generators.Unlock()
			delete(generators.byTest, name)
		})
		if _, isBenchmark := t.(*testing.B); !isBenchmark {
			t.Logf("to repeat the random choices: %s", repeatCommand(name, base))
		}
	}
	return generators.byTest[name].Uint64()
}

// Rand returns a source of random numbers with the test's next seed.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Seed(t), 0))
}

func baseSeed(t testing.TB) uint64 {
	t.Helper()
	text := os.Getenv(seedVariable)
	switch {
	case text == "" && selectedSuite() == "nightly":
		return nightlySeed
	case text == "":
		return 1
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s is %q, expected a whole number", seedVariable, text)
	}
	return seed
}

// repeatCommand returns the shell command that runs one test again, with the same seed and settings.
func repeatCommand(test string, seed uint64) string {
	var settings strings.Builder
	for _, variable := range os.Environ() {
		if name, value, _ := strings.Cut(variable, "="); settingName.MatchString(name) {
			fmt.Fprintf(&settings, "%s=%q ", name, value)
		}
	}
	return fmt.Sprintf("%s%s=%s %s=%d go test -count 1 %s -run '%s'",
		settings.String(), suiteVariable, selectedSuite(), seedVariable, seed, testedPackage(), runPattern(test))
}

// testedPackage returns the import path of the package whose tests are running.
func testedPackage() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "./..."
	}
	return strings.TrimSuffix(info.Path, ".test")
}

// runPattern returns the value of -run that selects only this test. It is safe between a shell's single quotes.
func runPattern(name string) string {
	return "^" + strings.NewReplacer("/", "$/^", "'", ".").Replace(regexp.QuoteMeta(name)) + "$"
}
