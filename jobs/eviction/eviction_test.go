package eviction

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestChoose(t *testing.T) {
	type list = []Candidate[string]
	unit := func(name string, memory uint64, hours int) Candidate[string] {
		return Candidate[string]{Process: name, Memory: memory, Unsaved: time.Duration(hours) * time.Hour}
	}
	for name, c := range map[string]struct {
		candidates list
		limit      uint64
		want       string
	}{
		"all fit":                        {list{unit("a", 5, 1), unit("b", 5, 1)}, 10, ""},
		"nothing fits":                   {list{unit("a", 5, 1), unit("b", 5, 0)}, 0, "ab"},
		"the least work":                 {list{unit("a", 6, 7), unit("b", 5, 1)}, 6, "b"},
		"one large for several small":    {list{unit("a", 2, 2), unit("b", 2, 2), unit("c", 4, 3)}, 4, "c"},
		"a small one for a small excess": {list{unit("a", 80, 4), unit("b", 10, 1)}, 85, "b"},
		"a later choice suffices":        {list{unit("a", 2, 1), unit("b", 10, 9)}, 5, "b"},
		"the further one is spared":      {list{unit("a", 2, 1), unit("b", 2, 2), unit("c", 10, 90)}, 3, "ac"},
		"idle before a saved unit":       {list{unit("a", 9, 0), {Process: "b", Memory: 1, Idle: true}}, 9, "b"},
		"the largest among equals":       {list{unit("a", 1, 0), unit("b", 9, 0)}, 9, "b"},
		"no memory to free":              {list{unit("a", 0, 0), unit("b", 9, 1)}, 0, "b"},
	} {
		got := Choose(c.candidates, c.limit)
		if slices.Sort(got); strings.Join(got, "") != c.want {
			t.Errorf("%s: chose %v, want %q", name, got, c.want)
		}
	}
}

func TestChooseFreesEnoughAndEndsNothingNeedlessly(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 1000 {
		candidates, limit, used := make([]Candidate[int], random.IntN(10)), random.Uint64N(400), uint64(0)
		for i := range candidates {
			candidates[i] = Candidate[int]{i, random.Uint64N(100), time.Duration(random.IntN(9)) * time.Hour, random.IntN(5) == 0}
			used += candidates[i].Memory
		}
		evicted := Choose(candidates, limit)
		for _, i := range evicted {
			used -= candidates[i].Memory
		}
		if used > limit || slices.ContainsFunc(evicted, func(i int) bool { return used+candidates[i].Memory <= limit }) {
			t.Fatalf("chose %v of %v for a limit of %d", evicted, candidates, limit)
		}
	}
}
