package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"idlegrid/agent/executor"
	"idlegrid/coordinator/internal/results"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
)

// localJob is a job that is run on this machine alone.
type localJob struct {
	manifest *manifest.Manifest
	identity jobs.Digest // of all that an outcome depends on
	program  executor.Program
	combine  executor.Program // without inputs; of no use if nothing is to be combined
	files    []manifest.File
}

func newLocalJob(build *manifest.Build) (*localJob, error) {
	m := build.Manifest
	identity, err := m.Identity()
	if err != nil {
		return nil, err
	}
	source := make(map[jobs.Digest]string)
	for _, f := range build.Files {
		if source[f.Blob.Digest], err = filepath.Abs(f.Path); err != nil {
			return nil, fmt.Errorf("find %s: %w", f.Path, err)
		}
	}
	j := &localJob{manifest: m, identity: identity, files: build.Files, program: executor.Program{
		Path: source[m.Program.Digest], Digest: m.Program.Digest, Memory: m.Memory,
	}}
	if !m.Stdin.IsZero() {
		j.program.Stdin = source[m.Stdin.Digest]
	}
	for _, in := range build.Inputs {
		j.program.Inputs = append(j.program.Inputs,
			executor.File{Path: in.Path, Source: source[in.Blob.Digest], Size: in.Blob.Size})
	}
	if c := m.Combine; c != nil {
		// A unit's limit of memory is none of one that sees the results of all.
		j.combine = executor.Program{Path: source[c.Program.Digest], Digest: c.Program.Digest, Memory: manifest.MaxMemory}
	}
	return j, nil
}

// unit returns what the executor is told of a unit: the same as an agent's would be.
func (j *localJob) unit(n uint64) *executor.Unit {
	args, env := j.manifest.Command(n)
	return &executor.Unit{
		Args: args, Env: env, Timeout: j.manifest.Timeout, Succeeded: j.manifest.Succeeded,
		Seed: manifest.Seed(j.identity, n),
	}
}

// unchanged returns an error if a file of the job was written to: they are read where they lie, and somebody may work on
// them. No result counts before this was asked after its run.
func (j *localJob) unchanged() error {
	for _, f := range j.files {
		if err := f.Unchanged(); err != nil {
			return jobs.WithHint(err, "run the job again, with --replace since it is another one now")
		}
	}
	return nil
}

// try runs a unit once.
func (j *localJob) try(ctx context.Context, pool results.Pool, n uint64) (*results.Result, error) {
	ran, err := pool.Run(ctx, &j.program, j.unit(n))
	if err == nil && ctx.Err() != nil {
		err = context.Cause(ctx) // An interrupt may have hit the executor first, which then looks like a crash.
	}
	if err != nil {
		return nil, fmt.Errorf("run unit %d: %w", n, err)
	}
	r := &results.Result{
		Status: ledger.Accepted, Outcome: ran.Outcome, Failure: ran.Failure, Times: ran.Times,
		Runtime: executor.Runtime(), Platform: platform(),
	}
	if r.Failure.Failed() {
		r.Status = ledger.Failed
	}
	return r, nil
}

// retry runs a unit as often as the manifest allows, until it succeeds.
func (j *localJob) retry(ctx context.Context, pool results.Pool, n uint64) (*results.Result, error) {
	for attempt := uint32(0); ; attempt++ {
		r, err := j.try(ctx, pool, n)
		if err != nil {
			return nil, err
		}
		r.Attempt = attempt
		if !r.Failure.Failed() || attempt >= j.manifest.Retries {
			return r, nil
		}
	}
}

// localRun is one go at a job's units.
type localRun struct {
	*localJob
	pool   results.Pool
	folder *results.Folder
	cores  int
	show   *progress

	mu           sync.Mutex // guards everything below
	done, failed uint64
}

