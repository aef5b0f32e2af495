package folders

import (
	"maps"
	"slices"
	"testing"
)

func TestAddWithParents(t *testing.T) {
	set := map[string]bool{}
	for _, dir := range []string{".", "", "a/b/c", "a/d", "e"} {
		AddWithParents(set, dir)
	}
	if got := slices.Sorted(maps.Keys(set)); !slices.Equal(got, []string{"a", "a/b", "a/b/c", "a/d", "e"}) {
		t.Errorf("the set has %q", got)
	}
}

func TestIsInside(t *testing.T) {
	for name, want := range map[string]bool{"a/b": true, "a/b/c.txt": true, "a": false, "a/bc": false, "/a/b": false, ".": false} {
		if got := IsInside(name, map[string]bool{"a/b": true}); got != want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
