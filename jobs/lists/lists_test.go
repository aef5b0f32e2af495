package lists

import (
	"fmt"
	"maps"
	"slices"
	"testing"
)

func TestSet(t *testing.T) {
	if got := Set([]string{"a", "b", "a"}); !maps.Equal(got, map[string]bool{"a": true, "b": true}) {
		t.Errorf("got %v", got)
	}
}

func TestGroups(t *testing.T) {
	for want, list := range map[string][]int{
		"":                         nil,
		"0:[1] ":                   {1},
		"0:[1 2] 1:[11 12] 0:[3] ": {1, 2, 11, 12, 3},
	} {
		groups := Groups(list, func(n *int) int { return *n / 10 })
		for range groups {
			break // A second iteration starts at the beginning.
		}
		got := ""
		for key, group := range groups {
			got += fmt.Sprintf("%d:%v ", key, group)
			if cap(group) != len(group) {
				t.Errorf("an append to %v would overwrite the next group", group)
			}
		}
		if got != want {
			t.Errorf("%v: got %q, want %q", list, got, want)
		}
	}
}

func TestTrueFirst(t *testing.T) {
	list := []bool{false, true, false, true}
	if slices.SortFunc(list, TrueFirst); !slices.Equal(list, []bool{true, true, false, false}) || TrueFirst(true, true) != 0 {
		t.Errorf("got %v, and %d for equal items", list, TrueFirst(true, true))
	}
}
