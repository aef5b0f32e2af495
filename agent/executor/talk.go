package executor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"idlegrid/agent/executor/internal/child"
	"idlegrid/agent/executor/internal/sandbox"
	"idlegrid/jobs"
	gridv1 "idlegrid/proto/grid/v1"
)

// loadTimeout bounds the time until a child has its program, compiled if need be.
const loadTimeout = 10 * time.Minute

// errTimeout is why a child is killed whose unit ran too long, or whose program took too long.
var errTimeout = errors.New("timeout")

// ErrStopped is a cause for cancelling a context. It ends a running unit like a timeout, so Run returns its output so far.
var ErrStopped = errors.New("the unit was stopped")

// ErrSource is in the error of a program or a unit for which a file is not here as it was when it was given to the Pool.
var ErrSource = jobs.Errorf(jobs.Unavailable, "a file that units need is gone or has changed")

// load gives the child its program. The error is an *UnusableError if the program is at fault.
func (p *process) load(ctx context.Context, prog *Program, request *gridv1.ExecutorLoad) error {
	release := p.limited(ctx, loadTimeout)
	defer release()
	err := p.out.Send(&gridv1.ExecutorRequest{Request: &gridv1.ExecutorRequest_Load{Load: request}})
	var reply gridv1.ExecutorReply
	if err == nil {
		err = p.in.Receive(&reply)
	}
	loaded := reply.GetLoaded()
	if err == nil && loaded == nil {
		err = errors.New("the executor answered something else than loaded")
	}
	if err != nil {
		if cause := context.Cause(ctx); cause != nil {
			return cause
		}
		p.kill(err)
		if why := p.reason(); ownFault(why) || errors.Is(why, errTimeout) {
			return fmt.Errorf("load a program: %w", why)
		}
		if p.kind.sandbox { // no code of the job has run yet
			return sandboxSetupError(errors.New(p.obituary()))
		}
		return &UnusableError{
			Failure: jobs.Failure{Kind: jobs.FailureCrash, Text: child.Text("while compiling, " + p.obituary())}, Killed: p.wasKilled(),
		}
	}
	p.program, p.warning = prog, loaded.GetWarning()
	p.besides.Add(int64(micros(loaded.GetCpuUs())))
	if fault := loaded.GetFault(); fault != "" {
		return fmt.Errorf("%w: %s", ErrSource, child.Text(fault))
	}
	if name := loaded.GetMissingCommand(); name != "" {
		return fmt.Errorf("%w: no input, package or program in %s provides %q", ErrNoCommand, sandbox.SystemPath, name)
	}
	if f := failureOf(loaded.GetFailure()); f.Failed() {
		return &UnusableError{Failure: f}
	}
	return nil
}

// limit bounds the memory of a child that is to run units, where the system can.
func (p *process) limit(bytes uint64) error {
	p.mu.Lock() // who freezes the child waits for it
	defer p.mu.Unlock()
	if p.left {
		return nil // as the reader of its replies will see
	}
	if err := p.seat.Limit(bytes); err != nil {
		return fmt.Errorf("limit the memory of an executor: %w", err)
	}
	return nil
}

// ownFault reports whether this side killed a child for a reason that is no fault of what ran in it.
func ownFault(why error) bool {
	return errors.Is(why, errFreeze) || errors.Is(why, ErrDropped) || errors.Is(why, errSpool) || errors.Is(why, ErrSource)
}

// loadRequest returns the part of a load request that both runtimes need.
func loadRequest(prog *Program) *gridv1.ExecutorLoad {
	l := prog.limits()
	return &gridv1.ExecutorLoad{
		Digest: prog.Digest[:], MemoryBytes: prog.Memory, Outputs: prog.Outputs, RequiredOutputs: prog.RequiredOutputs,
		Limits: &gridv1.ExecutorLimits{Stdout: l.Stdout, Stderr: l.Stderr, OutBytes: l.OutBytes, OutFiles: l.OutFiles},
	}
}

func filesToProto(files []File) []*gridv1.ExecutorFile {
	out := make([]*gridv1.ExecutorFile, len(files))
	for i, f := range files {
		out[i] = &gridv1.ExecutorFile{Path: f.Path, Source: f.Source, Size: f.Size, Executable: f.Executable}
	}
	return out
}

