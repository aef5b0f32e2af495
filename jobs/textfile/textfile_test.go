package textfile

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestDecode(t *testing.T) {
	for _, c := range []struct{ name, data, want string }{
		{"empty", "", ""},
		{"one byte", "a", "a"},
		{"UTF-8", "aü\r\n", "aü\r\n"},
		{"UTF-8 with a mark", "\xef\xbb\xbfaü", "aü"},
		{"only a mark", "\xef\xbb\xbf", ""},
		{"half a mark", "\xef\xbb", "\xef\xbb"},
		{"a code page", "a\xfc", "a\xfc"},
		{"a code page after a mark", "\xef\xbb\xbfa\xfc", "a\xfc"},
		{"little-endian UTF-16", "\xff\xfea\x00\xfc\x00", "aü"},
		{"big-endian UTF-16", "\xfe\xff\x00a\x00\xfc", "aü"},
		{"truncated UTF-16", "\xff\xfea\x00b", "a\uFFFD"},
	} {
		streamed, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(c.data))))
		if got := Decode(c.data); got != c.want || string(streamed) != c.want || err != nil {
			t.Errorf("%s: decoded %q, streamed %q (%v), want %q", c.name, got, streamed, err, c.want)
		}
	}
}
