package keyboard

import (
	"context"
	"io"
	"os"
	"unsafe"

	"golang.org/x/sys/windows"
)

var (
	kernel32         = windows.NewLazySystemDLL("kernel32.dll")
	peekConsoleInput = kernel32.NewProc("PeekConsoleInputW")
	readConsoleInput = kernel32.NewProc("ReadConsoleInputW")
)

// inputRecord is an INPUT_RECORD with the fields of a key event.
type inputRecord struct {
	kind   uint16
	isDown int32
	_      [3]uint16 // the repeat count and the key's codes
	char   uint16
	_      uint32 // the state of the control keys
}

// ProcessGroup identifies the shell's job to which this process belongs. It is 0, because Windows has no such thing.
func ProcessGroup() int { return 0 }

// isForeground is always true, because all processes of a console share its input.
func isForeground(*os.File) bool { return true }

func discardInput(console *os.File) error {
	return windows.FlushConsoleInputBuffer(windows.Handle(console.Fd()))
}

// typedAhead counts the first characters that wait in a console.
func typedAhead(console *os.File) (int, error) {
	typed, err := typedCharacters(peekConsoleInput, console, 256)
	return len(typed), err
}

// typedCharacters reads or peeks at some events, and returns the characters of the pressed keys among them.
func typedCharacters(get *windows.LazyProc, console *os.File, events int) (typed []rune, _ error) {
	records, count := make([]inputRecord, events), uint32(0)
	//nolint:gosec // The function fills both.
	if ok, _, err := get.Call(console.Fd(), uintptr(unsafe.Pointer(&records[0])), uintptr(events), uintptr(unsafe.Pointer(&count))); ok == 0 {
		return nil, err
	}
	for _, r := range records[:count] {
		if r.kind == windows.KEY_EVENT && r.isDown != 0 && r.char != 0 {
			typed = append(typed, rune(r.char))
		}
	}
	return typed, nil
}

// readLine edits and echoes the line itself, because the console's own reading of a line has no timeout.
func readLine(ctx context.Context, console *os.File, screen io.Writer) (string, error) {
	var line []rune
	for ctx.Err() == nil {
		state, err := windows.WaitForSingleObject(windows.Handle(console.Fd()), uint32(pollInterval.Milliseconds()))
		var typed []rune
		if err == nil && state == windows.WAIT_OBJECT_0 {
			typed, err = typedCharacters(readConsoleInput, console, 1)
		}
		switch {
		case err != nil, len(typed) == 0:
		case typed[0] == '\r' || typed[0] == '\n':
			_, err := io.WriteString(screen, "\r\n")
			return string(line), err
		case typed[0] == '\b' && len(line) > 0:
			line = line[:len(line)-1]
			_, err = io.WriteString(screen, "\b \b")
		case typed[0] >= ' ':
			line = append(line, typed[0])
			_, err = io.WriteString(screen, string(typed))
		}
		if err != nil {
			return "", err
		}
	}
	return "", context.Cause(ctx)
}
