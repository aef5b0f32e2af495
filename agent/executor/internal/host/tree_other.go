//go:build !linux && !windows

package host

import (
	"fmt"
	"os"
	"runtime"
)

// JoinTree refuses: this system cannot supervise a tree of processes.
func (g *Group) JoinTree(*os.Process, TreeLimits) (Tree, error) {
	return nil, fmt.Errorf("process trees are not supported on %s", runtime.GOOS)
}
