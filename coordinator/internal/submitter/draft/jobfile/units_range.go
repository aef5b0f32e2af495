package jobfile

import (
	"fmt"
	"math/big"

	"idlegrid/jobs/lazy"
	"idlegrid/jobs/yamlfile"
)

// maxRange bounds the values of one range.
const maxRange = 1_000_000

var decimalNumber = lazy.Regexp(`^[-+]?(\d{1,20}(\.\d{0,20})?|\.\d{1,20})([eE][-+]?\d{1,2})?$`)

// numberRange is count numbers. The arithmetic is exact, so three steps of 0.1 are 0.3.
type numberRange struct {
	from, step *big.Rat
	count      uint64
}

func (r *numberRange) expand() []string {
	values, next := make([]string, r.count), new(big.Rat).Set(r.from)
	for i := range values {
		digits, _ := next.FloatPrec() // Sums of decimals are always exact.
		values[i] = next.FloatString(digits)
		next.Add(next, r.step)
	}
	return values
}

// numberRange reads {from, to, step}, both ends included. It returns nil after a problem.
func (l *unitLoader) numberRange(f yamlfile.Field) *numberRange {
	fields, ok := l.Fields(f, []string{"from", "to", "step"})
	if !ok {
		return nil
	}
	if !fields["from"].Present() || !fields["to"].Present() {
		l.Wrong(f, "needs from and to", "write {from: 0, to: 1, step: 0.1}")
		return nil
	}
	from, to, step := l.exactNumber(fields["from"]), l.exactNumber(fields["to"]), big.NewRat(1, 1)
	if fields["step"].Present() {
		step = l.exactNumber(fields["step"])
	}
	if from == nil || to == nil || step == nil {
		return nil
	}
	steps := new(big.Rat).Sub(to, from)
	switch {
	case !fields["step"].Present() && !steps.IsInt():
		l.Wrong(f, "needs a step", "write {from: 0, to: 0.5, step: 0.1}")
		return nil
	case step.Sign() == 0 || steps.Quo(steps, step).Sign() < 0:
		l.Wrong(f, "never reaches to", "use a positive step to count up, and a negative one to count down")
		return nil
	case steps.Cmp(big.NewRat(maxRange, 1)) >= 0:
		l.Wrong(f, fmt.Sprintf("has more than %d values, which is the limit", maxRange), "use a larger step")
		return nil
	}
	return &numberRange{from: from, step: step, count: new(big.Int).Quo(steps.Num(), steps.Denom()).Uint64() + 1}
}

// exactNumber reads a decimal number. It returns nil after a problem.
func (l *unitLoader) exactNumber(f yamlfile.Field) *big.Rat {
	text, ok := l.Text(f)
	if !ok {
		return nil
	}
	if decimalNumber().MatchString(text) {
		if n, ok := new(big.Rat).SetString(text); ok {
			return n
		}
	}
	l.Wrong(f, "is "+yamlfile.Describe(f.Node)+", expected a number such as 10, 0.25 or 1e-3", "")
	return nil
}
