package ctl

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"idlegrid/jobs"
)

// askNewPassphrase reads a passphrase, twice if a user types it.
func (con *Console) askNewPassphrase(ctx context.Context) (string, error) {
	first, err := con.askSecret(ctx, "Passphrase (empty for none)")
	if _, typed := con.inputTerminal(); err != nil || !typed {
		return first, err
	}
	second, err := con.askSecret(ctx, "Repeat the passphrase")
	if err == nil && second != first {
		return "", jobs.Errorf(jobs.Invalid, "the two passphrases differ")
	}
	return first, err
}

// inputTerminal returns the descriptor of standard input, and whether it is a terminal.
func (con *Console) inputTerminal() (fd int, _ bool) {
	in, ok := con.stdin.(*os.File)
	if !ok {
		return 0, false
	}
	return int(in.Fd()), term.IsTerminal(int(in.Fd()))
}

// askSecret reads a line from the terminal without showing it, or else the next line of standard input.
func (con *Console) askSecret(ctx context.Context, prompt string) (_ string, err error) {
	read := con.nextInputLine
	if fd, typed := con.inputTerminal(); typed {
		state, stateErr := term.GetState(fd)
		if stateErr != nil {
			return "", fmt.Errorf("read the passphrase: %w", stateErr)
		}
		fmt.Fprintf(con.stderr, "%s: ", prompt)
		defer func() { // An interrupt leaves ReadPassword waiting, with the echo off.
			fmt.Fprintln(con.stderr)
			err = errors.Join(err, term.Restore(fd, state))
		}()
		read = func() (string, error) {
			line, err := term.ReadPassword(fd)
			return string(line), err
		}
	}
	var line string
	done := make(chan error, 1)
	go func() {
		var err error
		line, err = read()
		done <- err
	}()
	select {
	case err := <-done:
		if err != nil {
			return "", fmt.Errorf("read the passphrase: %w", err)
		}
		return line, nil
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
}

// nextInputLine returns a line of standard input without its line ending, or a byte-order mark as PowerShell adds it. At the end of
// the input, the line is empty.
func (con *Console) nextInputLine() (string, error) {
	lines := bufio.NewReader(con.stdin) // It returns con.stdin itself from the second call on.
	con.stdin = lines
	line, err := lines.ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return "", err
	}
	return strings.TrimPrefix(strings.TrimRight(line, "\r\n"), "\uFEFF"), nil
}
