package jobs

import "testing"

func TestOmissionIn(t *testing.T) {
	line := OmissionLine(`not returned: "a[1].txt"`)
	for stderr, want := range map[string]string{
		line: `not returned: "a[1].txt"`, "warning\n" + line: `not returned: "a[1].txt"`, line + "more\n": "", "[done]\n": "", "": "",
	} {
		if got := OmissionIn([]byte(stderr)); got != want {
			t.Errorf("%q: got %q, want %q", stderr, got, want)
		}
	}
}
