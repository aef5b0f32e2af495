package host

import (
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// CoreWaits finds out whether a process tree has been waiting for cores. The zero value is ready for use.
type CoreWaits struct {
	threads map[string]threadTimes
	perCore time.Duration
}

// threadTimes is how long a thread has run, and how long it has waited in a run queue.
type threadTimes struct{ ran, waited time.Duration }

// Waited returns for how much of some unused time the tree has waited for a core, since the last call. perCore is its total CPU time,
// divided by the cores that it may use. Threads that only wait for each other do not count, because they would do so on any machine.
func (w *CoreWaits) Waited(root int, perCore, unused time.Duration) (waited time.Duration) {
	before, used := w.threads, perCore-w.perCore
	w.threads, w.perCore = map[string]threadTimes{}, perCore
	walkTree(root, func(pid int) {
		paths, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid)) // The pattern is valid.
		for _, path := range paths {
			var t threadTimes
			text, _ := os.ReadFile(path) // It is empty if the thread has ended.
			if _, err := fmt.Sscan(string(text), &t.ran, &t.waited); err == nil {
				w.threads[path] = t
				usedByOthers := max(0, used-(t.ran-before[path].ran))
				waited = max(waited, t.waited-before[path].waited-usedByOthers)
			}
		}
	})
	return min(waited, unused)
}
