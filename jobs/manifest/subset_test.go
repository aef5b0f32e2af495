package manifest

import (
	"math"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	gridv1 "idlegrid/proto/grid/v1"
)

func TestDecodeSubset(t *testing.T) {
	for _, c := range []struct{ skips, want []uint64 }{
		{[]uint64{0, 0, 1}, []uint64{0, 1, 3}},
		{[]uint64{3}, []uint64{3}},
		{[]uint64{4}, nil},
		{[]uint64{2, math.MaxUint64}, nil},
	} {
		data, err := marshal(&gridv1.UnitTable{Columns: []*gridv1.UnitColumn{{Name: "a", Values: []string{"w", "x", "y", "z"}}}, Skips: c.skips})
		if err != nil {
			t.Fatal(err)
		}
		table, err := OpenTable(data)
		if (err != nil) != (c.want == nil) || err == nil && (!slices.Equal(table.Subset, c.want) || !slices.Equal(skipsOf(c.want), c.skips)) {
			t.Errorf("skips %v: %+v, %v", c.skips, table, err)
		}
	}
}

func TestStoredSubsetGuardIsNotAColumn(t *testing.T) {
	data, err := proto.Marshal(&gridv1.UnitTable{
		Columns: []*gridv1.UnitColumn{{Name: "a", Values: []string{"x", "y"}}, {Name: "(upgrade gridctl to read this job)"}},
		Skips:   skipsOf([]uint64{1}),
	})
	require(t, err)
	if table, err := OpenTable(data); err != nil || len(table.Columns) != 1 || !slices.Equal(table.Subset, []uint64{1}) {
		t.Errorf("got %+v, %v", table, err)
	}
}
