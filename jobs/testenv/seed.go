package testenv

import (
	"hash/fnv"
	"math/rand/v2"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
)

const seedVariable = "TEST_SEED"

// sequences has the source of Seed for each running test. The key is the test's name, which a synctest bubble shares.
var sequences = struct {
	sync.Mutex
	byTest map[string]*rand.PCG
}{byTest: map[string]*rand.PCG{}}

// Seed returns the next seed for a test's random choices. The seeds depend only on the test's name and on the variable
// TEST_SEED. Its default is 1, but the nightly suite draws a new value for each test. A test that fails prints the value.
func Seed(t testing.TB) uint64 {
	t.Helper()
	sequences.Lock()
	defer sequences.Unlock()
	name := t.Name()
	if sequences.byTest[name] == nil {
		base, hash := baseSeed(t), fnv.New64a()
		hash.Write([]byte(name))
		sequences.byTest[name] = rand.NewPCG(base, hash.Sum64())
		t.Cleanup(func() {
			sequences.Lock()
			defer sequences.Unlock()
			delete(sequences.byTest, name)
			if t.Failed() {
				t.Logf("to repeat the random choices: %s=%s %s=%d go test -count 1 -run '%s'",
					suiteVariable, selectedSuite(), seedVariable, base, runPattern(name))
			}
		})
	}
	return sequences.byTest[name].Uint64()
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
		return rand.Uint64()
	case text == "":
		return 1
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s is %q, expected a whole number", seedVariable, text)
	}
	return seed
}

// runPattern returns the value of -run that selects only this test. It is safe between a shell's single quotes.
func runPattern(name string) string {
	return "^" + strings.NewReplacer("/", "$/^", "'", ".").Replace(regexp.QuoteMeta(name)) + "$"
}
