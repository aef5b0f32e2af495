//go:build linux || windows

package sandbox

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"time"

	"idlegrid/agent/executor/internal/child"
	"idlegrid/agent/executor/internal/host"
	"idlegrid/agent/executor/internal/wire"
	"idlegrid/agent/peer/durable"
	gridv1 "idlegrid/proto/grid/v1"
)

// server answers the agent's requests. On Linux it does all its work on one thread, because switching threads costs a large part
// of a short unit's time.
type server struct {
	systemState //nolint:unused // used on Windows
	paths       paths
	in          *wire.Reader
	out         *wire.Writer
	load        *gridv1.ExecutorLoad
	workspace   *workspace
	buf         []byte
	reported    time.Duration // CPU time in replies so far
	warning     error         // the failures of setUp that do not keep units from running
}

// paths are the files and folders of a sandbox, as the server sees them.
type paths struct {
	staged, writable, checkpoint, stop string
	// saved holds the unit's latest checkpoint until the agent asks for one. A program may save far more often than the
	// agent wants to store checkpoints.
	saved string
}

// Serve runs the first process of a sandbox until its standard input ends. It does not return.
func Serve(priority host.Priority) {
	runtime.LockOSThread()
	runtime.GOMAXPROCS(2)
	s := &server{in: wire.NewReader(os.Stdin, wire.MaxRequest), out: wire.NewWriter(os.Stdout), buf: make([]byte, wire.Piece)}
	err := s.setUp(priority)
	for err == nil {
		err = s.serveRequest()
	}
	if errors.Is(err, io.EOF) {
		os.Exit(0)
	}
	fmt.Fprintln(os.Stderr, "sandbox:", host.WithErrorCode(err))
	os.Exit(child.ExitProtocol)
}

func (s *server) setUp(priority host.Priority) error {
	if err := protectSelf(); err != nil {
		return err
	}
	s.warning = host.StepBack(priority)
	var request gridv1.ExecutorRequest
	if err := s.in.Receive(&request); err != nil {
		return err
	}
	if s.load = request.GetLoad(); s.load.GetSandbox() == nil {
		return errors.New("the first request does not describe a sandbox")
	}
	if err := s.openSandbox(); err != nil {
		return err
	}
	loaded := new(gridv1.ExecutorLoaded)
	if s.warning != nil {
		loaded.Warning = s.warning.Error()
	}
	if command := s.load.GetSandbox().GetCommand(); command != "" {
		loaded.MissingCommand = s.missingCommand(command, s.environment(nil))
	}
	loaded.CpuUs = s.takeCPU()
	return s.out.Send(&gridv1.ExecutorReply{Reply: &gridv1.ExecutorReply_Loaded{Loaded: loaded}})
}

func (s *server) serveRequest() error {
	request, err := s.nextRequest()
	if err != nil {
		return err
	}
	if request.GetSave() != nil {
		return nil // its unit has just ended
	}
	if len(request.GetRun().GetArgs()) == 0 {
		return errors.New("expected a request to run a command")
	}
	start := time.Now()
	u := &unit{server: s, request: request.GetRun(), done: new(gridv1.ExecutorDone), content: emptyContent}
	if err := u.run(); durable.IsDiskFull(err) {
		u.recordDiskFull()
	} else if err != nil {
		return err
	}
	u.done.WallUs, u.done.CpuUs = micros(time.Since(start)), s.takeCPU()
	return s.out.Send(&gridv1.ExecutorReply{Reply: &gridv1.ExecutorReply_Done{Done: u.done}})
}

// environment returns the sandbox's variables, overridden by a unit's.
func (s *server) environment(overrides []*gridv1.EnvVar) []string {
	env := slices.Clone(s.load.GetSandbox().GetVariables())
	for _, v := range overrides {
		env = host.SetVariable(env, v.GetName()+"="+v.GetValue())
	}
	return env
}

func (s *server) takeCPU() uint64 {
	cpu := s.unreportedCPU()
	s.reported += cpu
	return micros(cpu)
}
