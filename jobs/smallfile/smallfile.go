// Package smallfile reads files whose size is not under this program's control.
package smallfile

import (
	"io"
	"os"
)

// Head returns at most limit bytes from the start of a file. To detect a larger file, ask for one byte more.
func Head(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() // It is only read.
	return io.ReadAll(io.LimitReader(f, limit))
}
