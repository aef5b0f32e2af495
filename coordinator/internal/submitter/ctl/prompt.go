package ctl

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"

	"golang.org/x/term"
)

// mayAsk reports whether there is a person to ask: both ends are a terminal.
func (a *app) mayAsk() bool {
	in, ok := a.stdin.(*os.File)
	return ok && term.IsTerminal(int(in.Fd())) && isTerminal(a.stderr)
}

// ask asks a person who is at a terminal to say yes; without one the answer is unasked.
func (a *app) ask(ctx context.Context, question string, unasked bool) (bool, error) {
	if !a.mayAsk() {
		return unasked, nil
	}
	return a.askOn(ctx, a.stdin, question)
}

// askDespitePipe is ask for a command that takes data from standard input. If that is a pipe or a file, the answer comes from the
// process's terminal. A script prevents the question by redirecting standard error, or standard input from the null device.
func (a *app) askDespitePipe(ctx context.Context, question string, unasked bool) (bool, error) {
	in, isFile := a.stdin.(*os.File)
	if !isFile || !isTerminal(a.stderr) {
		return unasked, nil
	}
	if info, err := in.Stat(); err != nil || info.Mode()&os.ModeCharDevice != 0 {
		return a.ask(ctx, question, unasked)
	}
	device := "/dev/tty"
	if runtime.GOOS == "windows" {
		device = "CONIN$"
	}
	keyboard, err := os.Open(device)
	if err != nil {
		return unasked, nil // The process is detached from its terminal.
	}
	defer func() { go keyboard.Close() }() // After an interrupt, Close may wait for the pending read.
	return a.askOn(ctx, keyboard, question)
}

func (a *app) askOn(ctx context.Context, keyboard io.Reader, question string) (bool, error) {
	if _, err := fmt.Fprintf(a.stderr, "%s [y/N] ", question); err != nil {
		return false, fmt.Errorf("ask: %w", err)
	}
	answer := make(chan string, 1)
	// Nothing ends the reading of a terminal: after an interrupt it goes on until the process has ended.
	go func() {
		line, _ := bufio.NewReader(keyboard).ReadString('\n') // no line is no yes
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
		fmt.Fprintln(a.stderr) // Ends the line of the question.
		return false, context.Cause(ctx)
	}
}
