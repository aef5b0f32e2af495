package integrity

import (
	"context"
	"fmt"
	"time"
)

const (
	// A set within both of these limits is read after every unit.
	alwaysReadBytes = 256 << 10
	alwaysReadFiles = 16
	// alwaysCheckedFiles is the largest set whose metadata is checked after every unit.
	alwaysCheckedFiles = 1000
	// runTimePerFile spaces the checks of a larger set, so that they too stay within budgetPercent.
	runTimePerFile = 100 * time.Microsecond
	// openCost is the cost of opening a file, as the number of bytes that could be read instead.
	openCost = 32 << 10
)

// Member is a file in a Set.
type Member struct {
	*File
	Name string // for error messages
	Path string // where units read it
	Size int64
}

// Set is a group of files that are checked together, after each unit that could read them. The zero value is empty.
type Set struct {
	Members []Member

	checked   bool          // at least once
	unchecked time.Duration // running time of the units since the last check
}

// Check returns an error if it finds a file missing, unreadable or damaged. ran is the running time of the unit that has just
// used the files; the longer it is, the more is checked. With thorough set, all files are read.
func (s *Set) Check(ctx context.Context, ran time.Duration, thorough bool) error {
	s.unchecked += ran
	if n := len(s.Members); n > alwaysCheckedFiles && s.checked && !thorough && s.unchecked < time.Duration(n)*runTimePerFile {
		return nil
	}
	ran, s.unchecked, s.checked = s.unchecked, 0, true
	var bytes int64
	for _, m := range s.Members {
		bytes += m.Size
	}
	force := thorough || bytes <= alwaysReadBytes && len(s.Members) <= alwaysReadFiles
	totalCost := float64(bytes + openCost*int64(len(s.Members)))
	for _, m := range s.Members {
		share := time.Duration(float64(ran) * float64(m.Size+openCost) / totalCost)
		if err := m.check(ctx, m.Path, share, force); err != nil {
			return fmt.Errorf("%s: %w", m.Name, err)
		}
	}
	return nil
}
