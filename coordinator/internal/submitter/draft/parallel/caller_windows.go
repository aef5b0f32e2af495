package parallel

import (
	"os"
	"strings"

	"github.com/shirou/gopsutil/v3/process"
	"golang.org/x/sys/windows"
)

// The identifiers of the system's default code pages.
const (
	ansiCodePage = 0
	oemCodePage  = 1
)

// CurrentCaller describes the shell that has started this process.
func CurrentCaller() (Caller, error) {
	dir, err := os.Getwd()
	name, _ := (&process.Process{Pid: int32(os.Getppid())}).Name() // The parent may have ended, or belong to another user.
	c := Caller{WindowsDir: dir, Shell: strings.TrimSuffix(strings.ToLower(name), ".exe")}
	c.CommandLine = windows.UTF16PtrToString(windows.GetCommandLine())
	if console, err := windows.GetConsoleOutputCP(); err == nil {
		c.CodePages = append(c.CodePages, decoderFor(console))
	}
	c.CodePages = append(c.CodePages, decoderFor(oemCodePage), decoderFor(ansiCodePage))
	return c, err
}

// decoderFor returns a function that converts a text, which must not be empty, from a code page to UTF-8.
func decoderFor(codePage uint32) func(string) (string, error) {
	return func(text string) (string, error) {
		wide := make([]uint16, len(text))
		n, err := windows.MultiByteToWideChar(codePage, 0, &[]byte(text)[0], int32(len(text)), &wide[0], int32(len(wide)))
		return windows.UTF16ToString(wide[:n]), err
	}
}
