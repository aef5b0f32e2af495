package sheet

import (
	"bytes"
	"encoding/csv"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestBlocksOfAnyTableHoldItsRecords(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cell := rapid.StringOf(rapid.SampledFrom([]rune("a \",;\t|\\\n")))
		rows := rapid.SliceOfN(rapid.SliceOfN(cell, 2, 2), 1, 30).Draw(t, "rows")
		var text bytes.Buffer
		w := csv.NewWriter(&text)
		w.Comma = rapid.SampledFrom([]rune(fieldSeparators)).Draw(t, "separator")
		if err := w.WriteAll(rows); err != nil {
			t.Fatal(err)
		}
		s := Splitter{Size: rapid.Int64Range(1, 100).Draw(t, "size"), lineEnd: '\n', quotes: true, strict: true}
		c, err := s.cut(bytes.NewReader(text.Bytes()))
		if err != nil {
			t.Fatal(err)
		}
		var got [][]string
		for i, end := range c.blocks {
			r := csv.NewReader(bytes.NewReader(text.Bytes()[slices.Concat([]int64{0}, c.blocks)[i]:end]))
			r.Comma = w.Comma
			records, err := r.ReadAll()
			if got = append(got, records...); err != nil {
				t.Fatal(err)
			}
		}
		if !reflect.DeepEqual(got, rows) {
			t.Fatalf("got %q", got)
		}
	})
}

func FuzzSplit(f *testing.F) {
	f.Add("a,\"b\nc\"\n1,2", uint8(3), uint8(1))
	f.Fuzz(func(t *testing.T, text string, size, header uint8) {
		c, err := Splitter{Size: int64(size) + 1, Header: int(header % 3), lineEnd: '\n', quotes: true}.cut(strings.NewReader(text))
		ends := append([]int64{c.header}, c.blocks...)
		if err == nil && (!slices.IsSorted(ends) || len(slices.Compact(slices.Clone(ends))) != len(ends) || ends[len(ends)-1] != int64(len(text))) {
			t.Errorf("%+v does not cover %d bytes", c, len(text))
		}
	})
}
