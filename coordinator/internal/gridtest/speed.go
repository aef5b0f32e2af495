package gridtest

import (
	"cmp"
	"hash/crc32"
	"math/rand/v2"
	"time"

	"idlegrid/agent/executor"
)

// SlowDown makes the processor slower by a factor, as overheating does. The grid's Work must lengthen the units accordingly.
func (m *Machine) SlowDown(factor int) { m.slowdown.Store(int64(factor)) }

// speedometer measures the machine as a real agent does. Each measurement has a lasting error of up to a tenth. Any round may take up to
// three times as long, as on a busy laptop, and one in ten is preempted.
func (m *Machine) speedometer() *executor.Speedometer {
	random := rand.New(rand.NewPCG(uint64(crc32.ChecksumIEEE([]byte(m.IP))), 0))
	fastest := float64(500*time.Microsecond) / cmp.Or(m.Speed, 1) * (0.95 + random.Float64()/10)
	return &executor.Speedometer{TimeRound: func() time.Duration {
		round := time.Duration(fastest*(1+2*random.Float64()*random.Float64())) * time.Duration(max(1, m.slowdown.Load()))
		if random.IntN(10) == 0 {
			round += 20 * time.Millisecond
		}
		return round
	}}
}

// usage is the measurement of a unit that has run for some time, and blocks at another. Other programs take up to a tenth of its time.
func (r *runner) usage(ran, blocksAt time.Duration) executor.Usage {
	if ran > blocksAt {
		return executor.Usage{CPU: blocksAt}
	}
	waited := rand.N(executor.MeterInterval / 10)
	return executor.Usage{CPU: ran, Lost: waited + r.speed.Lost(executor.MeterInterval-waited)}
}
