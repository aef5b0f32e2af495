//go:build linux || windows

package power

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"idlegrid/jobs/await"

	"github.com/shirou/gopsutil/v3/common"
	"github.com/shirou/gopsutil/v3/net"
)

const (
	// trafficSample is how long Suspend measures throughput. It also gives the Keeper time to release the agent's own lock.
	trafficSample = 5 * time.Second
	// The rates, in bytes per second, are meant to be above logging and gossip, and below a backup over a slow uplink.
	maxIdleDiskRate    = 1 << 20
	maxIdleNetworkRate = 100 << 10
)

// traffic holds the bytes that each device has moved. Devices are not added up, because partitions, bridges and tunnels count the
// same bytes again.
type traffic struct {
	disks, adapters map[string]uint64
	asleep          time.Duration
}

// checkNoTraffic returns ErrInUse if a program, such as a backup, moves much data during the next trafficSample.
func checkNoTraffic(ctx context.Context, read func(context.Context) (traffic, error)) error {
	start := time.Now()
	before, err := read(ctx)
	if err != nil {
		return err
	}
	if !await.Sleep(ctx, trafficSample) {
		return ctx.Err()
	}
	after, err := read(ctx)
	switch seconds := time.Since(start).Seconds(); {
	case err != nil:
		return err
	case after.asleep-before.asleep > time.Second: // The owner may have woken the PC, and the caller may not know that yet.
		return ErrInUse
	case largestRise(before.disks, after.disks) > maxIdleDiskRate*seconds,
		largestRise(before.adapters, after.adapters) > maxIdleNetworkRate*seconds:
		return fmt.Errorf("%w: a disk or the network is busy", ErrInUse)
	}
	return nil
}

// largestRise ignores counters that are new or were reset.
func largestRise(before, after map[string]uint64) (rise float64) {
	for name, old := range before {
		rise = max(rise, float64(after[name])-float64(old))
	}
	return rise
}

func (s System) readTraffic(ctx context.Context) (traffic, error) {
	if s.Root != "" {
		ctx = context.WithValue(ctx, common.EnvKey, common.EnvMap{common.HostProcEnvKey: filepath.Join(s.Root, "proc")})
	}
	disks, err := diskCounters(ctx)
	if err != nil {
		return traffic{}, fmt.Errorf("read the disk counters: %w", err)
	}
	adapters, err := net.IOCountersWithContext(ctx, true)
	if err != nil && (s.Root == "" || !errors.Is(err, fs.ErrNotExist)) { // A test's machine need not have a network.
		return traffic{}, fmt.Errorf("read the network counters: %w", err)
	}
	t := traffic{disks: map[string]uint64{}, adapters: map[string]uint64{}}
	for name, d := range disks {
		t.disks[name] = d.ReadBytes + d.WriteBytes
	}
	for _, a := range adapters {
		t.adapters[a.Name] = a.BytesRecv + a.BytesSent
	}
	delete(t.adapters, "lo")
	t.asleep, err = s.TimeAsleep()
	return t, err
}
