//go:build !linux

package host

import "os"

// GrowPipe does nothing, because only Linux can resize a pipe.
func GrowPipe(*os.File, int) {}