// units runs those that are not in the folder yet.
func (r *localRun) units(ctx context.Context, todo []uint64) error {
	r.done = r.manifest.Units - uint64(len(todo))
	r.show.Update(r.done, 0, r.manifest.Units, r.cores)
	if len(todo) == 0 {
		return nil
	}
	r.show.First("compiling " + filepath.Base(r.program.Path))
	if err := r.pool.Prepare(ctx, &r.program); err != nil {
		return err
	}
	r.show.Update(r.done, 0, r.manifest.Units, r.cores)
	var next atomic.Uint64
	g, ctx := errgroup.WithContext(ctx)
	for range min(r.cores, len(todo)) {
		g.Go(func() error { return r.slot(ctx, todo, &next) })
	}
	return g.Wait()
}

// runsPerLook is how many times as long a slot runs units as it looks at the job's files. Of a job with thousands of files
// and short units many results wait for one look; of others each is kept at once.
const runsPerLook = 10

// maxUnlooked bounds the work whose results wait in memory: a look at a network drive may have taken minutes.
const maxUnlooked = time.Second

// slot runs one unit after the other, those at which next points.
func (r *localRun) slot(ctx context.Context, todo []uint64, next *atomic.Uint64) error {
	ran := map[uint64]*results.Result{}
	var due time.Time
	for i := next.Add(1) - 1; i < uint64(len(todo)); i = next.Add(1) - 1 {
		result, err := r.retry(ctx, r.pool, todo[i])
		if err != nil {
			_, keepErr := r.keep(ran)
			return cmp.Or(keepErr, err) // a file that was changed may be why
		}
		if ran[todo[i]] = result; time.Now().Before(due) {
			continue
		}
		looked, err := r.keep(ran)
		if err != nil {
			return err
		}
		due = time.Now().Add(min(runsPerLook*looked, maxUnlooked))
	}
	_, err := r.keep(ran)
	return err
}

// keep moves results into the folder if the job's files are unchanged, and returns how long it took to see that.
func (r *localRun) keep(ran map[uint64]*results.Result) (looked time.Duration, err error) {
	begun := time.Now()
	if err := r.unchanged(); err != nil {
		return 0, err
	}
	looked = time.Since(begun)
	for n, result := range ran {
		if err := r.put(n, result); err != nil {
			return 0, err
		}
		delete(ran, n)
	}
	return looked, nil
}

// missing notes the units that are there already and returns the others.
func missing(folder *results.Folder, units uint64) []uint64 {
	var todo []uint64
	for n := range units {
		digest, ok := folder.Verified(n)
		if !ok {
			todo = append(todo, n)
			continue
		}
		folder.Note(results.Row{Unit: n, Status: ledger.Accepted, Digest: digest})
	}
	return todo
}

func (r *localRun) put(n uint64, result *results.Result) error {
	if err := r.folder.Put(n, result); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.done++
	if result.Failure.Failed() {
		r.failed++
	}
	r.show.Update(r.done, r.failed, r.manifest.Units, r.cores)
	return nil
}

// newPool returns executors, and the function that ends them. The log may be nil.
func newPool(slots int, log *slog.Logger) (*executor.Pool, func() error, error) {
	dir, cleanup, err := compiledDir()
	if err != nil {
		return nil, nil, err
	}
	pool := executor.NewPool(executor.Options{Slots: slots, Cache: dir, Log: log})
	return pool, func() error {
		pool.Close()
		return cleanup()
	}, nil
}

// compiledDir returns a folder for compiled programs: the user's cache or, where there is none, such as for
// a build server's user without a home, one for this time only.
func compiledDir() (dir string, cleanup func() error, err error) {
	base, err := os.UserCacheDir()
	if err == nil {
		dir = filepath.Join(base, "idlegrid", "compiled")
		err = os.MkdirAll(dir, 0o700)
	}
	if err == nil {
		return dir, func() error { return nil }, nil
	}
	temp, tempErr := os.MkdirTemp("", "gridctl-compiled-")
	if tempErr != nil {
		return "", nil, fmt.Errorf("make a folder for compiled programs: %w", errors.Join(err, tempErr))
	}
	return temp, func() error { return os.RemoveAll(temp) }, nil
}

// platform returns what this machine is, as reports name it.
func platform() string { return runtime.GOOS + "/" + runtime.GOARCH }
