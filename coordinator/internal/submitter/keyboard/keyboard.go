// Package keyboard reads a user's answer from the terminal, for a command that may also be running unattended.
package keyboard

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"time"

	"golang.org/x/term"
)

const (
	// longestAnswer is the length of "yes" and its line ending. Longer text that waits in the terminal is taken for the next command.
	longestAnswer = 5
	// maxLateness is the delay of a timeout that shows that the process was stopped. The user then gets the question again.
	maxLateness = 2 * time.Second
	// pollInterval is how often a wait for a key checks whether it should end.
	pollInterval = 100 * time.Millisecond
)

// ErrNoAnswer means that the user has not completed a line in time.
var ErrNoAnswer = errors.New("no answer")

// IsYes reports whether an answer agrees to a question whose default is no.
func IsYes(answer string) bool {
	answer = strings.ToLower(strings.TrimSpace(answer))
	return answer == "y" || answer == "yes"
}

// Keyboard is the input of a terminal.
type Keyboard struct {
	file    *os.File
	isStdin bool
}

// Open returns standard input if that is a terminal. If it is a pipe or a file, it returns the process's terminal. It returns nil if
// there is none, or if standard input is the null device.
func Open(stdin io.Reader) *Keyboard {
	in, isFile := stdin.(*os.File)
	if !isFile {
		return nil
	}
	if term.IsTerminal(int(in.Fd())) {
		return &Keyboard{file: in, isStdin: true}
	}
	if info, err := in.Stat(); err != nil || info.Mode()&os.ModeCharDevice != 0 {
		return nil
	}
	device := "/dev/tty"
	if runtime.GOOS == "windows" {
		device = "CONIN$"
	}
	file, err := os.OpenFile(device, os.O_RDWR, 0) // Windows needs write access to discard input.
	if err != nil {
		return nil // The process is detached from its terminal.
	}
	return &Keyboard{file: file}
}

// Read waits for input without a time limit. It includes text that was typed ahead.
func (k *Keyboard) Read(p []byte) (int, error) { return k.file.Read(p) }

// Close does not wait for a pending Read, and leaves standard input open.
func (k *Keyboard) Close() {
	if !k.isStdin {
		go func() { _ = k.file.Close() }() // Nothing was written.
	}
}

// IsFree reports whether a question would get the user's next keys without harm. That is not so in the background, or if the user has
// already typed a command for the shell, which Ask would discard.
func (k *Keyboard) IsFree() bool {
	waiting, err := typedAhead(k.file)
	return err == nil && waiting <= longestAnswer && isForeground(k.file)
}

// Ask prints a question, and returns the line that the user types after it has appeared. The end of input is ErrNoAnswer.
func (k *Keyboard) Ask(ctx context.Context, screen io.Writer, question string, timeout time.Duration) (string, error) {
	if err := discardInput(k.file); err != nil {
		return "", fmt.Errorf("discard the terminal's input: %w", err)
	}
	deadline := time.Now().Add(timeout)
	if _, err := io.WriteString(screen, question); err != nil {
		return "", err
	}
	waiting, cancel := context.WithDeadlineCause(ctx, deadline, ErrNoAnswer)
	defer cancel()
	line, err := readLine(waiting, k.file, screen)
	if err == nil {
		return line, nil
	}
	if errors.Is(err, ErrNoAnswer) && time.Since(deadline) > maxLateness && isForeground(k.file) {
		return k.Ask(ctx, screen, "\n"+question, timeout)
	}
	if isForeground(k.file) { // Otherwise the input is the shell's.
		err = errors.Join(err, discardInput(k.file))
	}
	if _, writeErr := io.WriteString(screen, "\n"); writeErr != nil {
		return "", writeErr
	} else if errors.Is(err, io.EOF) {
		return "", ErrNoAnswer
	}
	return "", err
}
