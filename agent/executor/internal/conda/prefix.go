package conda

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
)

const replaceBuffer = 64 << 10

// placeholder is the build-time prefix that a file contains.
type placeholder struct {
	text   string
	binary bool
}

// replace copies src to dst with prefix in place of the placeholder. In a binary file it pads the end of each affected
// C string with NULs, so that no offset changes. It streams, because libraries can be hundreds of megabytes.
func (p placeholder) replace(dst io.Writer, src io.Reader, prefix string) error {
	if p.text == "" || len(p.text) > replaceBuffer/2 || p.binary && len(prefix) > len(p.text) {
		return fmt.Errorf("cannot replace a placeholder of %d bytes by %s", len(p.text), prefix)
	}
	pattern := []byte(p.text)
	pieces := bufio.NewScanner(src)
	pieces.Buffer(make([]byte, replaceBuffer), replaceBuffer)
	pieces.Split(splitAround(pattern))
	padding := 0
	for pieces.Scan() {
		piece := pieces.Bytes()
		if bytes.Equal(piece, pattern) {
			piece = []byte(prefix)
			if p.binary {
				padding += len(pattern) - len(prefix)
			}
		} else if end := bytes.IndexByte(piece, 0); padding > 0 && end >= 0 {
			piece, padding = bytes.Join([][]byte{piece[:end], piece[end:]}, make([]byte, padding)), 0
		}
		if _, err := dst.Write(piece); err != nil {
			return err
		}
	}
	_, err := dst.Write(make([]byte, padding))
	return errors.Join(pieces.Err(), err)
}

// splitAround yields each occurrence of pattern as its own token, and the bytes between occurrences in any pieces.
func splitAround(pattern []byte) bufio.SplitFunc {
	return func(data []byte, atEOF bool) (int, []byte, error) {
		n := bytes.Index(data, pattern)
		switch {
		case n == 0:
			n = len(pattern)
		case n < 0 && atEOF:
			n = len(data)
		case n < 0:
			n = len(data) - len(pattern) + 1 // The rest may be the start of an occurrence.
		}
		if n <= 0 {
			return 0, nil, nil
		}
		return n, data[:n], nil
	}
}
