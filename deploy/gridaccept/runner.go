package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"idlegrid/jobs/await"
)

// The timeouts of all steps together must stay below the workflow's.
const (
	defaultTimeout  = 3 * time.Minute
	installTimeout  = 8 * time.Minute  // for a step that runs the system's installer
	downloadTimeout = 15 * time.Minute // for the first job of an environment

	// minCommandTimeout lets a step clean up and collect evidence after its own timeout.
	minCommandTimeout = 45 * time.Second
	awaitTimeout      = 90 * time.Second
)

type step struct {
	name string
	run  func() error
	// needs names an earlier step of the phase. This step runs only if that one has passed, with or without a warning.
	needs string
	// cleanup means that the step runs even after Ctrl-C.
	cleanup bool
	timeout time.Duration // 0: defaultTimeout
}

// A step wraps one of these errors to end with another outcome than a failure.
var (
	errWarning = errors.New("needs attention")
	errMissing = errors.New("missing")
)

// token matches a join token, or the start of one.
var token = regexp.MustCompile(`grid1\.[\w.=-]+`)

// runner runs steps, and records the commands of each.
type runner struct {
	ctx        context.Context
	dir        string // the working directory of the commands
	env        []string
	transcript strings.Builder
	deadline   time.Time // of the current step
	notes      []string  // for the current step's line in the report, whatever its outcome
}

// runPhase runs steps in order, and yields the result of each.
func (r *runner) runPhase(steps []step) iter.Seq[result] {
	return func(yield func(result) bool) {
		causes := map[string]string{} // for each step that has not passed, the first step in its chain that did not
		for _, s := range steps {
			res := result{step: s.name, outcome: notRun}
			switch {
			case s.cleanup:
				resume := r.ignoreInterrupts()
				res = r.runStep(s)
				resume()
			case r.ctx.Err() != nil:
				res.reason = "interrupted"
			case causes[s.needs] != "":
				res.reason = fmt.Sprintf("it needs the step %q", causes[s.needs])
			default:
				res = r.runStep(s)
			}
			if res.outcome == failed || res.outcome == notRun {
				causes[s.name] = cmp.Or(causes[s.needs], s.name)
			}
			if !yield(res) {
				return
			}
		}
	}
}

// ignoreInterrupts keeps Ctrl-C from cancelling commands until resume is called.
func (r *runner) ignoreInterrupts() (resume func()) {
	ctx := r.ctx
	r.ctx = context.WithoutCancel(ctx)
	return func() { r.ctx = ctx }
}

func (r *runner) runStep(s step) result {
	r.transcript.Reset()
	r.deadline, r.notes = time.Now().Add(cmp.Or(s.timeout, defaultTimeout)), nil
	err := s.run()
	res := result{step: s.name, outcome: failed, transcript: token.ReplaceAllString(r.transcript.String(), "TOKEN")}
	switch {
	case err == nil:
		res.outcome = passed
	case errors.Is(err, errWarning):
		res.outcome = warned
	case errors.Is(err, errMissing):
		res.outcome = notRun
	}
	if err != nil {
		r.notes = slices.Insert(r.notes, 0, withCode(err))
	}
	res.reason = token.ReplaceAllString(strings.ReplaceAll(strings.Join(r.notes, "\n"), "\n", "; "), "TOKEN")
	return res
}

// withCode returns an error's text with the system's number for it, because Windows translates the text.
func withCode(err error) string {
	if code, ok := errors.AsType[syscall.Errno](err); ok {
		return fmt.Sprintf("%v (error %d)", err, uint32(code))
	}
	return err.Error()
}

// run runs a command and returns its standard output. Its error includes the last line of standard error that is not a hint.
func (r *runner) run(name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(r.ctx, max(time.Until(r.deadline), minCommandTimeout))
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	var stdout, stderr bytes.Buffer
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = r.dir, append(cmd.Environ(), r.env...), &stdout, &stderr
	cmd.SysProcAttr = ownProcessGroup() // Only the context ends it.
	cmd.WaitDelay = 5 * time.Second     // An installer may pass its output handles on to the session helper.
	err := cmd.Run()
	out, problems := plainLines(stdout.String()), plainLines(stderr.String())
	fmt.Fprintf(&r.transcript, "$ %s %s\n%s%s", filepath.Base(name), strings.Join(args, " "), out, problems)
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return out, nil
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = errors.New("killed after the step's timeout")
	}
	fmt.Fprintf(&r.transcript, "[%s]\n", withCode(err))
	return out, withLastLine(fmt.Errorf("%s: %w", filepath.Base(name), err), problems)
}

// withLastLine adds the last line of a program's output that is not a hint to its error.
func withLastLine(err error, output string) error {
	for _, line := range slices.Backward(strings.Split(plainLines(output), "\n")) {
		if line != "" && !strings.HasPrefix(line, "hint: ") {
			return fmt.Errorf("%w: %.300s", err, line)
		}
	}
	return err
}

// plainLines returns text as valid UTF-8 in which every line ends with a line feed.
func plainLines(text string) string {
	text = strings.TrimRight(strings.ReplaceAll(strings.ToValidUTF8(text, "?"), "\r", ""), "\n")
	if text == "" {
		return ""
	}
	return text + "\n"
}

// runAll runs commands until one fails.
func (r *runner) runAll(commands ...[]string) error {
	for _, command := range commands {
		if _, err := r.run(command[0], command[1:]...); err != nil {
			return err
		}
	}
	return nil
}

// expect runs a command that must succeed and print want.
func (r *runner) expect(want, name string, args ...string) error {
	out, err := r.run(name, args...)
	if err == nil && !strings.Contains(out, want) {
		return fmt.Errorf("%s does not print %q", filepath.Base(name), want)
	}
	return err
}

// await repeats a check until it succeeds. The transcript keeps only the last attempt.
func (r *runner) await(check func() error) error {
	before, deadline := r.transcript.String(), time.Now().Add(awaitTimeout)
	for {
		r.transcript.Reset()
		r.transcript.WriteString(before)
		err := check()
		if err == nil || time.Now().After(deadline) || time.Now().After(r.deadline) {
			return err
		}
		if err := r.sleep(time.Second); err != nil {
			return err
		}
	}
}

func (r *runner) sleep(d time.Duration) error {
	if !await.Sleep(r.ctx, d) {
		return r.ctx.Err()
	}
	return nil
}
