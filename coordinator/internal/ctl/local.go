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
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"idlegrid/agent/executor"
	"idlegrid/agent/stage"
	"idlegrid/coordinator/internal/results"
	"idlegrid/coordinator/internal/reuse"
	"idlegrid/jobs"
	"idlegrid/jobs/ledger"
	"idlegrid/jobs/manifest"
	"idlegrid/jobs/tempdir"
)

// localJob is a job that is run on this machine alone.
type localJob struct {
	*loadedJob
	manifest *manifest.Manifest
	staged   *stage.Job
}

func newLocalJob(ctx context.Context, job *loadedJob) (j *localJob, err error) {
	j = &localJob{loadedJob: job, manifest: job.build.Manifest}
	if j.staged, err = stage.Load(ctx, job.plan, localFetch(job.build)); err != nil {
		return nil, err
	}
	return j, nil
}

// localFetch finds a job's blobs among the submitter's own files.
func localFetch(build *manifest.Build) stage.Fetch {
	paths := make(map[jobs.Blob]string, len(build.Files))
	for _, f := range slices.Concat(build.Files, build.Packed) {
		paths[f.Blob] = f.Path
	}
	return func(_ context.Context, b jobs.Blob) (string, error) { return filepath.Abs(paths[b]) }
}

// resultsID identifies everything that the contents of a results folder depend on.
func (j *localJob) resultsID() (jobs.Digest, error) {
	id := j.plan.Identity
	if j.manifest.Reuses() { // Its identity covers only what all units share.
		return reuse.Fingerprint(j.plan)
	}
	for _, in := range j.plan.Inputs {
		if in.Imported {
			id = jobs.DigestOf(fmt.Appendf(id[:], "%s\x00%s", in.Path, in.Blob.Digest))
		}
	}
	if first := j.manifest.First; first != 0 {
		return manifest.Seed(id, first), nil
	}
	return id, nil
}

// preparation describes the work before the first unit.
func (j *localJob) preparation() string {
	if j.manifest.IsNative() {
		return "preparing the environment"
	}
	return "compiling " + filepath.Base(j.staged.Program.Path)
}

// unchanged returns an error if a file of the job was written to: they are read where they lie, and somebody may work on
// them. No result counts before this was asked after its run.
func (j *localJob) unchanged() error {
	for _, files := range [][]manifest.File{j.build.Files, j.build.Packed} {
		for _, f := range files {
			if err := f.Unchanged(); err != nil {
				return jobs.WithHint(err, "run the job again, with --replace because it has changed")
			}
		}
	}
	return nil
}

// localResult is the result of a unit that ran here. Its file, if it has one, stays until it is released or the pool is closed.
type localResult struct {
	results.Result
	file *executor.SpooledOutcome
}

// try runs a unit once. output, unless nil, receives what it prints.
func (j *localJob) try(ctx context.Context, pool results.Pool, n uint64, output func([]byte, bool)) (*localResult, error) {
	unit, err := j.staged.Unit(ctx, n)
	if err != nil {
		return nil, err
	}
	unit.Spool, unit.Output = true, output
	ran, err := pool.Run(ctx, j.staged.Program, unit)
	if err == nil && ctx.Err() != nil {
		err = context.Cause(ctx) // An interrupt may have hit the executor first, which then looks like a crash.
	}
	if errors.Is(err, executor.ErrSource) {
		if err := j.unchanged(); err != nil {
			return nil, err // It explains an edited file better.
		}
	}
	if err != nil {
		return nil, fmt.Errorf("run unit %d: %w", n, err)
	}
	r := &localResult{file: ran.Spooled, Result: results.Result{
		Status: ledger.Accepted, Stream: ran.Data(), Failure: ran.Failure, Times: ran.Times,
		Runtime: results.RuntimeOf(j.staged.Program), Platform: platform(),
	}}
	if r.Failure.Failed() {
		r.Status = ledger.Failed
	}
	return r, nil
}

// retry runs a unit as often as the manifest allows, until it succeeds.
func (j *localJob) retry(ctx context.Context, pool results.Pool, n uint64) (*localResult, error) {
	for attempt := uint32(0); ; attempt++ {
		r, err := j.try(ctx, pool, n, nil)
		if err != nil {
			return nil, err
		}
		r.Attempt = attempt
		if !r.Failure.Failed() || attempt >= j.manifest.Retries {
			return r, nil
		}
		r.file.Release()
	}
}

// localRun is one go at a job's units.
type localRun struct {
	*localJob
	pool   results.Pool
	folder *results.Folder
	whole  *reuse.Job // nil unless the job reuses results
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
	r.show.First(r.preparation())
	if err := r.pool.Prepare(ctx, r.staged.Program); err != nil {
		return err
	}
	r.show.Update(r.done, 0, r.manifest.Units, r.cores)
	var next atomic.Uint64
	g, ctx := errgroup.WithContext(ctx)
	for range min(r.cores/r.manifest.UnitCores(), len(todo)) {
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
	ran := map[uint64]*localResult{}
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
func (r *localRun) keep(ran map[uint64]*localResult) (looked time.Duration, err error) {
	begun := time.Now()
	if err := r.unchanged(); err != nil {
		return 0, err
	}
	looked = time.Since(begun)
	for n, result := range ran {
		if err := r.put(n, &result.Result); err != nil {
			return 0, err
		}
		result.file.Release()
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
	if r.whole != nil {
		r.whole.Save(n, result)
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

// maxLocalEnvironments bounds the bytes of installed environments in the user's cache folder.
const maxLocalEnvironments = 20 << 30

// newPool returns executors, and the function that ends them. The log may be nil.
func newPool(slots int, log *slog.Logger) (*executor.Pool, func() error, error) {
	dir, cleanup, err := executorDir()
	if err != nil {
		return nil, nil, err
	}
	pool := executor.NewPool(executor.Options{
		Slots: slots, Cache: filepath.Join(dir, "compiled"), Environments: filepath.Join(dir, "environments"), Log: log,
		Scratch: filepath.Join(dir, "work"), // the system's temporary folder is often in memory
	})
	pool.SetEnvironmentQuota(func() int64 { return maxLocalEnvironments })
	return pool, func() error {
		pool.Close()
		return cleanup()
	}, nil
}

// executorDir returns a folder for compiled programs and environments: the user's cache or, where there is none, such as for
// a build server's user without a home, one for this time only.
func executorDir() (dir string, cleanup func() error, err error) {
	base, err := os.UserCacheDir()
	if err == nil {
		dir = filepath.Join(base, "idlegrid")
		err = os.MkdirAll(dir, 0o700)
	}
	if err == nil {
		return dir, func() error { return nil }, nil
	}
	temp, tempErr := tempdir.New("", "compiled")
	if tempErr != nil {
		return "", nil, fmt.Errorf("make a folder for compiled programs: %w", errors.Join(err, tempErr))
	}
	return temp.Path, temp.Remove, nil
}

// platform returns what this machine is, as reports name it.
func platform() string { return runtime.GOOS + "/" + runtime.GOARCH }
