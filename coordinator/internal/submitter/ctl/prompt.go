package ctl

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"idlegrid/coordinator/internal/submitter/keyboard"
)

// mayAsk reports whether there is a person to ask: both ends are a terminal.
func (con *Console) mayAsk() bool {
	in, ok := con.stdin.(*os.File)
	return ok && term.IsTerminal(int(in.Fd())) && isTerminal(con.stderr)
}

// ask asks a person who is at a terminal to say yes; without one the answer is unasked.
func (con *Console) ask(ctx context.Context, question string, unasked bool) (bool, error) {
	if !con.mayAsk() {
		return unasked, nil
	}
	return con.askOn(ctx, con.stdin, question)
}

// openKeyboard returns the terminal even if the command takes data from standard input, or nil. A script prevents questions by
// redirecting standard error, or standard input from the null device.
func (con *Console) openKeyboard() *keyboard.Keyboard {
	if !isTerminal(con.stderr) {
		return nil
	}
	return keyboard.Open(con.stdin)
}

// askDespitePipe is ask for a command that may take data from standard input.
func (con *Console) askDespitePipe(ctx context.Context, question string, unasked bool) (bool, error) {
	k := con.openKeyboard()
	if k == nil {
		return unasked, nil
	}
	defer k.Close()
	return con.askOn(ctx, k, question)
}

func (con *Console) askOn(ctx context.Context, keys io.Reader, question string) (bool, error) {
	if _, err := fmt.Fprintf(con.stderr, "%s [y/N] ", question); err != nil {
		return false, fmt.Errorf("ask: %w", err)
	}
	answer := make(chan string, 1)
	// Nothing ends the reading of a terminal: after an interrupt it goes on until the process has ended.
	go func() {
		line, _ := bufio.NewReader(keys).ReadString('\n') // no line is no yes
		answer <- line
	}()
	select {
	case line := <-answer:
		switch strings.ToLower(strings.TrimSpace(line)) {
		case "y", "yes":
			return true, nil
		}
		return false, nil
	case <-ctx.Done():
		fmt.Fprintln(con.stderr) // Ends the line of the question.
		return false, context.Cause(ctx)
	}
}
