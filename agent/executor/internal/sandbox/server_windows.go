package sandbox

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/windows"

	"idlegrid/agent/executor/internal/host"
	gridv1 "idlegrid/proto/grid/v1"
)

type systemState struct {
	container  *container
	job        *host.Job                    // of the running command
	unitsCPU   time.Duration                // of the commands that have ended
	requests   chan *gridv1.ExecutorRequest // closed after receiveErr is set
	receiveErr error
}

// protectSelf switches off the dialogs for a crash or a missing library, which would block a unit. Units inherit that.
func protectSelf() error {
	windows.SetErrorMode(windows.SEM_FAILCRITICALERRORS | windows.SEM_NOGPFAULTERRORBOX | windows.SEM_NOOPENFILEERRORBOX)
	return nil
}

func (s *server) openSandbox() (err error) {
	setup := s.load.GetSandbox()
	dir := setup.GetFolder()
	w := newWorkspace(dir)
	s.workspace, s.paths = w, paths{
		staged: filepath.Join(dir, stagedPart), writable: filepath.Join(dir, writablePart), checkpoint: string(w.checkpoint),
		stop: filepath.Join(dir, "run", "stop"), saved: filepath.Join(dir, "saved"),
	}
	if err := os.Mkdir(filepath.Dir(s.paths.stop), 0o700); err != nil {
		return err
	}
	if s.container, err = openContainer(setup, s.paths); err != nil {
		return err
	}
	variables := []string{"GRID_CHECKPOINT=" + s.paths.checkpoint, "GRID_STOP=" + s.paths.stop, "HOME=" + string(w.home), "USERPROFILE=" + string(w.home)}
	// CreateProcess needs LOCALAPPDATA for an AppContainer.
	for _, name := range []string{"TEMP", "TMP", "TMPDIR", "APPDATA", "LOCALAPPDATA"} {
		variables = append(variables, name+"="+string(w.temp))
	}
	if prefix := setup.GetEnvironment(); prefix != "" {
		variables = append(variables, "CONDA_PREFIX="+prefix)
	}
	for _, v := range variables {
		setup.Variables = host.SetVariable(setup.GetVariables(), v)
	}
	s.requests = make(chan *gridv1.ExecutorRequest)
	go s.receiveRequests()
	return errors.Join(w.reset(), w.checkpoint.empty())
}

// receiveRequests reads in the background, because Windows cannot poll anonymous pipes.
func (s *server) receiveRequests() {
	defer close(s.requests)
	for {
		request := new(gridv1.ExecutorRequest)
		if s.receiveErr = s.in.Receive(request); s.receiveErr != nil {
			return
		}
		s.requests <- request
	}
}

func (s *server) nextRequest() (*gridv1.ExecutorRequest, error) {
	if request, open := <-s.requests; open {
		return request, nil
	}
	return nil, s.receiveErr
}

// unreportedCPU returns the CPU time of this process and of the ended commands, since the last takeCPU.
func (s *server) unreportedCPU() time.Duration { return host.CPUTime() + s.unitsCPU - s.reported }
