//go:build !windows

package parallel

import (
	"fmt"
	"os"
	"strings"
)

// CurrentCaller describes the shell that has started this process.
func CurrentCaller() (Caller, error) {
	name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", os.Getppid())) // Without /proc, the shell is unknown.
	return Caller{Shell: strings.TrimSpace(string(name))}, nil
}
