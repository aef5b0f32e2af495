package sandbox_test

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/jobs/testenv"
)

// stateOfProcess returns a letter such as "R", or "" if no process has that name.
func stateOfProcess(name string) (state string) {
	paths, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range paths {
		stat, _ := os.ReadFile(path) // It may have ended.
		if _, err := fmt.Sscanf(string(stat), "%d ("+name+") %s", new(int), &state); err == nil {
			return state
		}
	}
	return ""
}

// namedLookupLoop returns a script that looks up a file for ever, and the unique name of its process.
func namedLookupLoop() (script, name string) {
	name = rand.Text()[:12]
	return fmt.Sprintf("ln -s /bin/bash /tmp/%s; exec /tmp/%[1]s -c 'while test ! -e none; do :; done'", name), name
}

// An uninterruptible thread would keep the machine from sleeping.
func TestPausesLeaveNoUninterruptibleThread(t *testing.T) {
	testenv.Slow(t)
	withAndWithoutCgroup(t, 1, func(t *testing.T, p *executor.Pool) {
		script, name := namedLookupLoop()
		defer background(t, p, program(), shell(script))()
		eventually(t, "the unit", func() bool { return stateOfProcess(name) != "" })
		for pause := range 100 {
			must(t, p.Allow(0))
			eventually(t, fmt.Sprint("an interruptible state in pause ", pause), func() bool { return strings.ContainsAny(stateOfProcess(name), "ST") })
			must(t, p.Allow(1))
			time.Sleep(time.Millisecond) // for some lookups
		}
	})
}
