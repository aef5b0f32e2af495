// Package heapgrowth keeps a large heap from doubling between garbage collections, and returns unused memory to the system.
//
// The large heaps of agents and gridctl are lists of a job's files or units. They have few pointers, so more frequent collections
// cost little.
package heapgrowth

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const liveMetric = "/gc/heap/live:bytes"

// A heap may grow by headroom bytes between collections, but within these percentages of its live size.
const (
	headroom   = 12 << 20
	minPercent = 20
	maxPercent = 100 // Go's default
)

// The runtime may take many minutes to return the memory of a burst of work. Every releaseEvery, it is made to return all unused
// memory if that exceeds maxUnused bytes. An idle process stays below that.
const (
	releaseEvery = 30 * time.Second
	maxUnused    = 6 << 20
)

// Limit adjusts the collector after every collection and releases unused memory from now on, unless GOGC is set. It affects the
// whole process, so only a command should call it, once.
func Limit() {
	if os.Getenv("GOGC") != "" {
		return
	}
	adjustAfterCollection()
	go func() {
		for range time.Tick(releaseEvery) {
			releaseUnused()
		}
	}()
}

func releaseUnused() {
	if unusedBytes() > maxUnused {
		runtime.GC() // Pooled buffers survive one collection.
		debug.FreeOSMemory()
	}
}

// unusedBytes returns the free pages of the heap that are still resident, and the objects that did not exist or were dead at the
// last collection.
func unusedBytes() int64 {
	s := []metrics.Sample{{Name: "/memory/classes/heap/free:bytes"}, {Name: "/memory/classes/heap/objects:bytes"}, {Name: liveMetric}}
	metrics.Read(s)
	return int64(s[0].Value.Uint64()+s[1].Value.Uint64()) - int64(s[2].Value.Uint64())
}

func adjustAfterCollection() {
	// The runtime may merge a small object without pointers with others, and then never runs its cleanup.
	runtime.AddCleanup(new(*byte), func(struct{}) {
		live := []metrics.Sample{{Name: liveMetric}}
		metrics.Read(live)
		debug.SetGCPercent(percentFor(live[0].Value.Uint64()))
		adjustAfterCollection()
	}, struct{}{})
}

func percentFor(liveBytes uint64) int {
	return int(min(max(100*headroom/max(liveBytes, 1), minPercent), maxPercent))
}
