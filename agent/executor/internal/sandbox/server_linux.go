package sandbox

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"idlegrid/agent/executor/internal/child"
	"idlegrid/agent/executor/internal/host"
	"idlegrid/agent/executor/internal/wire"
	gridv1 "idlegrid/proto/grid/v1"
)

// server answers the agent's requests. It does all its work on one thread, because switching threads costs a large part
// of a short unit's time.
type server struct {
	in        *wire.Reader
	out       *wire.Writer
	load      *gridv1.ExecutorLoad
	workspace *workspace
	buf       []byte
	reported  time.Duration // CPU time in replies so far
}

// Serve runs PID 1 of a sandbox until its standard input ends. It does not return.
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
	fmt.Fprintln(os.Stderr, "sandbox:", err)
	os.Exit(child.ExitProtocol)
}

func (s *server) setUp(priority host.Priority) (err error) {
	if err := protectExecutable(); err != nil {
		return err
	}
	// Only the agent ends this process. The signals are caught, because units would inherit ignoring them.
	signal.Notify(make(chan os.Signal, 1), unix.SIGINT, unix.SIGTERM, unix.SIGHUP, unix.SIGQUIT)
	loaded := new(gridv1.ExecutorLoaded)
	if err := host.StepBack(priority); err != nil {
		loaded.Warning = err.Error()
	}
	var request gridv1.ExecutorRequest
	if err := s.in.Receive(&request); err != nil {
		return err
	}
	if s.load = request.GetLoad(); s.load.GetSandbox() == nil {
		return errors.New("the first request does not describe a sandbox")
	}
	if err := errors.Join(startLoopback(), enterRoot(s.load)); err != nil {
		return err
	}
	if s.workspace, err = openWorkspace(); err != nil {
		return err
	}
	if err := confine(s.load.GetSandbox().GetDiskBytes()); err != nil {
		return err
	}
	if command := s.load.GetSandbox().GetCommand(); command != "" {
		loaded.MissingCommand = missingCommand(command, s.environment(nil))
	}
	loaded.CpuUs = s.takeCPU()
	return s.out.Send(&gridv1.ExecutorReply{Reply: &gridv1.ExecutorReply_Loaded{Loaded: loaded}})
}

func (s *server) serveRequest() error {
	var request gridv1.ExecutorRequest
	if err := s.in.Receive(&request); err != nil {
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
	if err := u.run(); errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
		u.done.DiskFull, u.done.Spent = true, true
	} else if err != nil {
		return err
	}
	u.done.WallUs, u.done.CpuUs = micros(time.Since(start)), s.takeCPU()
	return s.out.Send(&gridv1.ExecutorReply{Reply: &gridv1.ExecutorReply_Done{Done: u.done}})
}

// unreportedCPU returns the CPU time of this process and of all that it has reaped, since the last takeCPU.
func (s *server) unreportedCPU() time.Duration {
	var children unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_CHILDREN, &children) // fails only for invalid arguments
	return host.CPUTime() + time.Duration(children.Utime.Nano()+children.Stime.Nano()) - s.reported
}

func (s *server) takeCPU() uint64 {
	cpu := s.unreportedCPU()
	s.reported += cpu
	return micros(cpu)
}
