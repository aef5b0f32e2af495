package benchsize

import (
	"fmt"
	"strings"
	"testing"
)

type recorder struct {
	testing.TB
	failure string
}

func (r *recorder) Fatalf(format string, args ...any) { r.failure = fmt.Sprintf(format, args...) }

func TestScale(t *testing.T) {
	for scale, want := range map[string]int{"": 100, "0.29": 29, "0.001": 1, "2.5": 250} {
		t.Setenv(scaleVariable, scale)
		if got := Scale(t, 100, Room{Memory: 0.001, Files: 0.001}); got != want {
			t.Errorf("scale %q: got %d, want %d", scale, got, want)
		}
	}
}

func TestScaleRefuses(t *testing.T) {
	for _, c := range []struct {
		scale, want string
		need        Room
	}{
		{"0", "positive number", Room{}},
		{"NaN", "positive number", Room{}},
		{"large", "positive number", Room{}},
		{"1e15", "free memory", Room{Memory: 0.001}},
		{"1e15", "GB of free", Room{Files: 0.001}},
	} {
		t.Setenv(scaleVariable, c.scale)
		r := &recorder{TB: t}
		if Scale(r, 1, c.need); !strings.Contains(r.failure, c.want) {
			t.Errorf("%+v: got %q", c, r.failure)
		}
	}
}

func TestPoolMemoryGrowsQuadratically(t *testing.T) {
	t.Setenv(scaleVariable, "1000")
	r := &recorder{TB: t}
	if ScalePool(r, 1, Room{Memory: 0.8}); !strings.Contains(r.failure, "needs 1000000.0 GB of free memory") {
		t.Errorf("got %q", r.failure)
	}
}

func TestRoomHasAMarginAndCountsFilesInMemory(t *testing.T) {
	for _, c := range []struct {
		need       Room
		fileSystem string
		fits       bool
	}{
		{Room{7, 15}, "xfs", true},
		{Room{9, 15}, "xfs", false},
		{Room{7, 17}, "xfs", false},
		{Room{3, 4}, "tmpfs", true},
		{Room{5, 4}, "tmpfs", false},
	} {
		if err := c.need.check(Room{Memory: 10, Files: 20}, c.fileSystem); (err == nil) != c.fits {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
