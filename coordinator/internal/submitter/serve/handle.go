package serve

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync/atomic"

	"idlegrid/coordinator/internal/submitter/collect"
	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/gridclient/progress"
	"idlegrid/coordinator/internal/submitter/gridclient/submitting"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/coordinator/internal/submitter/risk"
	"idlegrid/coordinator/internal/submitter/warnings"
	"idlegrid/coordinator/internal/timing"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/notice"
)

// servedJob is a submitted or attached job of a Backend.
type servedJob interface {
	// describe returns the label of its results folder, and its state when the handle was opened.
	describe() (label results.Job, state string)
	// follow writes the results into the folder and reports them to h. It returns the final state.
	follow(ctx context.Context, folder *results.Folder, h *handle) (state string, err error)
	// ack seals a complete job, unless the flush of its delivered files fails. It cancels any other live job.
	ack(ctx context.Context, flush func() error) error
	cancel(context.Context) error
}

// handle is the work for one id, from the request that opens it to its last event.
type handle struct {
	request
	server *server
	last   any // the last event, unless there is an error

	// starting ends when the job is no longer wanted, and following at any request that closes the handle.
	starting, following         context.Context
	stopStarting, stopFollowing context.CancelFunc
	closing                     string // that request; it is set before either context is cancelled

	accepted, failed atomic.Uint64 // results that were sent
}

func newHandle(ctx context.Context, s *server, r request) *handle {
	h := &handle{request: r, server: s, last: header{"closed", r.ID}}
	h.starting, h.stopStarting = context.WithCancel(ctx)
	h.following, h.stopFollowing = context.WithCancel(ctx)
	return h
}

// close asks the handle to end. Only the first request counts. The caller holds the server's lock.
func (h *handle) close(request string) {
	if h.closing != "" {
		return
	}
	h.closing = request
	h.stopFollowing()
	// A detached submission must still happen, and an attached job must be found before it can be ended.
	if detach := request == requestDetach; h.Request == requestCheck || h.Request == requestSubmit && !detach || h.Request == requestAttach && detach {
		h.stopStarting()
	}
}

// closeAtExit returns the request that applies if the client sends none.
func (h *handle) closeAtExit() string {
	if h.Request == requestSubmit && h.CancelOnExit {
		return requestCancel
	}
	return requestDetach
}

// run does all the handle's work. ctx outlasts the request that closes it.
func (h *handle) run(ctx context.Context) (err error) {
	defer h.stopStarting()
	defer h.stopFollowing()
	if h.Request == requestCheck {
		return h.unlessInterrupted(ctx, h.check(h.starting))
	}
	if slices.Contains(fileRequests(), h.Request) {
		h.last, err = h.answer()
		return err
	}
	j, err := h.start(h.starting)
	if err != nil {
		return h.unlessInterrupted(ctx, err)
	}
	flushDelivered := h.server.unflushed.Barrier()
	label, state := j.describe()
	h.server.out.send(submittedEvent{header{"submitted", h.ID}, label.ID.String(), label.Name, label.Units, state})
	dir, err := os.MkdirTemp(h.server.temp, "results-")
	if err == nil {
		err = h.follow(j, dir)
	}
	if err == nil || h.following.Err() != nil {
		<-h.following.Done()
		err = nil
	}
	h.server.mu.Lock()
	h.close(h.closeAtExit()) // After an error the client cannot close the handle.
	h.server.mu.Unlock()
	switch h.closing {
	case requestAck:
		err = errors.Join(err, j.ack(ctx, flushDelivered))
	case requestCancel:
		err = errors.Join(err, j.cancel(ctx))
	}
	return errors.Join(err, os.RemoveAll(dir))
}

// unlessInterrupted drops the error of a start that the client has stopped, unless a job may be left behind.
func (h *handle) unlessInterrupted(ctx context.Context, err error) error {
	if _, mayRun := errors.AsType[*submitting.MayRunError](err); h.starting.Err() != nil && ctx.Err() == nil && !mayRun {
		return nil
	}
	return err
}

