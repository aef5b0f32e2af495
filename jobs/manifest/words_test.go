package manifest

import "testing"

// The joined line is a native job's program, so its seeds and reuse keys depend on each quote.
func TestJoinWordsNeverChanges(t *testing.T) {
	for word, want := range map[string]string{
		"": "''", "a-b_c+d=e.f,g/h:i@j%": "a-b_c+d=e.f,g/h:i@j%", "a b": "'a b'", "it's": `'it'\''s'`, "${unit}": "'${unit}'", "größe": "größe", "\xe2": "\xe2",
		"a\u00a0b": "'a\u00a0b'", "“a”": "'“a”'", "a“b": "a“b", "a=‘b": "'a=‘b'", "–a": "'–a'", "1–2": "1–2", "a=–b": "a=–b",
	} {
		if got := JoinWords([]string{"x", word}); got != "x "+want {
			t.Errorf("%q: got %s, want x %s", word, got, want)
		}
	}
}
