package signals

import (
	"errors"
	"fmt"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// processNames returns the plain names of all processes.
func processNames(Options) (map[string]bool, error) {
	programs, err := listSessionPrograms(time.Now())
	names := map[string]bool{}
	for _, session := range programs.Value {
		for _, name := range session {
			names[name] = true
		}
	}
	return names, err
}

// listSessionPrograms reads the kernel's process table, because the service may not open other users' processes.
func listSessionPrograms(now time.Time) (Reading[sessionPrograms], error) {
	const headroom = 64 << 10 // for processes that start between two calls
	var table []byte
	for size := uint32(8 * headroom); ; size += headroom {
		table = make([]byte, size)
		err := windows.NtQuerySystemInformation(windows.SystemProcessInformation, unsafe.Pointer(&table[0]), size, &size)
		if err == nil {
			break
		}
		if !errors.Is(err, windows.STATUS_INFO_LENGTH_MISMATCH) {
			return Reading[sessionPrograms]{}, fmt.Errorf("list processes: %w", err)
		}
	}
	programs := sessionPrograms{}
	for {
		p := (*windows.SYSTEM_PROCESS_INFORMATION)(unsafe.Pointer(&table[0]))
		programs[p.SessionID] = append(programs[p.SessionID], plain(p.ImageName.String()))
		if p.NextEntryOffset == 0 {
			return Reading[sessionPrograms]{Value: programs, At: now}, nil
		}
		table = table[p.NextEntryOffset:]
	}
}
