// Package benchsize sets the size of large tests and benchmarks, so that they cannot exhaust a machine. It is for tests only.
//
// By default, each stays below 4 GiB of memory, including files in memory, and 10 GB of disk. The variable BENCH_SCALE
// multiplies the sizes.
package benchsize

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"strconv"
	"testing"

	"github.com/shirou/gopsutil/v3/disk"
	"github.com/shirou/gopsutil/v3/mem"
)

const scaleVariable = "BENCH_SCALE"

// Room is an amount of memory and of temporary files, in GB (10⁹ bytes).
type Room struct{ Memory, Files float64 }

// Scale returns size multiplied by BENCH_SCALE, and at least 1. need is the test's peak use at the default size, and is assumed
// to grow in proportion. Scale fails the test if it is enlarged and the machine lacks the room, so call it first.
func Scale(t testing.TB, size int, need Room) int {
	t.Helper()
	return scaleSize(t, size, func(scale float64) Room { return Room{need.Memory * scale, need.Files * scale} })
}

// ScalePool is Scale for a number of agents in one process. Each tracks all others, so their memory grows quadratically.
func ScalePool(t testing.TB, agents int, need Room) int {
	t.Helper()
	return scaleSize(t, agents, func(scale float64) Room { return Room{need.Memory * scale * scale, need.Files * scale} })
}

func scaleSize(t testing.TB, size int, need func(scale float64) Room) int {
	t.Helper()
	text := cmp.Or(os.Getenv(scaleVariable), "1")
	scale, err := strconv.ParseFloat(text, 64)
	if err != nil || math.IsNaN(scale) || scale <= 0 {
		err = errors.New("expected a positive number")
	} else if scale > 1 {
		err = need(scale).checkMachine()
	}
	if err != nil {
		t.Fatalf("%s=%s: %v", scaleVariable, text, err)
	}
	return max(1, int(math.Round(float64(size)*scale)))
}

func (r Room) checkMachine() error {
	memory, memoryErr := mem.VirtualMemory()
	files, filesErr := disk.Usage(os.TempDir())
	if err := errors.Join(memoryErr, filesErr); err != nil {
		return fmt.Errorf("measure the free memory and disk: %w", err)
	}
	return r.check(Room{float64(memory.Available) / 1e9, float64(files.Free) / 1e9}, files.Fstype)
}

// check returns an error unless r fits into the free room, with temporary files on the given type of file system.
func (r Room) check(free Room, fileSystem string) error {
	const usable = 0.8 // The rest is for other programs, and for errors in the estimate.
	if fileSystem == "tmpfs" {
		r.Memory += r.Files
	}
	if want := r.Memory / usable; want > free.Memory {
		return fmt.Errorf("needs %.1f GB of free memory, found %.1f", want, free.Memory)
	}
	if want := r.Files / usable; want > free.Files {
		return fmt.Errorf("needs %.1f GB of free space in %s, found %.1f", want, os.TempDir(), free.Files)
	}
	return nil
}
