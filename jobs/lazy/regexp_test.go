package lazy

import "testing"

func TestRegexpCompilesOnceAndOnlyWhenUsed(t *testing.T) {
	Regexp(`(`) // Compiling this would panic.
	digits := Regexp(`\d+`)
	if first := digits(); first != digits() || first.FindString("a12") != "12" {
		t.Errorf("got %v at %p, and then %p", first, first, digits())
	}
}
