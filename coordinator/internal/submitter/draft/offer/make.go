package offer

import (
	"os"
	"strings"
	"sync"

	"github.com/shirou/gopsutil/v3/process"

	"idlegrid/coordinator/internal/submitter/keyboard"
)

// maxAncestors ends the search for make, because on Windows a process may inherit the number of its parent's parent.
const maxAncestors = 32

// makeRun identifies one run of make. It is the zero value outside make.
type makeRun struct {
	Process int32 `json:"process"`
	Started int64 `json:"started"` // in milliseconds; systems reuse process numbers
	// ProcessGroup separates the commands of a shell or notebook server that make has started.
	ProcessGroup int `json:"process_group"`
}

// currentMakeRun returns the outermost make among the ancestors of this process.
var currentMakeRun = sync.OnceValue(func() (run makeRun) {
	if os.Getenv("MAKELEVEL") == "" { // make sets it.
		return makeRun{}
	}
	p := &process.Process{Pid: int32(os.Getpid())}
	for range maxAncestors {
		var err error
		if p, err = p.Parent(); err != nil { // It has none, or one of another user.
			break
		}
		name, _ := p.Name()
		if started, err := p.CreateTime(); err == nil && strings.HasSuffix(strings.TrimSuffix(strings.ToLower(name), ".exe"), "make") {
			run = makeRun{p.Pid, started, keyboard.ProcessGroup()}
		}
	}
	return run
})
