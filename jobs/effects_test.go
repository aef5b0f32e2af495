package jobs

import (
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestEffectsSurviveInStandardError(t *testing.T) {
	want := Effects{Executable: []string{"a.out"}, Deleted: []string{"a\n]\"b"}, EmptyFolders: []string{"logs"}}
	for _, c := range [][2]string{{"", ""}, {"warning\n", ""}, {"warning\n", OmissionLine("a link")}} {
		got, rest := CutEffects([]byte(c[0] + EffectsLine(want.Encode()) + c[1]))
		if !reflect.DeepEqual(got, want) || string(rest) != c[0]+c[1] {
			t.Errorf("%q: got %+v and %q", c, got, rest)
		}
	}
	for _, text := range []string{"", "a]\n", EffectsLine("no JSON"), EffectsLine(want.Encode()) + "more\n"} {
		if got, rest := CutEffects([]byte(text)); !reflect.DeepEqual(got, Effects{}) || string(rest) != text {
			t.Errorf("%q: got %+v and %q", text, got, rest)
		}
	}
}

func TestLongEffectsAreCounted(t *testing.T) {
	names := slices.Repeat([]string{strings.Repeat("<", 20)}, 100)
	encoded := Effects{Executable: names, Deleted: names, EmptyFolders: names}.Encode()
	got, _ := CutEffects([]byte(EffectsLine(encoded)))
	if len(encoded) > MaxEffects || len(got.Executable) == 0 || len(got.Executable)+len(got.Deleted)+len(got.EmptyFolders)+got.More != 300 {
		t.Errorf("%d bytes: %+v", len(encoded), got)
	}
	if encoded := (Effects{}).Encode(); encoded != "" {
		t.Errorf("no effects give %q", encoded)
	}
}
