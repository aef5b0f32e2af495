package manifest

import (
	"slices"
	"strings"
	"testing"
)

// FuzzWords: splitting any text terminates, and splitting undoes joining.
func FuzzWords(f *testing.F) {
	f.Add("a\x00\x00it's ${a b}\x00\\\n\"|")
	f.Add("a\u00a0b\x00“c”\x00–d\x00e=‘f’\x00\xe2")
	f.Fuzz(func(t *testing.T, text string) {
		if words, err := splitWords(text); err != nil && words != nil {
			t.Errorf("%q and %v", words, err)
		}
		want := strings.Split(text, "\x00")
		if got, err := splitWords(JoinWords(want)); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q, %v; expected %q", got, err, want)
		}
	})
}

// FuzzDecodeTable: every unit of a table that decodes has a value in each column.
func FuzzDecodeTable(f *testing.F) {
	seed, err := (&Table{Product: true, Columns: []Column{{"a", []string{"1", "2"}}}, Inputs: []string{"${a}"}}).Encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, data []byte) {
		if table, err := DecodeTable(data); err == nil && table.Check(&Manifest{}) == nil && len(table.Row(table.Units()-1)) != len(table.Columns) {
			t.Errorf("the last unit of %v lacks values", table)
		}
	})
}
