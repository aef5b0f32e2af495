package pythonenv

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"idlegrid/coordinator/client/python"
	"idlegrid/jobs"
	"idlegrid/jobs/notice"
)

// mainModule must be valid in every version of Python. The embedded modules get their own package name, so that an installed
// idlegrid is an ordinary package to them.
const mainModule = `import platform, sys
if sys.version_info < (3, 11) or platform.python_implementation() != "CPython":
    sys.exit("that needs CPython 3.11 or later, not %s %s" % (platform.python_implementation(), platform.python_version()))
from _gridctl._script_packages import main
main()
`

// notInstalledCode is the exit code of the python.exe with which Windows refers users to its store.
const notInstalledCode = 9009

// pipeTimeout bounds the wait for standard error after Python has exited. A process that it has started may keep that pipe open.
const pipeTimeout = 2 * time.Second

// request is the first line that Python reads.
type request struct {
	Sources
	Folder string `json:"folder"` // for the wheels
}

// message is a line from Python, with one field set. The reply to a proposal is a refusal, or null.
type message struct {
	Note     notice.Notice `json:"note"`
	Error    string        `json:"error"`
	Proposal *Choice       `json:"proposal"`
}

// refusal names a package that conda-forge cannot provide. Python then proposes a copy of it, or gives up.
type refusal struct {
	Package string `json:"package"`
	Reason  string `json:"reason"`
}

// judge returns nil to accept a proposal.
type judge func(*Choice) (*refusal, error)

// discover runs the executor's discovery, and returns the accepted proposal with the notes for the user.
func (e *Environment) discover(ctx context.Context, sources Sources, check judge) (choice *Choice, notes []notice.Notice, err error) {
	temp, err := os.MkdirTemp("", "gridctl-python-")
	if err != nil {
		return nil, nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(temp)) }()
	if err := writeProgram(temp); err != nil {
		return nil, nil, err
	}
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, e.interpreter, "-B", temp)
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = sources.Dir, &stderr, pipeTimeout
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := cmp.Or(inErr, outErr); err != nil {
		return nil, nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, nil, err
	}
	choice, notes, err = negotiate(in, out, request{sources, temp}, check)
	exitErr := errors.Join(in.Close(), awaitExit(cmd))
	switch text := strings.TrimSpace(stderr.String()); {
	case cmd.ProcessState.ExitCode() == notInstalledCode:
		return nil, nil, nil
	case errors.Is(err, errEnded) && text != "":
		return nil, nil, errors.New(text[strings.LastIndex(text, "\n")+1:])
	case err != nil || exitErr != nil:
		return nil, nil, cmp.Or(err, exitErr)
	}
	for i, w := range choice.Wheels {
		data, err := os.ReadFile(filepath.Join(temp, w.Name))
		if err := cmp.Or(err, choice.Wheels[i].Load(data)); err != nil {
			return nil, nil, err
		}
	}
	return choice, notes, nil
}

// awaitExit accepts a Python that succeeded, even if one of its children still has the pipe.
func awaitExit(cmd *exec.Cmd) error {
	return jobs.Ignore(cmd.Wait(), exec.ErrWaitDelay)
}

func writeProgram(dir string) error {
	modules, err := fs.Sub(python.Discovery, "idlegrid")
	if err != nil {
		return err
	}
	return errors.Join(os.CopyFS(filepath.Join(dir, "_gridctl"), modules), os.WriteFile(filepath.Join(dir, "__main__.py"), []byte(mainModule), 0o600))
}

var errEnded = errors.New("its Python ended without an answer")

func negotiate(in io.Writer, out io.Reader, r request, check judge) (_ *Choice, notes []notice.Notice, err error) {
	replies, lines := json.NewEncoder(in), bufio.NewReader(out)
	for err = replies.Encode(r); err == nil; {
		var line []byte
		var m message
		if line, err = lines.ReadBytes('\n'); err == nil && bytes.HasPrefix(line, []byte(`{"`)) { // Start-up code may print other lines.
			err = json.Unmarshal(line, &m)
		}
		if m.Note.Name != "" {
			err = cmp.Or(err, m.Note.Sort())
		}
		switch {
		case m.Error != "":
			return nil, nil, errors.New(m.Error)
		case m.Note.Text != "" && !slices.Contains(notes, m.Note):
			notes = append(notes, m.Note)
		case m.Proposal != nil:
			refused, checkErr := check(m.Proposal)
			if checkErr != nil {
				return nil, nil, checkErr
			}
			if err = replies.Encode(refused); refused == nil {
				return m.Proposal, notes, err
			}
		}
	}
	return nil, nil, fmt.Errorf("%w: %w", errEnded, err)
}
