package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"
)

// A probe is this program, run as a native unit with the arguments probeVerb and the probe's name. It needs no packages, and prints
// a line for each thing that it tries, which starts with okPrefix or failedPrefix.
const (
	probeVerb    = "sandbox-probe"
	okPrefix     = "ok "
	failedPrefix = "failed "
)

const (
	// maxPath is the length of the longest path that Windows allows by default.
	maxPath = 259
	// joblibFolder and joblibFile are the lengths of the names that joblib puts below the temporary folder.
	joblibFolder, joblibFile = 96, 60
	// dialTimeout exceeds Windows' own 21 seconds, so that the error is Windows'.
	dialTimeout = 30 * time.Second
)

func (t *trial) probeSteps() []step {
	return []step{
		{name: "batch files", needs: unpackStep, run: t.probeBatchFiles},
		{name: "the desktop", needs: unpackStep, run: func() error { return t.runOwnProbe("desktop", errWarning) }},
		{name: "loopback", needs: unpackStep, run: func() error {
			listener, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				return err
			}
			defer listener.Close()
			return t.runOwnProbe("loopback", errors.New("the sandbox is faulty"), portOf(listener))
		}},
		{name: "path length", needs: unpackStep, run: func() error { return t.runOwnProbe("paths", errWarning) }},
	}
}

func (t *trial) probeBatchFiles() error { return t.runOwnProbe("batch", errWarning) }

func (t *trial) runOwnProbe(name string, verdict error, args ...string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	job := nativeJob{command: append([]string{"gridaccept.exe", probeVerb, name}, args...), input: "gridaccept.exe"}
	if job.content, err = os.ReadFile(self); err != nil {
		return err
	}
	return t.runProbe("probe-"+name, verdict, job)
}

// runProbe runs a job that prints the lines of a probe. It wraps verdict if the probe ran and reported a failure.
func (t *trial) runProbe(name string, verdict error, job nativeJob) error {
	out, err := t.runNative(name, "stdout", job)
	judged := t.judgeProbe(out, verdict) // A probe that has crashed may have printed some lines.
	if err != nil {
		return err
	}
	return judged
}

// judgeProbe adds a probe's lines to the step's notes.
func (r *runner) judgeProbe(out string, verdict error) error {
	tried, failures := 0, 0
	for line := range strings.SplitSeq(plainLines(out), "\n") {
		if text, found := strings.CutPrefix(line, failedPrefix); found {
			r.notes = append(r.notes, "failed: "+text)
			tried, failures = tried+1, failures+1
		} else if text, found := strings.CutPrefix(line, okPrefix); found {
			r.notes = append(r.notes, "ok: "+text)
			tried++
		}
	}
	switch {
	case tried == 0:
		return errors.New("the probe reported nothing")
	case failures > 0:
		return fmt.Errorf("%w: %d of %d checks failed", verdict, failures, tried)
	}
	return nil
}

// prober is the side of a probe that runs in the sandbox. It prints each line at once, in case the next call crashes or hangs.
type prober struct{ out io.Writer }

func (p prober) report(err error, format string, args ...any) {
	subject := fmt.Sprintf(format, args...)
	if err == nil {
		fmt.Fprintln(p.out, okPrefix+subject)
		return
	}
	fmt.Fprintln(p.out, failedPrefix+subject+": "+strings.ReplaceAll(withCode(err), "\n", "; "))
}

// probeMain is the main function of a probe.
func probeMain(name string, args []string) (exitCode int) {
	p := prober{os.Stdout}
	if name == "loopback" && len(args) == 1 {
		p.loopback(args[0])
	} else if run := systemProbes[name]; run != nil && len(args) == 0 {
		run(p)
	} else {
		fmt.Fprintf(os.Stderr, "this system has no probe %q with %d arguments\n", name, len(args))
		return 2
	}
	return 0
}

// loopback checks that a unit can reach its own listener, as Python's asyncio does, but not one outside the sandbox.
func (p prober) loopback(outsidePort string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err == nil {
		err = errors.Join(dial(portOf(listener)), listener.Close())
	}
	p.report(err, "connect within the sandbox")
	if err := dial(outsidePort); err != nil {
		p.report(nil, "a listener outside is unreachable: %s", withCode(err))
	} else {
		p.report(errors.New("the unit connected to it"), "a listener outside is unreachable")
	}
}

func portOf(listener net.Listener) string { return strconv.Itoa(listener.Addr().(*net.TCPAddr).Port) }

func dial(port string) error {
	connection, err := net.DialTimeout("tcp", "127.0.0.1:"+port, dialTimeout) //nolint:gosec // It is always loopback.
	if err != nil {
		return err
	}
	return connection.Close()
}

func pathLength(path string) int { return len(utf16.Encode([]rune(path))) }

// pathLengths creates a path as long as joblib's in each temporary folder.
func (p prober) pathLengths() {
	dir, err := os.Getwd()
	p.report(err, "the working folder has %d characters", pathLength(dir))
	for _, name := range []string{"TMPDIR", "TEMP"} {
		temp := os.Getenv(name)
		if temp == "" {
			p.report(errors.New("it is not set"), "%s", name)
			continue
		}
		file := filepath.Join(temp, strings.Repeat("d", joblibFolder), strings.Repeat("f", joblibFile))
		err := os.MkdirAll(filepath.Dir(file), 0o700) //nolint:gosec // The sandbox sets the variable.
		if err == nil {
			err = os.WriteFile(file, nil, 0o600) //nolint:gosec // The same.
		}
		if pathErr, ok := errors.AsType[*os.PathError](err); ok {
			err = pathErr.Err // The path would fill the line.
		} else if pathLength(file) > maxPath {
			err = fmt.Errorf("it was created, but Windows' default limit is %d", maxPath)
		}
		p.report(err, "%s has %d characters, and joblib's file %d", name, pathLength(temp), pathLength(file))
	}
}
