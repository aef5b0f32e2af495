package policy

import (
	"cmp"
	"slices"
)

// Each function in this file combines two values of a key into one that allows only what both allow.

func lower[T cmp.Ordered](a, b T) T { return min(a, b) }

func higher[T cmp.Ordered](a, b T) T { return max(a, b) }

func both(a, b bool) bool { return a && b }

// cooler returns the lower temperature limit. Zero means no limit.
func cooler(a, b float64) float64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// union combines two lists of things that block work.
func union(a, b []string) []string {
	items := slices.Clone(a)
	for _, item := range b {
		if !slices.Contains(items, item) {
			items = append(items, item)
		}
	}
	return items
}

// fewerCores combines two amounts as read from files. A number and a percentage cannot be compared without knowing the
// machine, so the result keeps both.
func fewerCores(a, b Amount) Amount {
	if a.Percent == b.Percent {
		return Amount{N: min(a.N, b.N), Percent: a.Percent}
	}
	share, count := a, b
	if b.Percent {
		share, count = b, a
	}
	switch {
	case a.N == 0:
		return a
	case b.N == 0:
		return b
	case share.N == 100:
		return count
	}
	return Amount{N: share.N, Percent: true, AtMost: count.N}
}

// commonHours returns the times that are open in both a and b.
func commonHours(a, b Hours) Hours {
	for weekday := range a.Days {
		switch {
		case !b.set[weekday]:
		case !a.set[weekday]:
			a.Days[weekday], a.set[weekday] = b.Days[weekday], true
		default:
			a.Days[weekday] = commonSpans(a.Days[weekday], b.Days[weekday])
		}
	}
	return a
}

func commonSpans(a, b []Span) []Span {
	var common []Span
	for _, x := range a {
		for _, y := range b {
			if overlap := (Span{From: max(x.From, y.From), To: min(x.To, y.To)}); overlap.From < overlap.To {
				common = append(common, overlap)
			}
		}
	}
	slices.SortFunc(common, func(x, y Span) int { return cmp.Compare(x.From, y.From) })
	return common
}
