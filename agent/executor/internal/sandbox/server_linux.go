package sandbox

import (
	"errors"
	"os"
	"os/signal"
	"time"

	"golang.org/x/sys/unix"

	"idlegrid/agent/executor/internal/host"
	gridv1 "idlegrid/proto/grid/v1"
)

// systemState is empty on Linux, where the namespaces hold the state.
type systemState = struct{} //nolint:unused // the server embeds it, and only Windows has fields in it

func protectSelf() error {
	if err := protectExecutable(); err != nil {
		return err
	}
	// Only the agent ends this process. The signals are caught, because units would inherit ignoring them.
	signal.Notify(make(chan os.Signal, 1), unix.SIGINT, unix.SIGTERM, unix.SIGHUP, unix.SIGQUIT)
	return nil
}

func (s *server) openSandbox() (err error) {
	s.paths = paths{staged: stagedDir, writable: writableDir, checkpoint: CheckpointDir, stop: writableDir + StopFile, saved: writableDir + "/saved"}
	if err := errors.Join(startLoopback(), enterRoot(s.load)); err != nil {
		return err
	}
	setup := s.load.GetSandbox()
	if s.workspace, err = openWorkspace(setup); err != nil {
		return err
	}
	setup.Variables = host.SetVariable(setup.GetVariables(), "PWD="+s.workspace.startDir())
	s.warning = errors.Join(s.warning, customizePythons())
	return confine(setup.GetDiskBytes())
}

func (s *server) nextRequest() (*gridv1.ExecutorRequest, error) {
	request := new(gridv1.ExecutorRequest)
	return request, s.in.Receive(request)
}

// unreportedCPU returns the CPU time of this process and of all that it has reaped, since the last takeCPU.
func (s *server) unreportedCPU() time.Duration {
	var children unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_CHILDREN, &children) // fails only for invalid arguments
	return host.CPUTime() + time.Duration(children.Utime.Nano()+children.Stime.Nano()) - s.reported
}
