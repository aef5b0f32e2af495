package console

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"idlegrid/coordinator/internal/submitter/keyboard"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
)

// MayAsk reports whether standard input and standard error are both terminals.
func (con *Console) MayAsk() bool {
	_, isTyped := con.InputTerminal()
	return isTyped && IsTerminal(con.Stderr)
}

// Ask asks a yes/no question on the terminal. Without a terminal it returns unasked.
func (con *Console) Ask(ctx context.Context, question string, unasked bool) (bool, error) {
	if !con.MayAsk() {
		return unasked, nil
	}
	return con.askOn(ctx, con.Stdin, question)
}

// OpenKeyboard returns the terminal even if the command takes data from standard input, or nil. A script prevents questions by
// redirecting standard error, or standard input from the null device.
func (con *Console) OpenKeyboard() *keyboard.Keyboard {
	if !IsTerminal(con.Stderr) {
		return nil
	}
	return keyboard.Open(con.Stdin)
}

// AskDespitePipe is Ask for a command that may take data from standard input.
func (con *Console) AskDespitePipe(ctx context.Context, question string, unasked bool) (bool, error) {
	k := con.OpenKeyboard()
	if k == nil {
		return unasked, nil
	}
	defer k.Close()
	return con.askOn(ctx, k, question)
}

func (con *Console) askOn(ctx context.Context, keys io.Reader, question string) (bool, error) {
	if _, err := fmt.Fprintf(con.Stderr, "%s [y/N] ", question); err != nil {
		return false, fmt.Errorf("ask: %w", err)
	}
	var line string
	if err := await.Call(ctx, func() error {
		line, _ = bufio.NewReader(keys).ReadString('\n') // The end of the input means no.
		return nil
	}); err != nil {
		fmt.Fprintln(con.Stderr) // Ends the line of the question.
		return false, err
	}
	return keyboard.IsYes(line), nil
}

// AskNewPassphrase reads a passphrase, twice if a user types it.
func (con *Console) AskNewPassphrase(ctx context.Context) (string, error) {
	first, err := con.AskSecret(ctx, "Passphrase (empty for none)")
	if _, typed := con.InputTerminal(); err != nil || !typed {
		return first, err
	}
	second, err := con.AskSecret(ctx, "Repeat the passphrase")
	if err == nil && second != first {
		return "", jobs.Errorf(jobs.Invalid, "the two passphrases differ")
	}
	return first, err
}

// InputTerminal returns the descriptor of standard input, and whether it is a terminal.
func (con *Console) InputTerminal() (fd int, _ bool) {
	in, ok := con.Stdin.(*os.File)
	if !ok {
		return 0, false
	}
	return int(in.Fd()), term.IsTerminal(int(in.Fd()))
}

// AskSecret reads a line from the terminal without showing it, or else the next line of standard input.
func (con *Console) AskSecret(ctx context.Context, prompt string) (_ string, err error) {
	read := con.nextInputLine
	if fd, typed := con.InputTerminal(); typed {
		state, stateErr := term.GetState(fd)
		if stateErr != nil {
			return "", fmt.Errorf("read the passphrase: %w", stateErr)
		}
		fmt.Fprintf(con.Stderr, "%s: ", prompt)
		defer func() { // An interrupt leaves ReadPassword waiting, with the echo off.
			fmt.Fprintln(con.Stderr)
			err = errors.Join(err, term.Restore(fd, state))
		}()
		read = func() (string, error) {
			line, err := term.ReadPassword(fd)
			return string(line), err
		}
	}
	var line string
	switch err := await.Call(ctx, func() (err error) { line, err = read(); return err }); {
	case err == nil:
		return line, nil
	case errors.Is(err, context.Cause(ctx)):
		return "", err
	default:
		return "", fmt.Errorf("read the passphrase: %w", err)
	}
}

// nextInputLine returns a line of standard input without its line ending, or a byte-order mark as PowerShell adds it. At the end of
// the input, the line is empty.
func (con *Console) nextInputLine() (string, error) {
	lines := bufio.NewReader(con.Stdin) // It returns con.Stdin itself from the second call on.
	con.Stdin = lines
	line, err := lines.ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return "", err
	}
	return strings.TrimPrefix(strings.TrimRight(line, "\r\n"), "\uFEFF"), nil // Other bytes must stay, because keys depend on them.
}
