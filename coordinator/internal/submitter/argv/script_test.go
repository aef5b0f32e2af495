package argv

import (
	"testing"

	"mvdan.cc/sh/v3/syntax"
)

func TestWalkScriptStopsAtTheFirstError(t *testing.T) {
	for script, want := range map[string]string{
		"a; b\nc":          "abc",
		"a; b 'open\nc":    "a",
		"a; b $(x\nc":      "a",
		"a; b caf\xe9 \nc": "abcaf\uFFFDc",
		"# gr\xf6\xdfe\na": "a",
		"a\n<<0& \n1":      "a", // The parser yields this error twice.
	} {
		got := ""
		WalkScript(script, func(node syntax.Node) bool {
			if literal, ok := node.(*syntax.Lit); ok {
				got += literal.Value
			}
			return true
		})
		if got != want {
			t.Errorf("%q: visited %q, expected %q", script, got, want)
		}
	}
}
