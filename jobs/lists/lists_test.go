package lists

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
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

func TestMap(t *testing.T) {
	if got := Map([]int{2, 1}, strconv.Itoa); !slices.Equal(got, []string{"2", "1"}) {
		t.Errorf("got %q", got)
	}
	if got := Map([]int{}, strconv.Itoa); got != nil {
		t.Errorf("an empty list gives %#v, want nil", got)
	}
}

func TestTryMapStopsAtTheFirstError(t *testing.T) {
	if got, err := TryMap([]string{"2", "1"}, strconv.Atoi); err != nil || !slices.Equal(got, []int{2, 1}) {
		t.Errorf("got %v, %v", got, err)
	}
	if got, err := TryMap([]string{"2", "x", "99999999999999999999"}, strconv.Atoi); got != nil || !errors.Is(err, strconv.ErrSyntax) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestSearches(t *testing.T) {
	list, isEven := []int{1, 4, 3, 2}, func(n int) bool { return n%2 == 0 }
	if got := Filter(list, isEven); !slices.Equal(got, []int{4, 2}) || list[0] != 1 {
		t.Errorf("Filter gives %v and leaves %v", got, list)
	}
	if got := Count(list, isEven); got != 2 {
		t.Errorf("Count gives %d", got)
	}
	if got, found := Find(list, isEven); got != 4 || !found {
		t.Errorf("Find gives %d, %t", got, found)
	}
	if got, found := Find(list[:1], isEven); got != 0 || found {
		t.Errorf("without a match, Find gives %d, %t", got, found)
	}
}

func TestUniqueKeepsTheFirstOfEach(t *testing.T) {
	if got := Unique([]int{3, 1, 3, 2, 1}); !slices.Equal(got, []int{3, 1, 2}) {
		t.Errorf("got %v", got)
	}
}
