// Package textfile decodes text as Notepad, Excel and PowerShell save it. A byte-order mark selects UTF-8 or UTF-16, and is removed.
// Bytes without a mark stay as they are, so a caller that needs valid UTF-8 must check for it.
package textfile

import (
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// NewReader decodes a stream.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// Decode decodes a whole file. Damaged UTF-16 becomes U+FFFD.
func Decode[T string | []byte](data T) T {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), []byte(data)) // These decoders return no errors.
	return T(text)
}
