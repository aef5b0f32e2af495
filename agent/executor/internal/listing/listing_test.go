package listing

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"testing"
)

var orderedNames = []string{
	"10", "9", "A", "a", "a b", "a.txt", "ab", "a_b", "B", "ss", "z", "_", "~", "µ", "äa", "Äb", "ß", "ÿ", "яа", "Яб", "日", "😀", "😁", "ａ", "Ｂ",
}

// The order must not change with Go's version of Unicode, because a pool mixes agents of several releases.
func TestCapitalsAreThoseOfNTFS(t *testing.T) {
	// The SHA-256 of the file $UpCase on a volume made by mkntfs.
	const want = "41c26bc7a12bdaeb26025c93118697c7e3ef81ee048b00fe5cce2a472e0e0742"
	var table []byte
	for c := range rune(1 << 16) {
		table = binary.LittleEndian.AppendUint16(table, uint16(capital(c)))
	}
	if got := fmt.Sprintf("%x", sha256.Sum256(table)); got != want {
		t.Errorf("the table has the digest %s; exclude Unicode's new letters from foldedRanges", got)
	}
}
