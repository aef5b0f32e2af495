package signals

import (
	"errors"
	"time"
)

// memory tells what is left, and whether somebody waits for it.
type memory struct{ o Options }

func newMemory(o Options) *memory { return &memory{o} }

func (m *memory) read(now time.Time) (Reading[Memory], error) {
	v, err := virtualMemory(m.o)
	if err != nil {
		return Reading[Memory]{}, err
	}
	if v.Total == 0 {
		return Reading[Memory]{}, errors.New("the system tells no memory")
	}
	reading := Reading[Memory]{At: now, Value: Memory{Total: int64(v.Total), Available: int64(v.Available)}}
	if p, ok := pressureOf(m.o.Root, "memory"); ok {
		reading.Value.Pressure = p.share
	}
	return reading, nil
}
