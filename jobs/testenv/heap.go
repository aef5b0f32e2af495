package testenv

import "runtime"

// LiveHeap returns the bytes of the process's reachable objects. A test that uses it must not be parallel.
func LiveHeap() int64 {
	runtime.GC()
	runtime.GC() // The first only moves the contents of each sync.Pool aside.
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}