// run runs a unit on a loaded child. After an error, or a failure by the child's death,
// the child is not usable.
func (p *process) run(ctx context.Context, u *Unit, request *gridv1.ExecutorRun, scratch *scratch, log *slog.Logger) (Result, error) {
	if r := u.Resume; r != nil && len(r.Files) > 0 && u.Timeout > 0 && u.timeSpent(p.program) >= u.Timeout {
		return Result{}, &ResumeError{Why: "it claims more CPU time than the unit may take"} // another machine may say anything
	}
	start := p.clock()
	release := p.limited(ctx, u.timeLeft(p.program))
	defer release()
	r := receiver{limits: p.program.limits(), progress: u.Progress, output: u.Output}
	if u.Spool {
		r.spool.scratch = scratch
		defer r.spool.discard()
	}
	if u.Save != nil {
		r.saver = newSaver(u, p.program, log)
		r.saver.verify = func() error { return p.verifyFiles(ctx, p.clock()-start, false) }
		defer r.saver.close()
	}
	if u.Used != nil {
		defer p.meter(MeterInterval, u.Used)()
	}
	if u.Started != nil {
		u.Started()
	}
	done, err := p.exchange(request, &r)
	if err != nil {
		return p.lost(ctx, u, &r, lostBy{start: start, err: err})
	}
	if unfit := done.GetUnfit(); unfit != "" {
		p.besides.Add(int64(micros(done.GetCpuUs())))
		return Result{}, &ResumeError{Why: child.Text(unfit)}
	}
	cpu := p.unchargedCPU(micros(done.GetCpuUs()))
	p.units += cpu
	if done.GetSpent() {
		p.kill(errEnded)
	}
	if done.GetDiskFull() {
		return Result{Times: jobs.Times{CPU: cpu}}, diskFullError(done.GetScratchUsedBytes(), done.GetScratchAvailableBytes())
	}
	if fault := done.GetFault(); fault != "" {
		return Result{Times: jobs.Times{CPU: cpu}}, fmt.Errorf("%w: %s", ErrSource, child.Text(fault))
	}
	r.exitCode = done.GetExitCode()
	failure := verdict(done, u.Succeeded)
	if !failure.Failed() { // A failed unit is not expected to have its files.
		r.appendCopyNotice(u)
		r.appendRestartNotices(p.program, u)
		r.appendNotice(jobs.EffectsLine, done.GetEffects())
		r.appendNotice(jobs.OmissionLine, done.GetOmission())
		if missing := done.GetMissingOutput(); missing != "" {
			failure = jobs.Failure{Kind: jobs.FailureExit, Text: child.Text(missing)}
		}
	}
	return r.complete(Result{
		Failure: failure,
		Times:   jobs.Times{CPU: cpu, Wall: min(micros(done.GetWallUs()), p.clock()-start)},
		Killed:  done.GetKilled(),
		Memory:  min(done.GetMemoryBytes(), p.program.Memory), // a guest may have broken out into the child
	})
}

// timeLeft returns what is left of a unit's timeout for this run; 0: there is none.
func (u *Unit) timeLeft(prog *Program) time.Duration {
	if u.Timeout <= 0 || u.Resume == nil {
		return u.Timeout
	}
	return max(1, u.Timeout-u.timeSpent(prog))
}

// timeSpent estimates how long a resumed unit ran before. Only its CPU time is known.
func (u *Unit) timeSpent(prog *Program) time.Duration {
	return u.Resume.CPU / time.Duration(max(prog.Cores, 1))
}

func runRequest(u *Unit) *gridv1.ExecutorRun {
	run := &gridv1.ExecutorRun{Args: u.Args, Seed: u.Seed[:], Save: u.Save != nil, Stdin: u.Stdin}
	for _, v := range u.Env {
		run.Env = append(run.Env, &gridv1.EnvVar{Name: v.Name, Value: v.Value})
	}
	if u.Resume != nil {
		for _, f := range u.Resume.Files {
			run.Resume = append(run.Resume, &gridv1.ExecutorResume{Source: f.Path, Size: f.Blob.Size, Digest: f.Blob.Digest[:]})
		}
	}
	return run
}

