package terminaltest

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"idlegrid/jobs/testenv"
)

// Open returns the two ends of a terminal: a person's and a program's.
func Open(t testing.TB) (person, program *os.File) {
	t.Helper()
	person, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	testenv.Check(t, err)
	t.Cleanup(func() { _ = person.Close() })
	testenv.Check(t, unix.IoctlSetPointerInt(int(person.Fd()), unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetInt(int(person.Fd()), unix.TIOCGPTN)
	testenv.Check(t, err)
	program, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	testenv.Check(t, err)
	return person, program
}

// Reply is a text that the person types once the screen shows another. With an empty After, it is typed at once.
type Reply struct{ After, Text string }

// Converse calls run with a terminal, types the replies in order, and returns the screen's text with Unix line endings.
func Converse(t testing.TB, run func(terminal *os.File), replies ...Reply) string {
	t.Helper()
	person, program := Open(t)
	testenv.Check(t, unix.IoctlSetWinsize(int(person.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 100, Col: 200}))
	var seen bytes.Buffer
	answered := 0 // the length of the text to which a reply was given
	reply := func() {
		for len(replies) > 0 && bytes.Contains(seen.Bytes()[answered:], []byte(replies[0].After)) {
			if _, err := person.WriteString(replies[0].Text); err != nil {
				t.Error(err)
			}
			replies, answered = replies[1:], seen.Len()
		}
	}
	reply()
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		for part := make([]byte, 1024); ; reply() {
			n, err := person.Read(part)
			if seen.Write(part[:n]); err != nil { // The program's end is closed.
				return
			}
		}
	}()
	run(program)
	if err := program.Close(); err != nil {
		t.Error(err)
	}
	<-closed
	return strings.ReplaceAll(seen.String(), "\r\n", "\n")
}

// Run is Converse for a command that gets the terminal as its own, and must succeed.
func Run(t testing.TB, cmd *exec.Cmd, replies ...Reply) string {
	t.Helper()
	var err error
	seen := Converse(t, func(terminal *os.File) {
		cmd.Stdin, cmd.Stdout, cmd.Stderr = terminal, terminal, terminal
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
		err = cmd.Run()
	}, replies...)
	if err != nil {
		t.Errorf("%v: %v\n%s", cmd.Args, err, seen)
	}
	return seen
}
