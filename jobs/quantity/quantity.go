// Package quantity parses sizes, rates, durations and counts as people write them in files and flags.
//
// It accepts any common spelling that has one meaning. For an ambiguous one, such as 1:30 or 1,000, the error has a
// hint (see jobs.HintOf) that spells out the alternatives. All errors have the kind jobs.Invalid.
package quantity

import (
	"math/big"
	"strings"

	"idlegrid/jobs"
	"idlegrid/jobs/lazy"
)

// numberPattern is bounded so that no input makes the arithmetic slow.
const numberPattern = `(?:\d[\d_]{0,30}(?:[.,]\d{1,20})?|\.\d{1,20})(?:[eE][+-]?\d{1,2})?`

var (
	number = lazy.Regexp(`^` + numberPattern + `$`)
	// groupedOrDecimal matches numbers whose separator marks thousands in some countries and decimals in others.
	groupedOrDecimal = lazy.Regexp(`^([1-9]\d{0,2})([.,])(\d{3})$`)
	grouped          = lazy.Regexp(`^[1-9]\d{0,2}(?:(?:,\d{3}){2,}|(?:\.\d{3}){2,}|(?:[ ']\d{3})+)$`)
)

// ParseCount parses a non-negative whole number, such as 1000, 1_000, 1e3 or 1,000,000.
func ParseCount(text string) (uint64, error) {
	text = strings.TrimPrefix(normalizeSpaces(text), "+")
	if m := groupedOrDecimal().FindStringSubmatch(text); m != nil {
		return 0, jobs.WithHint(expected("a whole number"), "write %s without a separator", m[1]+m[3])
	}
	if grouped().MatchString(text) {
		text = strings.NewReplacer(",", "", ".", "", " ", "", "'", "").Replace(text)
	}
	n, err := parseNumber(text)
	if err != nil || !n.IsInt() || !n.Num().IsUint64() || strings.Contains(text, ",") {
		return 0, expected("a whole number")
	}
	return n.Num().Uint64(), nil
}

// ParseDecimal parses a number with a decimal point or comma, such as 0.3, 0,3 or -3e-1.
func ParseDecimal(text string) (float64, error) {
	text, negative := strings.CutPrefix(strings.TrimPrefix(normalizeSpaces(text), "+"), "-")
	n, err := parseNumber(strings.TrimSuffix(text, "."))
	if err != nil {
		return 0, err
	}
	if negative {
		n.Neg(n)
	}
	f, _ := n.Float64() // The nearest value is wanted.
	return f, nil
}

func parseNumber(text string) (*big.Rat, error) {
	if m := groupedOrDecimal().FindStringSubmatch(text); m != nil && m[2] == "," {
		return nil, ambiguous(m[1]+m[3], m[1]+"."+m[3])
	}
	if number().MatchString(text) {
		if n, ok := new(big.Rat).SetString(strings.NewReplacer("_", "", ",", ".").Replace(text)); ok {
			return n, nil
		}
	}
	return nil, expected("a number")
}

// scale multiplies a number by its unit and rounds up, so that no positive amount becomes zero.
func scale(text string, unit int64) (int64, error) {
	n, err := parseNumber(text)
	if err != nil {
		return 0, err
	}
	n.Mul(n, big.NewRat(unit, 1))
	whole := new(big.Int).Quo(n.Num(), n.Denom())
	if !n.IsInt() {
		whole.Add(whole, big.NewInt(1))
	}
	if !whole.IsInt64() {
		return 0, errTooLarge
	}
	return whole.Int64(), nil
}

var errTooLarge = expected("a smaller value")

// normalizeSpaces also replaces the no-break spaces of text copied from a web page.
func normalizeSpaces(text string) string { return strings.Join(strings.Fields(text), " ") }

func expected(what string) error { return jobs.Errorf(jobs.Invalid, "expected %s", what) }

func ambiguous(one, other string) error {
	return jobs.WithHint(jobs.Errorf(jobs.Invalid, "it could mean %s or %s", one, other), "write %s or %s, whichever you mean", one, other)
}