func (h *handle) check(ctx context.Context) error {
	file, err := h.load(ctx)
	if err == nil {
		err = h.server.backend.check(ctx, file)
	}
	if err == nil && ctx.Err() == nil {
		m := &file.Spec.Job
		h.last = checkedEvent{header{"checked", h.ID}, m.Timeout.Seconds(), m.TimeoutIsDefault, m.UnitCores()}
	}
	return err
}

func (h *handle) start(ctx context.Context) (servedJob, error) {
	defer h.server.requestPoolCheck()
	if h.Request == requestAttach {
		return h.server.backend.attach(ctx, h.Job)
	}
	file, err := h.load(ctx)
	if err != nil {
		return nil, err
	}
	return h.server.backend.submit(ctx, file, h.notify)
}

// load checks the job.yaml, and solves and downloads its packages.
func (h *handle) load(ctx context.Context) (*draft.Draft, error) {
	accepted := risk.Accepted{Names: h.AcceptRisks, Option: "accept_risks"}
	return draft.Prepare(ctx, draft.Source{Path: h.Path}, draft.Options{
		Notify: h.notify, Allow: h.Allow, AbsolutePath: h.AbsolutePath, Accepted: accepted, SkipUnsent: true,
	})
}

// follow sends the job's results, and then the done event.
func (h *handle) follow(j servedJob, dir string) error {
	label, _ := j.describe()
	folder, err := results.Open(dir, label)
	if err != nil {
		return err
	}
	state, err := j.follow(h.following, folder, h)
	if err := errors.Join(err, folder.Close()); err != nil {
		return err
	}
	if state == progress.StateDone && h.failed.Load() > 0 { // A retry has fixed a unit after its failure was sent.
		state = progress.StateIncomplete
	}
	h.server.out.send(doneEvent{header{"done", h.ID}, state, h.accepted.Load(), h.failed.Load()})
	return nil
}

func (h *handle) notify(n notice.Notice) { h.server.out.send(h.noticeEvent(n)) }

func (h *handle) noticeEvent(n notice.Notice) noticeEvent {
	parts := partsOf(n)
	n.Kind = parts.Level
	return noticeEvent{messageEvent{header{"notice", h.ID}, n.String()}, parts}
}

func (h *handle) sendWaiting(message string, held bool) {
	h.server.out.send(waitingEvent{messageEvent{header{"waiting", h.ID}, message}, held})
}

func (h *handle) sendTiming(n timing.Notice) {
	if n.Kind == timing.Sleep { // SERVE.md has no such kind.
		h.notify(notice.Warningf("%s", n.Text).WithHint(n.Hint))
		return
	}
	e := h.noticeEvent(notice.Warningf("%s", n.Message(nil)).WithHint(n.Hint))
	e.Message = e.Text // Clients add the prefix and the hint themselves.
	h.server.out.send(timingEvent{e, n.Kind, n.Text, n.Units})
}

// sink returns the sink that writes each unit into the folder and reports it.
func (h *handle) sink(folder *results.Folder) collect.Sink {
	return &collect.Visitor{Folder: folder, Visit: func(unit uint64, r *results.Result) error {
		return h.sendResult(folder, unit, r)
	}}
}

// sendResult reports a unit that is in the folder.
func (h *handle) sendResult(folder *results.Folder, unit uint64, r *results.Result) error {
	e := resultEvent{header: header{"result", h.ID}, Unit: unit, Status: ledger.Accepted.String(), Folder: folder.UnitDir(unit)}
	notices, err := folder.UnitNotices(unit, r.Status)
	if err != nil {
		return err
	}
	var job warnings.Job
	if h.Python {
		job.Caller = warnings.Python
	}
	for _, w := range job.Of(notices) {
		e.Warnings = append(e.Warnings, unitWarning{partsOf(w.Notice), w.Topic})
	}
	if r.Status == ledger.Accepted {
		h.accepted.Add(1)
	} else {
		h.failed.Add(1)
		e.Status, e.Failure = ledger.Failed.String(), &results.MetaFailure{Kind: r.Status.String()}
		if r.Failure.Failed() {
			e.Failure = &results.MetaFailure{Kind: r.Failure.Kind.String(), Text: r.Failure.Text}
			e.Stopped = r.Stopped
		}
	}
	h.server.out.send(e)
	return nil
}
