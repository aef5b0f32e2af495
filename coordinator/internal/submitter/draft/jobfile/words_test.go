package jobfile

import (
	"slices"
	"strings"
	"testing"

	"idlegrid/jobs/manifest"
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
		if got, err := splitWords(manifest.JoinWords(want)); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q, %v; expected %q", got, err, want)
		}
	})
}
