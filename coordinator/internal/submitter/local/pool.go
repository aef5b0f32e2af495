package local

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"idlegrid/agent/executor"
	"idlegrid/coordinator/internal/submitter/results"
	"idlegrid/jobs/tempdir"
)

// maxEnvironments bounds the bytes of installed environments in the user's cache folder.
const maxEnvironments = 20 << 30

// NewPool returns executors, and the function that ends them. The log may be nil.
func NewPool(slots int, log *slog.Logger) (*executor.Pool, func() error, error) {
	dir, cleanup, err := CacheDir()
	if err != nil {
		return nil, nil, err
	}
	pool := executor.NewPool(executor.Options{
		Slots: slots, Cache: filepath.Join(dir, "compiled"), Environments: filepath.Join(dir, "environments"), Log: log,
		Scratch: filepath.Join(dir, "work"), // the system's temporary folder is often in memory
	})
	pool.SetEnvironmentQuota(func() int64 { return maxEnvironments })
	return pool, func() error {
		pool.Close()
		return cleanup()
	}, nil
}

// CacheDir returns idlegrid's folder in the user's cache. If there is none, such as for a build server's user without a home, it
// returns a temporary folder, which cleanup deletes.
func CacheDir() (dir string, cleanup func() error, err error) {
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

// Platform returns this machine's platform, as reports name it.
func Platform() string { return runtime.GOOS + "/" + runtime.GOARCH }

// Interrupting is a pool that stops a unit at a checkpoint and resumes it in a new process, as another machine would. The time
// until a stop starts at After and doubles, so that every unit ends.
type Interrupting struct {
	results.Pool
	After time.Duration
	Stops int
}

// Run runs a unit to its end.
func (p *Interrupting) Run(ctx context.Context, prog *executor.Program, u *executor.Unit) (r executor.Result, err error) {
	folder, err := tempdir.New("", "checkpoints")
	if err != nil {
		return r, fmt.Errorf("make a folder for checkpoints: %w", err)
	}
	defer func() { err = errors.Join(err, folder.Remove()) }()
	u.Folder = folder.Path
	for u.Interval = p.After; ; u.Interval *= 2 {
		run, stop := context.WithCancel(ctx)
		var last *executor.Checkpoint
		u.Save = func(c executor.Checkpoint) {
			last = &c
			stop()
		}
		r, err = p.Pool.Run(run, prog, u)
		stop()
		if err == nil || ctx.Err() != nil || last == nil {
			if u.Resume != nil {
				r.Times.CPU += u.Resume.CPU
			}
			return r, err
		}
		u.Resume = last
		p.Stops++
	}
}
