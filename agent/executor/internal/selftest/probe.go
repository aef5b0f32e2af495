package selftest

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"idlegrid/agent/executor/internal/host"
)

// The names of the checks.
const (
	Install      = "install"
	Activation   = "activation"
	ChildProcess = "child process"
	Scripts      = "scripts"
	NullDevice   = "null device"
	Pipe         = "pipe"
	Paths        = "paths"
)

// socketTimeout bounds the check of sockets, because Windows drops forbidden packets silently.
const socketTimeout = 5 * time.Second

// Probe runs all checks but Install and Scripts, and returns their errors by name; "" means that a check passed. The package's
// program gets programVariable, which is NAME=value.
func Probe(programVariable string) map[string]string {
	results := map[string]string{}
	for name, err := range map[string]error{
		Activation:   checkActivation(),
		ChildProcess: checkChildProcess(programVariable),
		NullDevice:   describe("use the null device", checkNullDevice()),
		Pipe:         errors.Join(describe("named pipe", checkNamedPipe()), describe("socket pair", checkSocketPair())),
		Paths:        checkPaths(),
	} {
		if results[name] = ""; err != nil {
			results[name] = err.Error()
		}
	}
	return results
}

func describe(what string, err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", what, host.WithErrorCode(err))
	}
	return nil
}

func checkActivation() error {
	if got := os.Getenv(activatedVariable); got != activatedValue {
		return fmt.Errorf("a package should have set a variable to %q, but it is %q", activatedValue, got)
	}
	return nil
}

func checkChildProcess(variable string) error {
	cmd := exec.Command(filepath.Join(os.Getenv("CONDA_PREFIX"), programFile)) //nolint:gosec // The sandbox sets the variable.
	cmd.Env, cmd.Stdin = append(os.Environ(), variable), strings.NewReader("") // The null device has its own check.
	output, err := cmd.Output()
	if err == nil && string(output) != ProgramOutput {
		err = fmt.Errorf("unexpected output %.200q", output)
	}
	return describe("run a program of a package", err)
}

func checkNullDevice() error {
	f, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString("x")
	return errors.Join(err, f.Close())
}

// checkSocketPair connects over loopback, as Python's asyncio does on Windows.
func checkSocketPair() error {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return err
	}
	defer listener.Close()
	client, err := net.DialTimeout("tcp", listener.Addr().String(), socketTimeout)
	if err != nil {
		return err
	}
	defer client.Close()
	deadline := time.Now().Add(socketTimeout)
	if err := errors.Join(listener.SetDeadline(deadline), client.SetDeadline(deadline)); err != nil {
		return err
	}
	server, err := listener.Accept()
	if err != nil {
		return err
	}
	defer server.Close()
	return sendByte(server, client)
}

func sendByte(w io.Writer, r io.Reader) error {
	if _, err := w.Write([]byte{0}); err != nil {
		return err
	}
	_, err := io.ReadFull(r, make([]byte, 1))
	return err
}

// checkPaths resolves the working directory in both usual ways: through each parent, and from an open file.
func checkPaths() error {
	dir, err := os.Getwd()
	if err != nil {
		return err
	}
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return errors.Join(describe("examine the parent folders", checkParents(dir)), describe("find the path of an open file", checkPathOf(f)))
}

// checkParents reads the attributes of a folder and all its parents, as realpath does. filepath.EvalSymlinks would also list them on
// Windows, which no sandbox may do.
func checkParents(dir string) error {
	if _, err := os.Lstat(dir); err != nil || dir == filepath.Dir(dir) {
		return err
	}
	return checkParents(filepath.Dir(dir))
}