// exchange sends a unit and receives what it gives, to the end.
func (p *process) exchange(run *gridv1.ExecutorRun, r *receiver) (*gridv1.ExecutorDone, error) {
	if err := p.out.Send(&gridv1.ExecutorRequest{Request: &gridv1.ExecutorRequest_Run{Run: run}}); err != nil {
		return nil, err
	}
	if r.saver != nil {
		defer r.saver.ask(p)()
	}
	for {
		var reply gridv1.ExecutorReply
		if err := p.in.Receive(&reply); err != nil {
			return nil, err
		}
		if done := reply.GetDone(); done != nil {
			return done, r.check()
		}
		if reply.GetAwaitsBackground() {
			p.awaitsBackground.Store(true)
		} else if err := r.take(&reply); err != nil {
			return nil, err
		}
	}
}

// lostBy is how a child was lost in the middle of a unit.
type lostBy struct {
	start time.Duration // by the child's clock
	err   error
}

// lost is the result of a unit whose child is dead, or makes no sense and is killed here.
func (p *process) lost(ctx context.Context, u *Unit, r *receiver, by lostBy) (Result, error) {
	p.kill(by.err)
	why := p.reason()
	result := Result{Times: jobs.Times{CPU: p.lostCPU(), Wall: p.clock() - by.start}}
	switch {
	case errors.Is(why, errTimeout):
		result.Failure = jobs.Failure{Kind: jobs.FailureTimeout, Text: fmt.Sprintf("ran longer than %v", u.Timeout)}
	case errors.Is(why, ErrStopped):
		result.Failure = jobs.Failure{Kind: jobs.FailureTimeout, Text: why.Error()}
	case ctx.Err() != nil:
		return Result{Times: result.Times, Memory: p.memoryAtKill()}, context.Cause(ctx)
	case ownFault(why):
		return Result{Times: result.Times, Memory: p.memoryAtKill()}, why
	case p.tree != nil && p.tree.OutOfMemory():
		result.Failure, result.Memory = jobs.Failure{Kind: jobs.FailureMemory, Text: sandbox.MemoryText(p.program.Memory)}, p.program.Memory
	default:
		text := p.obituary()
		if errors.Is(why, errProtocol) { // then it was killed here
			text = why.Error() + "; " + text
		} else {
			result.Killed = p.wasKilled()
		}
		result.Failure = jobs.Failure{Kind: jobs.FailureCrash, Text: child.Text(text)}
	}
	r.appendRestartNotices(p.program, u)
	return r.complete(result)
}

// verdict is the failure of a unit that came to its end.
func verdict(done *gridv1.ExecutorDone, succeeded func(uint32) bool) jobs.Failure {
	if f := failureOf(done.GetFailure()); f.Failed() {
		return f
	}
	if succeeded == nil {
		succeeded = func(code uint32) bool { return code == 0 }
	}
	if succeeded(done.GetExitCode()) {
		return jobs.Failure{}
	}
	if f := failureOf(done.GetOtherwise()); f.Failed() {
		return f
	}
	return jobs.Failure{Kind: jobs.FailureExit, Text: fmt.Sprintf("exit code %d", done.GetExitCode())}
}

// failureOf reads a failure as a child tells it. A child runs a stranger's program: it is taken at its word
// only in what its own unit may say of itself.
func failureOf(f *gridv1.Failure) jobs.Failure {
	if f.GetKind() == gridv1.FailureKind_FAILURE_KIND_UNSPECIFIED {
		return jobs.Failure{}
	}
	kind := min(max(f.GetKind(), gridv1.FailureKind_FAILURE_KIND_EXIT), gridv1.FailureKind_FAILURE_KIND_INPUT)
	return jobs.Failure{Kind: jobs.FailureKind(kind), Text: child.Text(f.GetText())}
}

func micros(n uint64) time.Duration {
	return time.Duration(min(n, uint64(24*time.Hour/time.Microsecond)*366)) * time.Microsecond
}
