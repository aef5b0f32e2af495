package ctl_test

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"idlegrid/coordinator/internal/submitter/ctl"
	"idlegrid/coordinator/internal/terminaltest"
)

func TestKeygenAsksTwiceWithoutEcho(t *testing.T) {
	person, program := terminaltest.Open(t)
	path, code, fd := filepath.Join(t.TempDir(), "key"), make(chan int, 1), int(program.Fd())
	go func() { code <- ctl.Main([]string{"upgrade", "keygen", path}, program, io.Discard, program) }()
	echoes := func() bool {
		settings, err := unix.IoctlGetTermios(fd, unix.TCGETS)
		if err != nil {
			t.Fatal(err)
		}
		return settings.Lflag&unix.ECHO != 0
	}
	for deadline := time.Now().Add(time.Minute); echoes(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the echo stays on")
		}
	}
	if _, err := person.WriteString("secret\nsecert\n"); err != nil {
		t.Fatal(err)
	}
	if got := <-code; got != 2 || !echoes() {
		t.Errorf("exit code %d; the echo is on: %v", got, echoes())
	}
	program.Close()
	screen, _ := io.ReadAll(person) // It ends with EIO.
	if _, err := os.Stat(path); err == nil || !strings.Contains(string(screen), "passphrases differ") || strings.Contains(string(screen), "secret") {
		t.Errorf("the key file: %v; on the terminal: %q", err, screen)
	}
}
