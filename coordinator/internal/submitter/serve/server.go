// Package serve implements gridctl serve, through which programs in other languages run jobs. It reads requests and writes events
// as JSON lines; proto/SERVE.md defines them.
package serve

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"idlegrid/coordinator/internal/submitter/draft"
	"idlegrid/coordinator/internal/submitter/draft/offer"
	"idlegrid/coordinator/internal/submitter/draft/sent"
	"idlegrid/coordinator/internal/submitter/flush"
	"idlegrid/coordinator/internal/submitter/local"
	"idlegrid/coordinator/internal/submitter/results/provenance"
	"idlegrid/coordinator/internal/submitter/undo"
	"idlegrid/jobs"
	"idlegrid/jobs/await"
	"idlegrid/jobs/notice"
	"idlegrid/jobs/tempdir"
)

const (
	// poolCheckEvery is how often the pool's cores are counted while handles are open.
	poolCheckEvery = 10 * time.Second
	// exitTimeout bounds the submissions, acks and cancels that are finished at exit.
	exitTimeout = 30 * time.Second
)

// Backend runs jobs. See Grid and Local.
type Backend interface {
	// cores returns the cores that are offered now.
	cores(context.Context) int
	// check completes the checks and packages of a prepared file.
	check(context.Context, *draft.Draft) error
	// submit leaves no job behind if it fails, unless the error is a *upload.MayRunError.
	submit(ctx context.Context, file *draft.Draft, notify func(notice.Notice)) (servedJob, error)
	attach(ctx context.Context, name string) (servedJob, error)
	close() error
}

// Options configure Run.
type Options struct {
	In      io.Reader
	Out     io.Writer
	Version string
	// Open returns the backend, which Run closes.
	Open func(context.Context) (Backend, error)
	// Warn receives errors that happen at exit, when the client may be gone.
	Warn func(error)
	// Answers are those of the login, for the request offer.
	Answers offer.Answers
	// Flush replaces this system's calls for flushing. It is optional.
	Flush flush.Method
}

type server struct {
	backend   Backend
	out       *output
	warn      func(error)
	answers   offer.Answers
	temp      string // has the scratch folder and the handles' results folders
	backups   undo.Backups
	checkPool chan struct{} // asks for a count of the cores
	work      sync.WaitGroup
	unflushed flush.Queue // the files to flush before the next seal

	mu      sync.Mutex // guards the fields below, and handle.closing
	handles map[string]*handle
	outputs map[outputPlace]map[string]provenance.Output // see rememberOutputs
	exiting bool
}

