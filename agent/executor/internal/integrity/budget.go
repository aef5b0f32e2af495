package integrity

import (
	"sync"
	"time"
)

// budgetPercent is the share of the units' running time that one kind of check may take. More would slow short units with large
// inputs. Less would let more units finish between silent damage and the next check.
const budgetPercent = 3

// Budget spaces out a check that is too expensive to follow every short unit. The zero value is ready for use, and its first
// check is due at once. It is safe for concurrent use.
type Budget struct {
	mu     sync.Mutex
	credit time.Duration // earned since the last check was due
	cost   time.Duration // of the last check
}

// Due adds the running time of a unit, and reports whether the units have now earned another check.
func (b *Budget) Due(ran time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.credit += ran * budgetPercent / 100; b.credit < b.cost {
		return false
	}
	b.credit = 0
	return true
}

// Spend runs the check and measures its cost.
func (b *Budget) Spend(check func() error) error {
	start := time.Now()
	err := check()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.cost = time.Since(start)
	return err
}
