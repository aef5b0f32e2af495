package web

import (
	"fmt"
	"math"
	"strings"
	"time"
	"unicode"

	"idlegrid/agent/program"
	"idlegrid/coordinator/internal/costs"
	"idlegrid/coordinator/internal/wording"
)

// cpu is CPU time for people.
func cpu(d time.Duration) string {
	if d > 0 && d < 10*time.Second {
		return d.Round(10 * time.Millisecond).String()
	}
	return program.For(d)
}

// counted is a number with its noun.
func counted(n any, noun string) (string, error) {
	var count uint64
	switch n := n.(type) {
	case int:
		count = uint64(max(0, n))
	case uint32:
		count = uint64(n)
	case uint64:
		count = n
	default:
		return "", fmt.Errorf("%T is no count", n)
	}
	_, noun, _ = strings.Cut(program.Count(count, noun), " ")
	return number(count) + " " + noun, nil
}

// number is a number with spaces between its thousands.
func number(n uint64) string { return groupDigits(fmt.Sprint(n)) }

// groupDigits puts narrow spaces between the thousands of a formatted number.
func groupDigits(text string) string {
	whole, _, _ := strings.Cut(text, ".")
	for i := len(whole) - 3; i > 0 && unicode.IsDigit(rune(text[i-1])); i -= 3 {
		text = text[:i] + "\u202f" + text[i:]
	}
	return text
}

// amount formats hours, energy and money with the rounding of gridctl savings.
func amount(n float64) string { return groupDigits(wording.Amount(n)) }

func hours(us uint64) string { return amount(costs.Hours(us)) }

// briefHours fits into a cell of the heat map.
func briefHours(us uint64) string {
	switch h := costs.Hours(us); {
	case us == 0:
		return "0"
	case h < 9.995:
		return hours(us)
	default:
		return number(uint64(math.Round(h)))
	}
}

// share is a part of a whole, with the rounding of gridctl savings.
func share(part, whole uint64) string {
	if whole == 0 {
		return "–"
	}
	return wording.Percent(float64(part) / float64(whole))
}

// percentOfUnits is a job's progress. It is never rounded to none or all of the units.
func percentOfUnits(part, units uint64) string {
	if part > 0 && 100*part < units {
		return "<1 %"
	}
	return fmt.Sprint(100*part/units, " %")
}

// lead says how far a clock is ahead of others'.
func lead(d time.Duration) string {
	switch d = d.Round(100 * time.Millisecond); {
	case d > 0:
		return d.String() + " ahead of others"
	case d < 0:
		return (-d).String() + " behind others"
	}
	return "in step with others"
}