// Run serves requests until the input ends, the output breaks or ctx ends. If it cannot start, the error is also its only event.
// A read of Options.In may still be pending when it returns.
func Run(ctx context.Context, o Options) (err error) {
	s := &server{
		out: newOutput(o.Out), warn: o.Warn, answers: o.Answers, checkPool: make(chan struct{}, 1),
		handles: map[string]*handle{}, outputs: map[outputPlace]map[string]provenance.Output{},
	}
	s.unflushed.Method = o.Flush
	defer s.out.close()
	if s.backend, err = o.Open(ctx); err != nil {
		s.out.send(newErrorEvent("", err))
		return err
	}
	defer func() { err = errors.Join(err, s.backend.close()) }()
	scratch, remove, err := s.makeFolders()
	if err != nil {
		s.out.send(newErrorEvent("", err))
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	cores := s.backend.cores(ctx)
	s.out.send(helloEvent{
		header: header{Event: "hello"}, Protocol: protocolVersion, Revision: protocolRevision, Version: o.Version, Cores: cores, Scratch: scratch,
		SecretNames: sent.NamesInMemory(), Cache: filepath.Dir(s.temp), Requests: fileRequests(),
	})
	if err := undo.Prune(); err != nil {
		s.warn(err)
	}
	defer s.recordOutputs()
	return s.serve(ctx, o.In, cores)
}

// makeFolders creates the temporary folder, on disk because the system's is often in memory.
func (s *server) makeFolders() (scratch string, remove func() error, err error) {
	cache, removeCache, err := local.CacheDir()
	if err != nil {
		return "", nil, err
	}
	temp, err := tempdir.New(cache, "serve")
	if err != nil {
		return "", nil, errors.Join(err, removeCache())
	}
	remove = func() error { return errors.Join(temp.Remove(), removeCache()) }
	if s.temp, err = filepath.Abs(temp.Path); err == nil {
		scratch = filepath.Join(s.temp, "scratch")
		err = os.Mkdir(scratch, 0o700)
	}
	if err != nil {
		return "", nil, errors.Join(err, remove())
	}
	return scratch, remove, nil
}

func (s *server) serve(ctx context.Context, in io.Reader, cores int) (err error) {
	working, abort := context.WithCancelCause(context.WithoutCancel(ctx)) // Jobs are cancelled after a signal too.
	defer abort(nil)
	watching, stopWatching := context.WithCancel(ctx)
	s.work.Go(func() { s.watchPool(watching, cores) })
	inputEnded := make(chan error, 1)
	go func() { inputEnded <- readRequests(in, func(r request, err error) { s.dispatch(working, r, err) }) }()
	select {
	case err = <-inputEnded:
	case <-ctx.Done():
	case <-s.out.stopped:
	}
	stopWatching()
	s.closeAll()
	deadline := time.AfterFunc(exitTimeout, func() { abort(jobs.Errorf(jobs.Unavailable, "gridctl serve gave up after %s at exit", exitTimeout)) })
	defer deadline.Stop()
	s.work.Wait()
	return err
}

// dispatch starts a request, or reports why it is invalid.
func (s *server) dispatch(ctx context.Context, r request, invalid error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.handles[r.ID]
	switch {
	case s.exiting:
	case h != nil && invalid != nil: // With the id, the error would look like the handle's last event.
		s.out.send(newErrorEvent("", jobs.Errorf(jobs.Invalid, "id %.80q: %w", r.ID, invalid)))
	case h != nil && r.opens():
		s.out.send(newErrorEvent("", jobs.Errorf(jobs.Exists, "cannot %s: the id %.80q is in use", r.Request, r.ID)))
	case h != nil:
		h.close(r.Request)
	case invalid != nil:
		s.out.send(newErrorEvent(r.ID, invalid))
	case r.opens():
		h = newHandle(ctx, s, r)
		s.handles[r.ID] = h
		s.work.Go(func() { s.release(h, h.run(ctx)) })
	default:
		s.out.send(newErrorEvent(r.ID, jobs.Errorf(jobs.NotFound, "cannot %s: no open handle has the id %.80q", r.Request, r.ID)))
	}
}

// release sends a handle's last event and frees its id.
func (s *server) release(h *handle, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.handles, h.ID)
	if err != nil {
		if h.last = newErrorEvent(h.ID, err); s.exiting {
			s.warn(err)
		}
	}
	s.out.send(h.last)
}

// closeAll closes the handles that the client has left open, and accepts no more requests.
func (s *server) closeAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.exiting = true
	for _, h := range s.handles {
		h.close(h.closeAtExit())
	}
}

// watchPool sends an event whenever the number of cores changes.
func (s *server) watchPool(ctx context.Context, cores int) {
	for tick := time.Tick(poolCheckEvery); ; {
		select {
		case <-ctx.Done():
			return
		case <-s.checkPool:
		case <-tick:
			if s.isIdle() {
				continue
			}
		}
		if now := s.backend.cores(ctx); now != cores && ctx.Err() == nil {
			cores = now
			s.out.send(poolEvent{header{Event: "pool"}, cores})
		}
	}
}

func (s *server) isIdle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.handles) == 0
}

func (s *server) requestPoolCheck() {
	await.Wake(s.checkPool)
}
